import { whole } from '../../base/option-checks.ts';
import { native } from '../../native/addon.ts';
import { asFailure } from '../corrupt.ts';
import { checkOptions, listenerOf } from '../options.ts';
import { type OpenSource, openFile, openSource, pathOf, type RdbSource } from '../source.ts';
import type { SkipUnsupported, UnsupportedKeys } from '../unsupported.ts';
import type { Watched } from '../watched.ts';
import { type DecodeOptions, Decoder, type Oversized } from './decode.ts';
import type { RdbBytes, RdbKey, RdbOmittedKey } from './shapes.ts';

/** Options for {@link readRdb}. */
export interface ReadOptions extends Watched, SkipUnsupported {
  /** Return strings (UTF-8, with replacement characters) instead of Buffers. Default: false. */
  strings?: boolean;
  /** Maximum size of a value in memory, including 64 bytes for each element. Default: 512 MiB. */
  valueBytesMax?: number;
  /**
   * What happens if a value exceeds `valueBytesMax`. Default: `error`.
   *
   * - `error`: reading fails with `TOO_LARGE`.
   * - `omit`: the key is returned without its value, and `omitted` is true.
   * - `parts`: a list, set, hash or sorted set is returned as several keys with the same name and a `part` number.
   *   `more` is true except for the last one. Other types fail with `TOO_LARGE`.
   */
  oversized?: Oversized;
}

const VALUE_BYTES_MAX_DEFAULT = 512 * 1024 * 1024;
/**
 * Number of bytes to parse before keys are returned. Compressed data can need much more memory than the file.
 */
const PUSH_BYTES = 64 * 1024;
const OPTIONS = ['strings', 'valueBytesMax', 'oversized', 'skipUnsupported', 'onProgress', 'signal'];

/**
 * A streaming RDB reader. Iterate over it to get the keys in file order. The other properties reflect what has been
 * read so far. The checksum is only verified at the end, so a corrupt file can yield bad keys before it fails.
 */
export class RdbReading<K> implements AsyncIterable<K> {
  readonly #source: RdbSource;
  readonly #options: ReadOptions;
  readonly #decoder: Decoder<RdbBytes>;
  #isBegun = false;
  #isComplete = false;
  #bytes = 0;
  #unsupported: UnsupportedKeys = { count: 0, keys: [] };
  #rest: Uint8Array = new Uint8Array();
  #opened: OpenSource | undefined;
  /** The first chunk after the file. */
  #next: Promise<IteratorResult<Uint8Array, void>> | undefined;

  /** @internal */
  constructor(source: RdbSource, options: ReadOptions, toolOptions: DecodeOptions<RdbBytes>) {
    this.#source = source;
    this.#options = options;
    this.#decoder = new Decoder(toolOptions);
  }

  /** The format, once the header is read. */
  get format(): 'REDIS' | 'VALKEY' | undefined {
    return this.#decoder.file.format;
  }

  /** The RDB version, once the header is read. */
  get version(): number | undefined {
    return this.#decoder.file.version;
  }

  /** Metadata, in file order. At most 10,000 fields. */
  get aux(): [string, string][] {
    return this.#decoder.file.aux;
  }

  /** Source code of function libraries. At most 10,000. */
  get functions(): string[] {
    return this.#decoder.file.functions;
  }

  /** Set at the end. A wrong checksum is an error. */
  get checksum(): 'right' | 'disabled' | 'none' | undefined {
    return this.#decoder.file.checksum;
  }

  /** The keys skipped by `skipUnsupported`. Set when the iteration ends. */
  get unsupported(): UnsupportedKeys {
    return this.#unsupported;
  }

