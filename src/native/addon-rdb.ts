/** Types of the native tools for RDB files. */
import type { Bytes } from './addon.ts';

/** A queue of bytes to or from a native job. No call waits. */
export interface NativeRdbPipe {
  /** Number of unread bytes. */
  readonly bytes: number;
  /** Appends a copy of `bytes`. */
  write(bytes: Uint8Array): void;
  /** Moves the next bytes to `target`, and returns their number. */
  read(target: Uint8Array): number;
  /** Reports to the job that no more bytes follow. */
  end(): void;
  /** Frees the unread bytes. */
  clear(): void;
}

/** Selects keys of a file. All conditions must hold. */
export interface NativeRdbFilter {
  /** A glob pattern, as in `SCAN ... MATCH`. */
  pattern?: Bytes;
  /** Names of types, as `TYPE` returns them. */
  types?: readonly string[];
  db?: number;
}

/** Options of {@link NativeRdbRequests}. */
export interface NativeRdbRequestOptions {
  filter?: NativeRdbFilter;
  /** Prepended to each key. */
  prefix?: Bytes;
  /** The newest RDB version that the receiver can read. Newer values are converted. */
  version?: number;
  /**
   * Return a record with slot 65535 for each key that cannot be sent. Its content is the key, a code and the reason.
   * Default: false, such a key is an error.
   */
  namesRefused?: boolean;
  /** Whether the receiver is Redis or Valkey, which may support more values than holdfast. */
  isRedis?: boolean;
  skipUnsupported?: boolean | undefined;
  /** Whether function libraries become records with the slot `LIBRARY_SLOT`. */
  withLibraries?: boolean;
  /** Keys that have expired at this Unix time in milliseconds are skipped, so 0 skips none. Default: the wall clock. */
  nowMs?: number;
}

/** A key that holdfast cannot store. */
export interface UnsupportedKey {
  /** The number of its database in the file. */
  readonly db: number;
  /** The first 256 bytes of the key as UTF-8. Invalid bytes are replaced. */
  readonly key: string;
  /** What the value is, such as `an array`. */
  readonly reason: string;
}

/** The keys of an RDB file that holdfast cannot store. */
export interface UnsupportedKeys {
  /** Number of all such keys. */
  readonly count: number;
  /** The first 100 of them, in file order. */
  readonly keys: readonly UnsupportedKey[];
}

/** Numbers of processed keys. */
export interface NativeRdbRequestStats {
  keys: number;
  expired: number;
  empty: number;
  unwanted: number;
  refused: number;
  functions: number;
  moduleData: number;
  unsupported: UnsupportedKeys;
}

/**
 * Converts an RDB file to `RESTORE` requests. Each record consists of `slot:u16 length:u32` (little endian)
 * and `length` bytes of RESP.
 */
export interface NativeRdbRequests {
  /** Parses the next chunk, and returns the complete records. */
  push(chunk: Uint8Array): Buffer;
  stats(): NativeRdbRequestStats;
  /** Throws if the file is incomplete. */
  finish(): NativeRdbRequestStats;
}

/** Options of {@link NativeRdbJoin}. */
export interface NativeRdbJoinOptions {
  isValkey: boolean;
  /** The newest version of the files. */
  version: number;
  aux: readonly (readonly [string, string | Uint8Array])[];
  filter?: NativeRdbFilter;
  /** Whether the function libraries of all files but the first are dropped. */
  onlyFirstLibraries: boolean;
}

/** Joins several RDB files. */
export interface NativeRdbJoin {
  /** Parses the next chunk of the current file, and returns bytes of the joined file. */
  push(chunk: Uint8Array): Buffer;
  /** Throws if the current file is incomplete. The next chunk starts another file. */
  nextFile(): void;
  /** Returns the last bytes of the joined file. */
  finish(): Buffer;
  /** Number of written keys. */
  readonly keys: number;
}

/** A tool for RDB files. Its functions throw errors with the code `CORRUPT`, `NOT_SUPPORTED`, `IO` or `ERR`. */
interface NativeRdbTool {
  /** The defect of the file, if a function failed because of one. */
  readonly fault: { offset: number; reason: string } | null;
}

/**
 * `push` returns the number of bytes that belong to the file, which is less than the chunk if the file ends
 * in it.
 */
interface NativeRdbReader extends NativeRdbTool {
  push(chunk: Uint8Array): number;
}

/** Converts an RDB file to JSON. */
export interface NativeRdbJson extends NativeRdbTool {
  /** Parses the next chunk, and returns the complete part of the text. */
  push(chunk: Uint8Array): Buffer;
  /**
   * Throws if the file is incomplete. Returns the next part of the remaining text, and finally an empty
   * Buffer.
   */
  finish(): Buffer;
}

/** Collects statistics of an RDB file. */
export interface NativeRdbInspect extends NativeRdbReader {
  /** Throws if the file is incomplete. Returns the report as JSON. */
  finish(): string;
}

/** The result for an intact file. */
export interface Checked {
  /** Size of the file up to the end of its checksum. */
  bytes: number;
  format: 'REDIS' | 'VALKEY';
  /** RDB version. */
  version: number;
  /** `disabled`: the file contains 0; `none`: its version has no checksum. */
  checksum: 'right' | 'disabled' | 'none';
  keys: number;
  /** Number of keys in other databases than 0. */
  otherDatabases: number;
  /** The highest number of a database with keys, or 0 without keys. */
  lastDatabase: number;
  /** Number of function libraries. */
  functions: number;
  /** The keys that are intact, but that holdfast cannot store. They are included in `keys`. */
  unsupported: UnsupportedKeys;
}

/** Checks an RDB file. */
export interface NativeRdbCheck extends NativeRdbReader {
  /** Throws if the file is incomplete. */
  finish(): void;
  readonly counts: Omit<Checked, 'bytes'>;
}

/** Compares two RDB files. */
export interface NativeRdbDiff extends NativeRdbReader {
  /** Throws if the file is incomplete. Call it after the first file and after the second one. */
  finish(): void;
  /** Returns the next differences, and finally an empty Buffer. */
  next(bytesWanted: number): Buffer;
  /** Number of added, removed, changed and equal keys. */
  readonly counts: number[];
}

/** Options of {@link NativeRdbConvert}. */
export interface NativeRdbConvertOptions {
  version: number;
  compress: boolean;
  pattern?: Uint8Array;
  types: string[];
  db?: number;
  prefix?: Uint8Array;
  stripTtl: boolean;
  dropFunctions: boolean;
  skipUnsupported: boolean;
}

/** Converts an RDB file to another one. */
export interface NativeRdbConvert extends NativeRdbReader {
  /** Copies the next output bytes to `target`. Returns their number, 0 if there are none left. */
  read(target: Uint8Array): number;
  /** Throws if the file is incomplete. Returns the last bytes of the new file. */
  finish(): Buffer;
  readonly unsupported: UnsupportedKeys;
  /** Number of keys written, keys skipped, and bytes written. */
  readonly counts: number[];
}

/** Converts an RDB file to the facts that `rdb/facts.ts` parses. */
export interface NativeRdbFacts extends NativeRdbReader {
  take(): Buffer;
  readonly unsupported: UnsupportedKeys;
  /** Throws if the file is incomplete. */
  finish(): void;
}

/** Writes an RDB file from the facts of `rdb/facts.ts`. */
export interface NativeRdbCompose {
  /** Reads complete facts, and returns the next bytes of the file. */
  push(facts: Uint8Array): Buffer;
  finish(): Buffer;
  /** Number of keys and bytes written. */
  readonly counts: number[];
}
