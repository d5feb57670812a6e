/** Blocking access to the log of a shard, for the start of a store and for the tools that work on a stopped one. */
import { type NativeLogFile, native, type TestDevice, type Watermark } from '../native/addon.ts';
import type { EntryId, LogIndex } from '../raft/types.ts';
import { onLogFiles } from './disk-errors.ts';
import { makeDirectory } from './durable-file.ts';
import {
  contentOf,
  hasSnapshot,
  type LogContent,
  type LogLocation,
  type LogRecord,
  nativeOptions,
  nativeRecord,
  type WriteOptions,
} from './log-content.ts';

/** Options of a {@link LogFile}. */
export interface LogFileOptions extends Omit<LogLocation, 'dir'>, WriteOptions {
  readonly device?: TestDevice;
}

/** An open log and its content. */
export interface OpenedLog extends LogContent {
  readonly log: LogFile;
}

/** The log of one shard on disk. After a failed write or sync, each further call throws the same error. */
export class LogFile {
  readonly #native: NativeLogFile;
  readonly #device: TestDevice | undefined;

  private constructor(file: NativeLogFile, device: TestDevice | undefined) {
    this.#native = file;
    this.#device = device;
  }

  /**
   * Creates an empty log in `dir` and makes it durable. Replaces a log that was never used.
   *
   * @throws HoldfastError `IO`
   */
  static create(dir: string, options: LogFileOptions): void {
    makeDirectory(dir);
    onLogFiles(() => native.logFileCreate({ ...options, dir }, options.device));
  }

  /** Returns whether the log in `dir` contains more than {@link create} writes. */
  static isUsed(dir: string): boolean {
    return onLogFiles(() => native.logHasRecords(dir));
  }

  /**
   * Opens the log in `dir`. All returned content is durable, including writes that the last process did not sync.
   *
   * @throws HoldfastError `CORRUPT` with file and offset; no file is changed. `VERSION` for a newer format or an entry of
   * another cluster version. `FOREIGN` for the log of another cluster or shard. `IO`.
   */
  static open(dir: string, options: LogFileOptions): OpenedLog {
    const location = { ...options, dir };
    const file = onLogFiles(() => native.logFileOpen(location, nativeOptions(options)));
    try {
      const content = contentOf(
        onLogFiles(() => file.takeContent()),
        location,
      );
      onLogFiles(() => file.start(hasSnapshot(dir, content.base), options.device));
      return { ...content, log: new LogFile(file, options.device) };
    } catch (error) {
      file.abandon();
      throw error;
    }
  }

  /**
   * Returns the content of a log without locking it. Throws like {@link open}, and changes no file.
   *
   * @param bootId - Without it, the log ends at the first incomplete write after the watermark, as after a power failure.
   */
  static read(location: LogLocation, bootId: string | undefined): LogContent {
    return contentOf(
      onLogFiles(() => native.logRead(location, bootId)),
      location,
    );
  }

  get lastIndex(): LogIndex {
    return this.#native.lastIndex();
  }

  /** Writes records as one block, so that a crash keeps either all or none of them. Durable after {@link sync}. */
  append(records: readonly LogRecord[]): void {
    onLogFiles(() => this.#native.append(records.map(nativeRecord), this.#device));
  }

  /** Records a durable snapshot. If the log does not continue it, all entries are removed (rule S3). */
  setBase(base: EntryId): void {
    onLogFiles(() => this.#native.setBase(base, this.#device));
  }

  /** Removes the segments that have only entries up to `index` and up to the base. Infinity includes the newest one. */
  compact(index: LogIndex): void {
    onLogFiles(() => this.#native.compact(index, this.#device));
  }

  /** Makes all previous writes durable, and then moves the watermark to the end of the log. */
  sync(): void {
    onLogFiles(() => this.#native.sync(this.#device));
  }

  /** Makes the watermark durable. */
  syncWatermark(): void {
    onLogFiles(() => this.#native.syncWatermark(this.#device));
  }

  /** Syncs the log and closes it. After a failed sync, it writes nothing more. Idempotent. */
  close(): void {
    onLogFiles(() => this.#native.close(this.#device));
  }

  /** Closes the files as a killed process does. */
  abandon(): void {
    this.#native.abandon();
  }
}

/**
 * Reads the position up to which the log in `dir` is known to be durable.
 *
 * @throws HoldfastError `CORRUPT` if the file is missing or damaged, `VERSION`, `IO`.
 */
export function readWatermark(dir: string): Watermark {
  return onLogFiles(() => native.logWatermark(dir));
}