  /** Number of bytes of the file that were read. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns the keys. Can be called once. */
  async *[Symbol.asyncIterator](): AsyncGenerator<K, void, undefined> {
    if (this.#isBegun) throw new TypeError('the file was already read; call readRdb again');
    this.#isBegun = true;
    this.#options.signal?.throwIfAborted();
    const opened = await openSource(this.#source, this.#options.signal);
    this.#opened = opened;
    const listener = listenerOf(this.#options);
    const { valueBytesMax = VALUE_BYTES_MAX_DEFAULT, skipUnsupported = false } = this.#options;
    const tool = new native.RdbFacts(valueBytesMax, skipUnsupported);
    try {
      // `for await` would close the stream at the end of the file, but `rest` needs it.
      while (!this.#isComplete) {
        const { value: chunk, done } = await opened.chunks.next();
        if (done) break;
        yield* this.#keysOf(chunk, tool);
        listener.progress(this.#bytes, opened.total);
      }
      tool.finish();
      this.#isComplete = true;
    } catch (error) {
      throw asFailure(error, opened.name, tool);
    } finally {
      this.#unsupported = tool.unsupported;
      const isFile = pathOf(this.#source) !== undefined;
      if (!this.#isComplete || isFile) await opened.chunks.return();
      else this.#lookBehind(opened);
    }
  }

  /** A finished stream closes only after another read. The result is kept for `rest`. */
  #lookBehind({ chunks }: OpenSource): void {
    this.#next = chunks.next();
    // Catch-all: `rest` awaits the same promise.
    this.#next.catch(() => {});
  }

  *#keysOf(chunk: Uint8Array, tool: InstanceType<typeof native.RdbFacts>): Generator<K> {
    for (let at = 0; at < chunk.length && !this.#isComplete; at += PUSH_BYTES) {
      const piece = chunk.subarray(at, at + PUSH_BYTES);
      const taken = tool.push(piece);
      this.#bytes += taken;
      // K depends on the options, which also determine what the decoder returns.
      yield* this.#decoder.keys(tool.take()) as Generator<K>;
      if (this.#decoder.file.checksum !== undefined) {
        this.#isComplete = true;
        this.#rest = Uint8Array.from(chunk.subarray(at + taken));
      }
    }
  }

  /**
   * Returns the data after the RDB file, such as the commands of an append-only file, or another RDB file. A
   * stream with more data stays open until this is read.
   *
   * @throws TypeError if not all keys were read.
   */
  async *rest(): AsyncGenerator<Buffer, void, undefined> {
    if (!this.#isComplete) throw new TypeError('read all keys before rest()');
    const path = pathOf(this.#source);
    if (path !== undefined) {
      const { chunks } = await openFile(path, { bytesMax: PUSH_BYTES, from: this.#bytes });
      for await (const chunk of chunks) yield Buffer.from(chunk);
      return;
    }
    if (this.#rest.length > 0) yield Buffer.from(this.#rest);
    this.#rest = new Uint8Array();
    const next = await this.#next;
    if (this.#opened === undefined || next === undefined || next.done) return;
    yield Buffer.from(next.value);
    for await (const chunk of this.#opened.chunks) yield Buffer.from(chunk);
  }
}

/**
 * Reads keys from an RDB file written by Redis (up to version 14) or Valkey (80 and 81). The calling thread parses it
 * in 64 KiB chunks. O(bytes). Holds at most one value in memory.
 *
 * @example
 * ```ts
 * for await (const { key, type, value } of readRdb('dump.rdb', { strings: true })) console.log(key, type, value);
 * ```
 *
 * @throws HoldfastError `CORRUPT` (a `CorruptRdbError` with `offset` and `reason`), `TOO_LARGE` or `IO`
 * during the iteration; `NOT_SUPPORTED` at its end, for an array or a stream that holdfast cannot store. Values of modules
 * are returned. TypeError or RangeError for an invalid option, at once.
 */
export function readRdb(
  source: RdbSource,
  options: ReadOptions & { strings: true; oversized: 'omit' },
): RdbReading<RdbKey<string> | RdbOmittedKey<string>>;
/** Reads an RDB file, returning strings. */
export function readRdb(
  source: RdbSource,
  options: ReadOptions & { strings: true; oversized?: 'error' | 'parts' },
): RdbReading<RdbKey<string>>;
/** Reads an RDB file, returning Buffers. Oversized values may be omitted. */
export function readRdb(
  source: RdbSource,
  options: ReadOptions & { strings?: false; oversized: 'omit' },
): RdbReading<RdbKey | RdbOmittedKey>;
/** Reads an RDB file, returning Buffers. */
export function readRdb(
  source: RdbSource,
  options?: ReadOptions & { strings?: false; oversized?: 'error' | 'parts' },
): RdbReading<RdbKey>;
/** Reads an RDB file with options that are only known at runtime. */
export function readRdb(
  source: RdbSource,
  options: ReadOptions,
): RdbReading<RdbKey<RdbBytes> | RdbOmittedKey<RdbBytes>>;
export function readRdb(source: RdbSource, options: ReadOptions = {}): RdbReading<unknown> {
  checkOptions(options, OPTIONS);
  const { strings = false, valueBytesMax = VALUE_BYTES_MAX_DEFAULT, oversized = 'error' } = options;
  whole(valueBytesMax, 'valueBytesMax', 1);
  if (!['error', 'omit', 'parts'].includes(oversized))
    throw new RangeError(`oversized must be 'error', 'omit' or 'parts', not ${JSON.stringify(oversized)}`);
  const bytesOf = strings ? (bytes: Buffer) => bytes.toString() : (bytes: Buffer) => Buffer.from(bytes);
  return new RdbReading(source, options, { bytesOf, valueBytesMax, oversized });
}
