import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../base/kinds.js';
import { HoldfastError } from '../errors.js';
import type { Entry, LogIndex } from '../raft/types.js';
import type { LogLocation } from './disk-protocol.js';
import { corrupt, fileError, newerFormat } from './durable-file.js';
import { checkEntryVersions } from './entry-version.js';
import { blockVersion, decodeBlock, findBlock, type RecordVisitor, visitRecords } from './log-records.js';
import {
  decodeHeader,
  headerCrc,
  readSegment,
  type SegmentHeader,
  segmentHeaderBytes,
  segmentLeftover,
  segmentPath,
  sequenceOf,
} from './log-segment.js';
import { LogState } from './log-state.js';
import type { LogPosition } from './log-watermark.js';

/** A segment file of the log. */
export interface Segment {
  readonly sequence: number;
  readonly path: string;
  bytes: number;
  /** The highest index of its entries, or 0. */
  maxIndex: LogIndex;
}

/** Options of {@link recoverLog}. */
export interface RecoveryOptions extends LogLocation {
  /** The position up to which the log is known to be durable. */
  readonly watermark: LogPosition;
  /**
   * Whether a power failure may have lost any of the writes after the watermark. Otherwise only the last
   * write can be incomplete.
   */
  readonly lossy: boolean;
}

/** The content of a log. */
export interface RecoveredLog {
  readonly state: LogState;
  /** The entries after the mark, in ascending order and without gaps. */
  readonly entries: Entry[];
  readonly segments: Segment[];
  /** The salt of the last segment, and the CRC that its next block contains. */
  readonly salt: number;
  readonly crc: number;
  /** Bytes of incomplete writes at the end, which are not part of the log. */
  readonly droppedBytes: number;
  /**
   * The end of the last segment, after the watermark. It may exist only in the page cache, so the caller must
   * write it again.
   */
  readonly unsynced: Buffer;
  /** The paths of the files that an interrupted compaction or creation of a segment has left. */
  readonly leftovers: readonly string[];
}

/**
 * Reads all segments of a log, and drops only writes after the watermark (section 2.12). It changes no file, so
 * it needs no lock of the directory.
 *
 * @throws HoldfastError `CORRUPT` with file and offset, `VERSION`, `FOREIGN`, `IO`.
 */
export function recoverLog(options: RecoveryOptions): RecoveredLog {
  const { dir } = options;
  const names = readNames(dir);
  const { needed, old } = listSegments(dir, names, options.watermark.sequence);
  const recovery = new Recovery(options);
  for (const sequence of needed)
    recovery.read(segmentPath(dir, sequence), sequence, sequence === needed.at(-1));
  const recovered = recovery.finish(segmentPath(dir, (needed[0] ?? 0) - 1));
  const drafts = names.filter((name) => segmentLeftover.test(name)).map((name) => join(dir, name));
  return { ...recovered, leftovers: [...drafts, ...old.map((sequence) => segmentPath(dir, sequence))] };
}

/**
 * Returns the sequence numbers of the segments. `marked` is the segment of the watermark: it and all later
 * ones must exist without a gap. `needed` also contains the earlier ones, back to the first gap.
 *
 * A compaction removes several files and syncs the directory once, so a power failure can bring back any of
 * them. Those before a gap are returned as `old`. If they were needed after all, `finish` notices the missing
 * entries.
 */
function listSegments(
  dir: string,
  names: readonly string[],
  marked: number,
): { needed: number[]; old: number[] } {
  const sequences = names
    .map(sequenceOf)
    .filter((sequence) => sequence !== undefined)
    .sort((a, b) => a - b);
  const at = Math.max(0, sequences.indexOf(marked));
  for (let i = 0; i === 0 || at + i < sequences.length; i += 1) {
    if (sequences[at + i] !== marked + i)
      throw corrupt(segmentPath(dir, marked + i), 0, 'the log file is missing');
  }
  let first = at;
  while (first > 0 && sequences[first - 1] === marked + first - 1 - at) first -= 1;
  return { needed: sequences.slice(first), old: sequences.slice(0, first) };
}

function readNames(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch (error) {
    throw fileError('list', dir, error);
  }
}

/**
 * Replays the segments of a log in order, and checks that each block and each segment continues the previous
 * one.
 */
class Recovery {
  readonly #options: RecoveryOptions;
  readonly #segments: Segment[] = [];
  #state: LogState | undefined;
  #entries: Entry[] = [];
  #salt = 0;
  #crc = 0;
  #reachedWatermark = false;
  #droppedBytes = 0;
  #unsynced: Buffer = Buffer.alloc(0);

  constructor(options: RecoveryOptions) {
    this.#options = options;
  }

