import { tmpdir } from 'node:os';
import { reworded } from '../../base/errors.ts';
import { isBytes, isMisuse } from '../../base/kinds.ts';
import { nextTurn } from '../../base/timers.ts';
import { native } from '../../native/addon.ts';
import { asFailure } from '../corrupt.ts';
import { FACT, FactWriter } from '../facts.ts';
import { checkOptions } from '../options.ts';
import { checkVersion, DEFAULT_RDB_VERSION } from '../save.ts';
import { pathOf } from '../source.ts';
import type { Watched } from '../watched.ts';
import { writeHead, writeValue } from './encode.ts';
import type { RdbWrittenKey } from './shapes.ts';
import { type OpenTarget, openTarget, type RdbTarget } from './target.ts';

/** Options for {@link writeRdb}. */
export interface WriteOptions extends Watched {
  /**
   * RDB version. 9: Redis 5 and later, 10: Redis 7.0, 11: Redis 7.2 and Valkey, 12: Redis 7.4. Default: 10.
   */
  version?: number;
  /** Compress long strings (LZF). Default: true. */
  compress?: boolean;
  /** Metadata as pairs of name and value. Default: none. */
  aux?: readonly (readonly [string, string | Uint8Array])[];
  /**
   * Source code of function libraries. Each must start with a line such as `#!lua name=mylib`. Requires version 10.
   * Default: none.
   */
  functions?: readonly (string | Uint8Array)[];
  /** Directory for anonymous temporary files. Default: the system temp directory. */
  tmpDir?: string;
}

/** The result of {@link writeRdb}. */
export interface Written {
  /** Number of written keys. Empty collections are skipped. */
  keys: number;
  /** Size of the file in bytes. */
  bytes: number;
}

/** Size of a batch of facts for the native writer. */
const BATCH_BYTES = 64 * 1024;
const OPTIONS = ['version', 'compress', 'aux', 'functions', 'tmpDir', 'onProgress', 'signal'];

/**
 * Writes an RDB file. The keys can come from `readRdb` or from any other source, and keep their order. Encodings are
 * selected by size. A target path is replaced when the new file is complete and synced. A Writable is not ended.
 * `onProgress` receives the number of keys.
 *
 * O(bytes). The calling thread works incrementally. Holds at most one value in memory. Above a million keys, it writes
 * 24 bytes for each key to temporary files.
 *
 * @example
 * ```ts
 * await writeRdb('new.rdb', [
 *   { key: 'greeting', type: 'string', value: 'hello', expireAtMs: 4102444800000 },
 *   { key: 'cart:42', type: 'hash', value: { sku: '2' } },
 * ]);
 * ```
 *
 * @throws HoldfastError `NOT_SUPPORTED` for a duplicate key, or one that the version cannot store; `IO`. TypeError or
 * RangeError for an invalid key or option.
 */
export async function writeRdb(
  target: RdbTarget,
  keys: AsyncIterable<RdbWrittenKey> | Iterable<RdbWrittenKey>,
  options: WriteOptions = {},
): Promise<Written> {
  checkOptions(options, OPTIONS);
  const { version = DEFAULT_RDB_VERSION, compress = true, aux = [], functions = [] } = options;
  const { tmpDir: folder = tmpdir(), signal } = options;
  if (!Array.isArray(aux) || !aux.every(isPair))
    throw new TypeError('aux must be pairs of a name and a value, which is a string or bytes');
  checkLibraries(functions);
  checkVersion(version);
  signal?.throwIfAborted();
  const tool = new native.RdbCompose({ version, compress, aux, folder });
  const opened = await openTarget(target, signal);
  try {
    await new KeyWriter(opened, tool, options).writeAll(keys);
    await opened.write(tool.finish());
    await opened.commit();
  } catch (error) {
    await opened.discard();
    throw asFailure(error, pathOf(target) ?? '');
  }
  const [written = 0, bytes = 0] = tool.counts;
  return { keys: written, bytes };
}

function isPair(pair: unknown): boolean {
  return Array.isArray(pair) && pair.length === 2 && typeof pair[0] === 'string' && isBytes(pair[1]);
}

/**
 * Redis does not start with a library without a header line, or with two libraries of the same name.
 *
 * @throws TypeError for such libraries.
 */
function checkLibraries(functions: readonly unknown[]): void {
  const names = Array.isArray(functions) ? functions.map(libraryName) : [undefined];
  if (names.includes(undefined))
    throw new TypeError('functions must be sources whose first line is like "#!lua name=mylib"');
  const twice = names.find((name, i) => names.indexOf(name) < i);
  if (twice !== undefined)
    throw new TypeError(`functions must be different libraries: ${JSON.stringify(twice)} occurs twice`);
}

function libraryName(source: unknown): string | undefined {
  if (!isBytes(source)) return undefined;
  return /^#!\S+[^\n]*? name=(\S+)[^\n]*\n/.exec(Buffer.from(source).toString('latin1'))?.[1];
}

class KeyWriter {
  readonly #target: OpenTarget;
  readonly #tool: InstanceType<typeof native.RdbCompose>;
  readonly #options: WriteOptions;
  readonly #facts = new FactWriter();

  constructor(target: OpenTarget, tool: InstanceType<typeof native.RdbCompose>, options: WriteOptions) {
    this.#target = target;
    this.#tool = tool;
    this.#options = options;
  }

  async writeAll(keys: AsyncIterable<RdbWrittenKey> | Iterable<RdbWrittenKey>): Promise<void> {
    for (const source of this.#options.functions ?? []) {
      this.#facts.u8(FACT.function);
      this.#facts.bytes(source);
    }
    let count = 0;
    let open: RdbWrittenKey | undefined;
    for await (const key of keys) {
      open = await this.#key(key, open);
      this.#options.onProgress?.(++count, 0);
    }
    if (open !== undefined) throw new TypeError(`${nameOf(open)}: its last part is missing`);
    await this.#flush();
  }

  /** Writes a key or a part of one. Returns the key if another part follows. */
  async #key(key: RdbWrittenKey, open: RdbWrittenKey | undefined): Promise<RdbWrittenKey | undefined> {
    if (open !== undefined && nameOf(open) !== nameOf(key))
      throw new TypeError(`${nameOf(open)}: its last part is missing`);
    try {
      if (open === undefined) writeHead(this.#facts, key);
      for (const _ of writeValue(this.#facts, key)) {
        if (this.#facts.length >= BATCH_BYTES) await this.#flush();
      }
    } catch (error) {
      if (!isMisuse(error)) throw error;
      throw reworded(error, `${nameOf(key)}: ${error.message}`);
    }
    if (key.more === true) return key;
    this.#facts.u8(FACT.endKey);
    if (this.#facts.length >= BATCH_BYTES) await this.#flush();
    return undefined;
  }

  async #flush(): Promise<void> {
    this.#options.signal?.throwIfAborted();
    await this.#target.write(this.#tool.push(this.#facts.take()));
    await nextTurn();
  }
}

function nameOf({ db = 0, key }: RdbWrittenKey): string {
  const text = typeof key === 'string' ? key : Buffer.from(key ?? []).toString('latin1');
  return `key ${JSON.stringify(text)} of database ${db}`;
}
