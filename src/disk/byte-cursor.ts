import { protocolError } from '../base/errors.ts';

const HIGH_WORD = 2 ** 32;

/**
 * Each write in a cluster encodes and decodes dozens of fields, mostly before V8 has optimized that code. A method of
 * `DataView` is a single built-in function, whereas one of `Buffer` calls several functions in JavaScript.
 */
export const viewOf = (bytes: Uint8Array): DataView =>
  new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

const outOfRange = (value: number, bits: number): RangeError =>
  new RangeError(`${value} is not an unsigned ${bits}-bit integer`);

/** Writes little-endian fields to a buffer of a fixed size. */
export class ByteWriter {
  readonly #bytes: Buffer;
  readonly #view: DataView;
  #offset = 0;

  /** @param allocate - By default the buffer has its own memory, so it can be transferred to another thread. */
  constructor(sizeBytes: number, allocate = Buffer.allocUnsafeSlow) {
    this.#bytes = allocate(sizeBytes);
    this.#view = viewOf(this.#bytes);
  }

  u8(value: number): this {
    if ((value & 0xff) !== value) throw outOfRange(value, 8);
    this.#view.setUint8(this.#offset, value);
    this.#offset += 1;
    return this;
  }

  u16(value: number): this {
    if ((value & 0xffff) !== value) throw outOfRange(value, 16);
    this.#view.setUint16(this.#offset, value, true);
    this.#offset += 2;
    return this;
  }

  u32(value: number): this {
    if (value >>> 0 !== value) throw outOfRange(value, 32);
    this.#view.setUint32(this.#offset, value, true);
    this.#offset += 4;
    return this;
  }

  /** Writes an integer from 0 to 2^53 - 1 in eight bytes. */
  count(value: number): this {
    if (!Number.isSafeInteger(value) || value < 0) throw new RangeError(`not a count: ${value}`);
    this.#view.setUint32(this.#offset, value >>> 0, true);
    this.#view.setUint32(this.#offset + 4, (value / HIGH_WORD) >>> 0, true);
    this.#offset += 8;
    return this;
  }

  f64(value: number): this {
    this.#view.setFloat64(this.#offset, value, true);
    this.#offset += 8;
    return this;
  }

  bytes(value: Uint8Array): this {
    this.#bytes.set(value, this.#offset);
    this.#offset += value.length;
    return this;
  }

  /** Returns the buffer, which must be full. */
  finish(): Buffer {
    if (this.#offset !== this.#bytes.length) {
      throw new Error(`expected ${this.#bytes.length} bytes, wrote ${this.#offset}`);
    }
    return this.#bytes;
  }
}

/** Reads fields written by {@link ByteWriter}. Malformed input throws a `PROTOCOL` error. */
export class ByteReader {
  readonly #bytes: Buffer;
  readonly #view: DataView;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = Buffer.isBuffer(bytes)
      ? bytes
      : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#view = viewOf(bytes);
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  u8(): number {
    return this.#view.getUint8(this.#take(1));
  }

  u16(): number {
    return this.#view.getUint16(this.#take(2), true);
  }

  u32(): number {
    return this.#view.getUint32(this.#take(4), true);
  }

  /** Reads an integer of {@link ByteWriter.count}. */
  count(): number {
    const at = this.#take(8);
    const value = this.#view.getUint32(at + 4, true) * HIGH_WORD + this.#view.getUint32(at, true);
    if (!Number.isSafeInteger(value)) throw protocolError('a number exceeds 2^53');
    return value;
  }

  f64(): number {
    const value = this.#view.getFloat64(this.#take(8), true);
    if (!Number.isFinite(value)) throw protocolError('a time is not a finite number');
    return value;
  }

  flag(): boolean {
    const value = this.u8();
    if (value > 1) throw protocolError(`a flag is ${value}`);
    return value === 1;
  }

  /** Returns a view, not a copy. */
  bytes(length: number): Buffer {
    const start = this.#take(length);
    return this.#bytes.subarray(start, start + length);
  }

  /** Returns the remaining bytes as a view. */
  rest(): Buffer {
    return this.bytes(this.remaining);
  }

  /** Throws unless all bytes were read. */
  finish(): void {
    if (this.remaining !== 0) throw protocolError(`${this.remaining} bytes too many`);
  }

  #take(length: number): number {
    const start = this.#offset;
    const missing = start + length - this.#bytes.length;
    if (missing > 0) throw protocolError(`${missing} bytes too few`);
    this.#offset = start + length;
    return start;
  }
}

/** Reads a `u32`. The methods of `Buffer` check their arguments, which is slow until V8 has optimized the caller. */
export function wordAt(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8);
  return (low | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24)) >>> 0;
}
