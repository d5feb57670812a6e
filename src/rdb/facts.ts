/**
 * The binary format between TypeScript and the native RDB parser and writer: a sequence of facts. A fact is a
 * tag of one byte followed by its data. Numbers are little endian. Byte strings follow their length of four
 * bytes. `native/src/rdb/tools/facts.rs` is the counterpart.
 */

export const FACT = {
  header: 1,
  aux: 2,
  function: 3,
  key: 4,
  string: 5,
  element: 6,
  pair: 7,
  expiringPair: 8,
  scored: 9,
  entry: 10,
  endEntry: 11,
  streamHead: 12,
  group: 13,
  pending: 14,
  consumer: 15,
  owned: 16,
  module: 17,
  endKey: 18,
  end: 19,
  unsupported: 20,
} as const;

export const KEY_FLAG = { expiry: 1, idle: 2, freq: 4 } as const;

/** Reads facts. */
export class FactReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  /** The data of the fact `header`. */
  header(): { format: 'REDIS' | 'VALKEY'; version: number } {
    return { format: this.u8() === 1 ? 'VALKEY' : 'REDIS', version: this.u32() };
  }

  u8(): number {
    return this.#bytes.readUInt8(this.#moved(1));
  }

  u16(): number {
    return this.#bytes.readUInt16LE(this.#moved(2));
  }

  u32(): number {
    return this.#bytes.readUInt32LE(this.#moved(4));
  }

  /**
   * A Unix time in milliseconds. Values outside the safe integers are limited to the nearest one, so that
   * they can be written again.
   */
  instant(): number {
    const ms = Number(this.#bytes.readBigInt64LE(this.#moved(8)));
    return Math.min(Math.max(ms, Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
  }

  /** An unsigned integer. Above 2^53 a bigint. */
  count(): number | bigint {
    return safe(this.#bytes.readBigUInt64LE(this.#moved(8)));
  }

  signedCount(): number | bigint {
    return safe(this.#bytes.readBigInt64LE(this.#moved(8)));
  }

  f64(): number {
    return this.#bytes.readDoubleLE(this.#moved(8));
  }

  /** The id of a stream entry. */
  id(): string {
    const ms = this.#bytes.readBigUInt64LE(this.#moved(8));
    return `${ms}-${this.#bytes.readBigUInt64LE(this.#moved(8))}`;
  }

  /** A byte string. It shares the memory of the facts. */
  bytes(): Buffer {
    const length = this.u32();
    const from = this.#moved(length);
    return this.#bytes.subarray(from, from + length);
  }

  text(): string {
    return this.bytes().toString();
  }

  #moved(count: number): number {
    const from = this.#at;
    this.#at += count;
    return from;
  }
}

function safe(n: bigint): number | bigint {
  const number = Number(n);
  return Number.isSafeInteger(number) ? number : n;
}

const FIRST_BYTES = 64 * 1024;
const U64_MAX = 2n ** 64n - 1n;

/** Writes facts to a buffer that grows. */
export class FactWriter {
  #bytes = Buffer.allocUnsafe(FIRST_BYTES);
  #at = 0;

  /** Number of bytes written. */
  get length(): number {
    return this.#at;
  }

  /** Returns the written facts. They are valid until the next fact is written. */
  take(): Buffer {
    const taken = this.#bytes.subarray(0, this.#at);
    this.#at = 0;
    return taken;
  }

  u8(n: number): void {
    const at = this.#moved(1);
    this.#bytes.writeUInt8(n, at);
  }

  f64(n: number): void {
    const at = this.#moved(8);
    this.#bytes.writeDoubleLE(n, at);
  }

  /** Writes an integer. */
  i64(n: number | bigint): void {
    const at = this.#moved(8);
    this.#bytes.writeBigInt64LE(BigInt.asIntN(64, BigInt(n)), at);
  }

  /** @throws RangeError for an invalid id. */
  id(id: string): void {
    const [, ms = '', seq = ''] = /^(\d{1,20})-(\d{1,20})$/.exec(id) ?? [];
    if (ms === '' || BigInt(ms) > U64_MAX || BigInt(seq) > U64_MAX)
      throw new RangeError(`${JSON.stringify(id)} is not a stream entry id`);
    this.i64(BigInt(ms));
    this.i64(BigInt(seq));
  }

  bytes(bytes: string | Uint8Array): void {
    const length = typeof bytes === 'string' ? Buffer.byteLength(bytes) : bytes.length;
    const from = this.#moved(4 + length);
    this.#bytes.writeUInt32LE(length, from);
    if (typeof bytes === 'string') this.#bytes.write(bytes, from + 4);
    else this.#bytes.set(bytes, from + 4);
  }

  /** Reserves `count` bytes, and returns their offset. Grows the buffer if needed. */
  #moved(count: number): number {
    const from = this.#at;
    this.#at += count;
    if (this.#at > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(2 * this.#bytes.length, this.#at));
      larger.set(this.#bytes.subarray(0, from));
      this.#bytes = larger;
    }
    return from;
  }
}
