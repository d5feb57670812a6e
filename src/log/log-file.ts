import { closeSync, existsSync, ftruncateSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { shortageOf } from '../base/shortage.js';
import { HoldfastError } from '../errors.js';
import { openPrivateSync } from '../files/private-files.js';
import { limits } from '../limits.js';
import { removeLeftover, retryWhileBusySync, unlinkOpenFileSync } from '../platform/files.js';
import { readBootId } from '../platform/system.js';
import type { LogIndex, SnapshotMark } from '../raft/types.js';
import type { FsyncMode, LogLocation, RecoveredShard } from './disk-protocol.js';
import {
  checkStillThere,
  type Disk,
  fileError,
  makeDirectory,
  onDisk,
  realDisk,
  syncDirectory,
  writeAll,
} from './durable-file.js';
import { encodeBlock, encodeMark, encodeRecords, type LogRecord, visitRecords } from './log-records.js';
import { type RecoveredLog, recoverLog, type Segment } from './log-recovery.js';
import {
  createSegment,
  encodeHeader,
  headerCrc,
  newSalt,
  segmentHeaderBytes,
  segmentPath,
  sequenceOf,
} from './log-segment.js';
import { LogState } from './log-state.js';
import { type LogPosition, readWatermark, Watermark } from './log-watermark.js';
import { snapshotPath } from './snapshot-files.js';

/** Options of a {@link LogFile}. */
export interface LogFileOptions extends Omit<LogLocation, 'dir'> {
  /** With `everysec`, writes are acknowledged before they are synced. Default: `always`. */
  readonly fsync?: FsyncMode;
  /** Default: `logSegmentBytes`. */
  readonly segmentBytes?: number;
  readonly disk?: Disk;
  /** The id of this system start. Default: {@link readBootId}. */
  readonly bootId?: string;
}

/** An open log and its content. */
export interface OpenedLog extends RecoveredShard {
  readonly log: LogFile;
}

/**
 * The log of one shard on disk. All calls are synchronous and come from one thread. After a failed write or
 * sync, each further call throws the same error. After a failed sync, the log is never synced again, because
 * the kernel can drop the data and then report success. The next start reads the log anew.
 */
export class LogFile {
  readonly #dir: string;
  readonly #options: LogFileOptions;
  readonly #disk: Disk;
  readonly #segments: Segment[];
  readonly #state: LogState;
  readonly #watermark: Watermark;
  /** With `everysec`, the boot id that the watermark contains while the log is open. */
  readonly #unsyncedBoot: string | undefined;
  #fd: number;
  #salt: number;
  /** The CRC of the last block, or of the segment header. The next block contains it. */
  #crc: number;
  #unsynced = false;
  /** Whether nothing may be written any more: a sync has failed, or another store may use the directory. */
  #isAbandoned = false;
  #failure: HoldfastError | undefined;
  #closed = false;

  private constructor(dir: string, options: LogFileOptions, recovered: RecoveredLog, watermark: Watermark) {
    const { segments, state, salt, crc } = recovered;
    this.#dir = dir;
    this.#options = options;
    this.#disk = options.disk ?? realDisk;
    this.#segments = segments;
    this.#state = state;
    this.#salt = salt;
    this.#crc = crc;
    this.#unsyncedBoot = options.fsync === 'everysec' ? (options.bootId ?? readBootId()) : undefined;
    this.#fd = retryWhileBusySync(() => openPrivateSync(this.#active().path, 'r+'));
    this.#rewriteEnd(recovered);
    this.#watermark = watermark;
    // With `everysec`, the boot id must be on the disk before the first unsynced write is acknowledged.
    // Otherwise a start after a power failure would take the log for complete (rule P2).
    this.#writeWatermark(this.#unsyncedBoot);
    this.#watermark.sync();
  }

  /**
   * Makes the recovered end of the log durable, and removes incomplete writes.
   *
   * The last run may have ended with a failed sync. The kernel then regards the pages as written, and
   * recovery has read them from the page cache, although they are not on the disk. Another sync would skip
   * them, so they are written again. The bytes do not change, so this needs no space, and a crash meanwhile
   * does no harm.
   */
  #rewriteEnd({ unsynced, droppedBytes }: RecoveredLog): void {
    if (unsynced.length === 0 && droppedBytes === 0) return;
    const { bytes } = this.#active();
    ftruncateSync(this.#fd, bytes);
    writeAll(this.#disk, this.#fd, [unsynced], bytes - unsynced.length);
    this.#disk.datasync(this.#fd);
  }

  /**
   * Creates an empty log in `dir` and makes it durable. Replaces a log that was never used.
   *
   * @throws HoldfastError `IO`
   */
  static create(dir: string, options: LogFileOptions): void {
    makeDirectory(dir);
    const { disk = realDisk } = options;
    const state = new LogState({ term: 0, vote: 0 }, { index: 0, term: 0 }, 0);
    const header = newHeader(options, state, newSalt(), { sequence: 0, bytes: 0, crc: 0 });
    try {
      // The watermark comes first, because `createSegment` syncs the directory and so makes both names
      // durable.
      const watermark = new Watermark(dir, disk, 'w');
      const position = { sequence: 1, bytes: header.length, crc: headerCrc(header) };
      try {
        watermark.write({ position, unsyncedBoot: undefined });
        watermark.sync();
      } finally {
        watermark.close();
      }
    } catch (error) {
      throw fileError('create a log in', dir, error);
    }
    closeSync(createSegment(segmentPath(dir, 1), header, disk));
  }

  /** Returns whether the log in `dir` contains more than {@link create} writes. */
  static isUsed(dir: string): boolean {
    return readdirSync(dir).some(
      (name) => sequenceOf(name) !== undefined && statSync(join(dir, name)).size > segmentHeaderBytes,
    );
  }

  /**
   * Opens the log in `dir`. All returned content is durable, including writes that the last process did not
   * sync.
   *
   * @throws HoldfastError `CORRUPT` with file and offset; no file is changed. `VERSION` for a newer format
   * or an entry of another cluster version.
   * `FOREIGN` for the log of another cluster or shard. `IO`.
   */
  static open(dir: string, options: LogFileOptions): OpenedLog {
    // A missing watermark must be reported as damage, and not as a file that cannot be opened.
    readWatermark(dir);
    let watermark: Watermark | undefined;
    try {
      // Recovery truncates the log, so the lock of the watermark must come first.
      watermark = new Watermark(dir, options.disk ?? realDisk);
      const recovered = LogFile.read(dir, options);
      const { state, entries, droppedBytes, position } = recovered;
      // Without the snapshot the start fails, and `holdfast recover` needs the old segments to continue an older snapshot.
      if (state.mark.index === 0 || existsSync(snapshotPath(dir, state.mark)))
        for (const path of recovered.leftovers) removeLeftover(path);
      // The last run may have ended between the rename of a new segment and the sync of the directory.
      // A power failure would then remove the segment with all later writes.
      if (recovered.segments.at(-1)?.sequence !== position.sequence) syncDirectory(dir);
      const log = new LogFile(dir, options, recovered, watermark);
      return { log, hardState: state.hardState, mark: state.mark, entries, droppedBytes };
    } catch (error) {
      watermark?.close();
      throw error instanceof HoldfastError ? error : fileError('open the log in', dir, error);
    }
  }

  /** Returns the content of the log in `dir` and the position of its watermark. Throws like {@link open}, and changes no file. */
  static read(dir: string, options: LogFileOptions): RecoveredLog & { readonly position: LogPosition } {
    const { shard, clusterId, versions } = options;
    const { position, unsyncedBoot } = readWatermark(dir);
    const lossy = unsyncedBoot !== undefined && unsyncedBoot !== (options.bootId ?? readBootId());
    return { ...recoverLog({ dir, shard, clusterId, versions, watermark: position, lossy }), position };
  }

  /** Size of all segment files. */
  get bytes(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.bytes, 0);
  }

  get lastIndex(): LogIndex {
    return this.#state.lastIndex;
  }

  /**
   * Writes records as one block: after a crash, the log contains either all or none of them. Durable after
   * {@link sync}.
   */
  append(records: readonly LogRecord[]): void {
    this.appendEncoded([encodeRecords(records)]);
  }

  /**
   * Like {@link append}, for records encoded by `encodeRecords`. The buffers must not change during the call.
   */
  appendEncoded(records: readonly Uint8Array[]): void {
    this.#checkOpen();
    if (records.every(({ length }) => length === 0)) return;
    this.#startSegmentIfFull();
    const segment = this.#active();
    try {
      for (const bytes of records) this.#updateState(segment, bytes);
    } catch (error) {
      throw this.#fail('write', new HoldfastError('FAULTED', `${segment.path}: ${error}`, { cause: error }));
    }
    this.#write(segment, records);
  }

  #updateState(segment: Segment, records: Uint8Array): void {
    visitRecords(records, {
      entry: (index, term) => {
        this.#state.append(index, term);
        segment.maxIndex = Math.max(segment.maxIndex, index);
      },
      hardState: (hardState) => this.#state.setHardState(hardState),
      mark: () => {
        throw new Error('marks are written with setMark');
      },
    });
  }

  /**
   * Writes the mark of the newest snapshot, which must already be durable (rule S2). If the log does not
   * contain the last entry of the snapshot, the same step removes all entries (rule S3). Durable after {@link
   * sync}.
   */
  setMark(mark: SnapshotMark): void {
    this.#checkOpen();
    this.#startSegmentIfFull();
    const keepsLog = this.#state.matchTerm(mark);
    this.#state.setMark(mark, keepsLog);
    this.#write(this.#active(), [encodeMark({ mark, keepsLog })]);
  }

  /** The descriptor that {@link sync} would sync now, if any. */
  get unsyncedFd(): number | undefined {
    return this.#unsynced && this.#failure === undefined && !this.#closed ? this.#fd : undefined;
  }

  /**
   * Makes all previous writes durable, then moves the watermark to the end of the log.
   *
   * @param datasync - Replaces the system call, for a caller that has just synced {@link unsyncedFd} itself.
   */
  sync(datasync?: () => void): void {
    this.#checkOpen();
    this.#sync(datasync);
  }

  #sync(datasync = () => this.#disk.datasync(this.#fd)): void {
    if (!this.#unsynced) return;
    try {
      datasync();
      this.#unsynced = false;
      this.#writeWatermark(this.#unsyncedBoot);
    } catch (error) {
      this.#isAbandoned = true;
      throw this.#fail('sync', error);
    }
  }

  /**
   * Makes the watermark durable. It is called when the log becomes idle, because a busy log would need two
   * syncs for each write. After a power failure, recovery then recognizes damage at the end of the log,
   * instead of dropping it as an incomplete write.
   */
  syncWatermark(): void {
    this.#checkOpen();
    try {
      this.#watermark.sync();
    } catch (error) {
      throw this.#fail('sync the watermark of', error);
    }
  }

  /**
   * Checks that the log is still in its directory.
   *
   * @throws HoldfastError `IO` if a file was removed, moved or replaced.
   */
  checkDirectory(): void {
    this.#checkOpen();
    this.#checkDirectory();
  }

  #checkDirectory(): void {
    try {
      checkStillThere({ path: this.#active().path, fd: this.#fd });
    } catch (error) {
      // `stat` can lack kernel memory, which proves nothing about the file. The next check follows in a second.
      if (shortageOf(error) !== undefined) return;
      this.#isAbandoned = true;
      throw this.#fail('find', error);
    }
  }

  /**
   * Removes the segments that contain only entries up to `index` and up to the mark. Term and vote remain,
   * because each header contains them. The newest segment stays, unless `index` is Infinity: see `#erase`.
   */
  compact(index: LogIndex): void {
    this.#checkOpen();
    if (index === Number.POSITIVE_INFINITY) this.#erase();
    else this.#removeSegments(Math.min(index, this.#state.mark.index));
  }

  /**
   * Removes all entries from the files, unless one follows the mark. Otherwise the newest segment stays
   * until it is full, which never happens in a log that receives no further entries.
   */
  #erase(): void {
    if (this.#state.lastIndex > this.#state.mark.index) return;
    // A segment can also contain truncated entries after the mark. The older ones go first, in case the disk is full.
    this.#removeSegments(Number.POSITIVE_INFINITY);
    if (this.#active().maxIndex === 0) return;
    this.#startSegment();
    this.#removeSegments(Number.POSITIVE_INFINITY);
  }

  /** Removes the oldest segments that have no entry after `upTo`, but never the newest one. */
  #removeSegments(upTo: LogIndex): void {
    if (this.#segments.length === 1 || (this.#segments[0]?.maxIndex ?? 0) > upTo) return;
    // Recovery needs the segment of the watermark, and all entries after the mark. If a power failure kept
    // the removal but lost the newest mark or watermark, the log would be refused as damaged. So both are
    // synced first.
    this.sync();
    this.syncWatermark();
    for (let first = this.#segments[0]; first !== undefined; first = this.#segments[0]) {
      if (this.#segments.length === 1 || first.maxIndex > upTo) break;
      try {
        const { path } = first;
        onDisk(this.#disk, () => unlinkOpenFileSync(path, `${path}.tmp`));
      } catch (error) {
        throw this.#fail('remove', error, first.path);
      }
      this.#segments.shift();
    }
    try {
      syncDirectory(this.#dir, this.#disk);
    } catch (error) {
      throw this.#fail('sync', error, this.#dir);
    }
  }

  /**
   * Syncs the log and closes it. If a sync or {@link checkDirectory} has failed, it writes nothing more. Data
   * of a failed write is not part of the log. Idempotent.
   */
  close(): void {
    if (this.#closed) return;
    try {
      if (this.#isAbandoned) return;
      this.#checkDirectory();
      this.#sync();
      // All writes are durable now. Without the boot id, a later restart of the system does not count as a
      // loss.
      this.#writeWatermark(undefined);
      this.#watermark.sync();
    } finally {
      this.#closed = true;
      closeSync(this.#fd);
      this.#watermark.close();
    }
  }

  /** Moves the watermark to the end of the log, which must be durable. */
  #writeWatermark(unsyncedBoot: string | undefined): void {
    const { sequence, bytes } = this.#active();
    this.#watermark.write({ position: { sequence, bytes, crc: this.#crc }, unsyncedBoot });
  }

  #checkOpen(): void {
    if (this.#failure !== undefined) throw this.#failure;
    if (this.#closed) throw new HoldfastError('CLOSED', `the log in ${this.#dir} is closed`);
  }

  #active(): Segment {
    const segment = this.#segments.at(-1);
    if (segment === undefined) throw new Error('a log without a segment');
    return segment;
  }

  /** Starts a new segment if the last one is full. */
  #startSegmentIfFull(): void {
    if (this.#active().bytes >= (this.#options.segmentBytes ?? limits.logSegmentBytes)) this.#startSegment();
  }

  #startSegment(): void {
    // The new header records where this segment ends. Recovery accepts an incomplete write only in the last
    // segment, so this one must be durable before the next one exists.
    this.sync();
    const { sequence, bytes } = this.#active();
    const salt = newSalt();
    const header = newHeader(this.#options, this.#state, salt, { sequence, bytes, crc: this.#crc });
    const path = segmentPath(this.#dir, sequence + 1);
    try {
      const fd = createSegment(path, header, this.#disk);
      closeSync(this.#fd);
      this.#fd = fd;
      this.#salt = salt;
      this.#crc = headerCrc(header);
      this.#segments.push({ sequence: sequence + 1, path, bytes: segmentHeaderBytes, maxIndex: 0 });
      this.#writeWatermark(this.#unsyncedBoot);
    } catch (error) {
      throw this.#fail('create a log file in', error, this.#dir);
    }
  }

  #write(segment: Segment, records: readonly Uint8Array[]): void {
    const context = { shard: this.#options.shard, salt: this.#salt, previous: this.#crc };
    const { pieces, bytes, crc } = encodeBlock(context, records);
    try {
      writeAll(this.#disk, this.#fd, pieces, segment.bytes);
    } catch (error) {
      throw this.#fail('write', error);
    }
    // The position moves only after the whole block is written. While the write waits for a full disk, the
    // disk thread syncs the previous blocks, and the watermark must not include this one.
    this.#unsynced = true;
    segment.bytes += bytes;
    this.#crc = crc;
  }

  #fail(doing: string, cause: unknown, path: string = this.#active().path): HoldfastError {
    this.#failure = cause instanceof HoldfastError ? cause : fileError(doing, path, cause);
    return this.#failure;
  }
}

/** Returns the header of the segment that starts after the position `before`. */
function newHeader(
  { shard, clusterId }: LogFileOptions,
  state: LogState,
  salt: number,
  before: LogPosition,
): Buffer {
  const { hardState, mark, lastIndex } = state;
  return encodeHeader({
    shard,
    clusterId,
    salt,
    hardState,
    mark,
    lastIndex,
    sequence: before.sequence + 1,
    previousBytes: before.bytes,
    previousCrc: before.crc,
  });
}