  read(path: string, sequence: number, last: boolean): void {
    const { shard, watermark } = this.#options;
    const file = readSegment(path);
    const header = decodeHeader(path, file);
    this.#check(path, sequence, header);
    const state = this.#state ?? new LogState(header.hardState, header.mark, header.lastIndex);
    this.#state = state;
    this.#salt = header.salt;
    this.#crc = headerCrc(file);
    const segment: Segment = { sequence, path, bytes: segmentHeaderBytes, maxIndex: 0 };
    this.#segments.push(segment);
    this.#compareWatermark(segment);
    while (segment.bytes < file.length) {
      const block = decodeBlock(file, segment.bytes, { shard, salt: header.salt });
      if (block === undefined) {
        this.#dropEnd(segment, file, last);
        break;
      }
      if (block.version !== blockVersion) throw newerFormat(path, block.version);
      if (block.previous !== this.#crc)
        throw corrupt(path, segment.bytes, 'this block does not belong after the previous one');
      this.#replay(segment, block.records, state);
      segment.bytes = block.end;
      this.#crc = block.crc;
      this.#compareWatermark(segment);
    }
    if (!last) return;
    if (!this.#reachedWatermark) {
      throw corrupt(path, segment.bytes, `the log ends here, but was synced up to byte ${watermark.bytes}`);
    }
    const syncedBytes = sequence === watermark.sequence ? watermark.bytes : 0;
    this.#unsynced = file.subarray(syncedBytes, segment.bytes);
  }

  /**
   * Notes whether the log has been read exactly up to the watermark. The CRC must match there, too, because a
   * log from another copy of the directory could have a block that ends at the same byte.
   */
  #compareWatermark({ sequence, bytes, path }: Segment): void {
    const { watermark } = this.#options;
    if (sequence !== watermark.sequence || bytes !== watermark.bytes) return;
    if (this.#crc !== watermark.crc) throw corrupt(path, bytes, 'this log does not match its watermark file');
    this.#reachedWatermark = true;
  }

  /** Compares the header with the previous segments and with the options. */
  #check(path: string, sequence: number, header: SegmentHeader): void {
    const { shard, clusterId } = this.#options;
    if (header.clusterId !== clusterId || header.shard !== shard) {
      const found = `shard ${header.shard} of cluster ${header.clusterId}`;
      throw new HoldfastError(
        'FOREIGN',
        `${path} belongs to ${found}, not to shard ${shard} of cluster ${clusterId}`,
      );
    }
    if (header.sequence !== sequence)
      throw corrupt(path, 0, `the header belongs to log file ${header.sequence}`);
    const before = this.#segments.at(-1);
    if (before === undefined || this.#state === undefined) return;
    const { hardState, mark, lastIndex } = this.#state;
    const carried =
      header.hardState.term === hardState.term &&
      header.hardState.vote === hardState.vote &&
      header.mark.index === mark.index &&
      header.mark.term === mark.term &&
      header.lastIndex === lastIndex;
    if (before.bytes < header.previousBytes)
      throw corrupt(before.path, before.bytes, 'the log file is truncated');
    if (before.bytes !== header.previousBytes || this.#crc !== header.previousCrc || !carried) {
      throw corrupt(before.path, before.bytes, 'the log file does not end where the next one starts');
    }
  }

  #replay(segment: Segment, records: Buffer, state: LogState): void {
    const visitor: RecordVisitor = {
      entry: (index, term, entry) => {
        state.append(index, term);
        // A follower never rewrites its file when a new leader replaces entries. It appends the new ones, so
        // a record with an earlier index removes all entries from that index on (rule R1).
        const first = this.#entries[0]?.index ?? index;
        this.#entries.length = Math.max(0, index - first);
        this.#entries.push(entry);
        segment.maxIndex = Math.max(segment.maxIndex, index);
      },
      hardState: (hardState) => state.setHardState(hardState),
      mark: ({ mark, keepsLog }) => {
        state.setMark(mark, keepsLog);
        this.#entries = keepsLog ? this.#entries.filter(({ index }) => index > mark.index) : [];
      },
    };
    try {
      visitRecords(records, visitor);
    } catch (error) {
      throw corrupt(segment.path, segment.bytes, messageOf(error));
    }
  }

  /**
   * Ignores all bytes from the first invalid block on, if they can belong to an incomplete write. Otherwise
   * it throws, because dropping a damaged block would silently lose acknowledged entries.
   *
   * The block is damaged if it was once durable. That is so in any segment but the last, and before the
   * watermark. It is also so if a valid block follows, because blocks are written in order. The exception is
   * a power failure with `everysec` (`lossy`), where the disk may have stored any part of the unsynced
   * blocks.
   */
  #dropEnd({ path, bytes }: Segment, file: Buffer, last: boolean): void {
    const { shard, lossy } = this.#options;
    const isDamage =
      !last ||
      !this.#reachedWatermark ||
      (!lossy && findBlock(file, bytes, { shard, salt: this.#salt }) !== undefined);
    if (isDamage) throw corrupt(path, bytes, 'the log file is damaged');
    this.#droppedBytes = file.length - bytes;
  }

  /**
   * Returns the content of the log, after a check that it has all entries after the mark. `before` is the
   * path of the segment before the first one that was read, which the error names as missing.
   */
  finish(before: string): Omit<RecoveredLog, 'leftovers'> {
    const state = this.#state;
    if (state === undefined) throw new Error('no segment was read');
    const afterMark = state.lastIndex - state.mark.index;
    if (this.#entries.length !== afterMark) {
      throw corrupt(before, 0, `the log file is missing, with the entries from ${state.mark.index + 1}`);
    }
    const { dir, versions } = this.#options;
    if (versions !== undefined) checkEntryVersions(this.#entries, versions, dir);
    return {
      state,
      entries: this.#entries,
      segments: this.#segments,
      salt: this.#salt,
      crc: this.#crc,
      droppedBytes: this.#droppedBytes,
      unsynced: this.#unsynced,
    };
  }
}
