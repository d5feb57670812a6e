/**
 * Rebuilds the log of a shard from its intact part, for `holdfast recover` (section 2.17).
 *
 * A copy of a running store has no damaged byte, but its files are from different moments. The watermark can be ahead of the
 * log, the log can refer to a snapshot that was written after the copy had listed the directory, and older files can have been
 * removed before the copy reached them. So the result is the newest intact snapshot, and the entries that follow it without a gap.
 */
import { closeSync, existsSync, linkSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Entry, HardState, SnapshotMark } from '../raft/types.js';
import type { LogLocation } from './disk-protocol.js';
import {
  fileError,
  makeDirectory,
  newerFormat,
  realDisk,
  syncDirectory,
  unlessCorrupt,
  writeAll,
} from './durable-file.js';
import { blockVersion, encodeBlock, encodeRecords, findBlock, visitRecords } from './log-records.js';
import {
  createSegment,
  decodeHeader,
  encodeHeader,
  headerCrc,
  newSalt,
  readSegment,
  type SegmentHeader,
  segmentHeaderBytes,
  segmentPath,
  sequenceOf,
} from './log-segment.js';
import { type LogPosition, readWatermark, Watermark } from './log-watermark.js';
import { SnapshotFiles } from './snapshot-files.js';

/** The part of a log that can be kept. */
export interface Salvaged {
  readonly hardState: HardState;
  /** The newest intact snapshot. */
  readonly mark: SnapshotMark;
  /** The entries after it. */
  readonly entries: readonly Entry[];
  /** How many bytes the log is known to have had after these entries. It may have had more. */
  readonly missingBytes: number;
}

/** Valid blocks, each of which continues the previous one. */
interface Run {
  hardState: HardState;
  entries: Entry[];
  /** The last index of the log at `end`. Infinity while that is unknown, after a damaged block. */
  lastIndex: number;
  end: LogPosition;
}

const COPY_BYTES = 1024 * 1024;
const NO_SNAPSHOT: SnapshotMark = { index: 0, term: 0 };

/**
 * Returns undefined if neither a snapshot nor the start of the log is left. Changes no log file and no snapshot.
 *
 * @param closedAt - The end of the log at the last clean shutdown.
 */
export async function readSalvage(
  location: LogLocation,
  closedAt: LogPosition | undefined,
  isIntact: (snapshotPath: string) => Promise<boolean>,
): Promise<Salvaged | undefined> {
  const { dir } = location;
  if (!existsSync(dir)) return undefined;
  const mark = await newestIntact(dir, isIntact);
  const runs = readRuns(location);
  const run = runs.findLast(({ entries }) => continues(entries, mark));
  if (run === undefined && mark === NO_SNAPSHOT) return undefined;
  const entries = run?.entries.filter(({ index }) => index > mark.index) ?? [];
  const newest = runs.at(-1)?.hardState ?? { term: 0, vote: 0 };
  const { term } = entries.at(-1) ?? mark;
  const hardState = newest.term >= term ? newest : { term, vote: 0 };
  const kept = run ?? runs.findLast(({ lastIndex }) => lastIndex <= mark.index);
  return { hardState, mark, entries, missingBytes: bytesAfter(dir, kept?.end, closedAt) };
}

async function newestIntact(
  dir: string,
  isIntact: (path: string) => Promise<boolean>,
): Promise<SnapshotMark> {
  for (const { path, mark } of SnapshotFiles.open(dir).list()) if (await isIntact(path)) return mark;
  return NO_SNAPSHOT;
}

/** Whether `entries` contain the last entry of the snapshot, or begin right after it. */
function continues(entries: readonly Entry[], mark: SnapshotMark): boolean {
  const [first] = entries;
  if (first === undefined) return false;
  if (first.index === mark.index + 1) return first.term >= mark.term;
  return entries[mark.index - first.index]?.term === mark.term;
}

function sequencesIn(dir: string): number[] {
  return readdirSync(dir)
    .flatMap((name) => sequenceOf(name) ?? [])
    .sort((a, b) => a - b);
}

function readRuns({ dir, shard, clusterId }: LogLocation): Run[] {
  const runs: Run[] = [];
  for (const sequence of sequencesIn(dir)) {
    const path = segmentPath(dir, sequence);
    const file = readSegment(path);
    const header = unlessCorrupt(() => decodeHeader(path, file));
    if (header?.clusterId !== clusterId || header.shard !== shard || header.sequence !== sequence) continue;
    const before = runs.at(-1);
    const isNext = before?.end.sequence === sequence - 1 && before.end.crc === header.previousCrc;
    const end = { sequence, bytes: segmentHeaderBytes, crc: headerCrc(file) };
    const { hardState, lastIndex } = header;
    const run = isNext ? Object.assign(before, { end }) : { hardState, lastIndex, entries: [], end };
    if (!isNext) runs.push(run);
    runs.push(...readBlocks(run, path, file, header));
  }
  return runs;
}

/**
 * Extends `first` with the valid blocks of a segment, and returns the further runs that begin in it. A normal start drops the
 * entries that a mark covers. They are kept here, because the snapshot of that mark may be missing.
 */
function readBlocks(first: Run, path: string, file: Buffer, header: SegmentHeader): Run[] {
  const further: Run[] = [];
  let run = first;
  const beginRun = (lastIndex: number): void => {
    run = { ...run, entries: [], lastIndex };
    further.push(run);
  };
  for (;;) {
    const block = findBlock(file, run.end.bytes, header);
    if (block === undefined) return further;
    if (block.version !== blockVersion) throw newerFormat(path, block.version);
    // A damaged block was skipped. If a snapshot covers its entries, nothing is lost.
    if (block.previous !== run.end.crc) beginRun(Number.POSITIVE_INFINITY);
    visitRecords(block.records, {
      entry: (index, _term, entry) => {
        // An earlier index replaces the entries from there on (rule R1).
        run.entries.length = Math.max(0, index - (run.entries[0]?.index ?? index));
        run.entries.push(entry);
        run.lastIndex = index;
      },
      hardState: (hardState) => {
        run.hardState = hardState;
      },
      mark: ({ mark, keepsLog }) => {
        // A snapshot of the leader has replaced the log, so the later entries do not continue the earlier ones (rule S3).
        if (!keepsLog) beginRun(mark.index);
      },
    });
    run.end = { sequence: header.sequence, bytes: block.end, crc: block.crc };
  }
}

/** Returns the size of the log after `end`, according to the files, the watermark and the last clean shutdown. */
function bytesAfter(dir: string, end: LogPosition | undefined, closedAt: LogPosition | undefined): number {
  const sizes = new Map(
    sequencesIn(dir).map((sequence) => [sequence, statSync(segmentPath(dir, sequence)).size]),
  );
  for (const known of [unlessCorrupt(() => readWatermark(dir).position), closedAt])
    if (known !== undefined) sizes.set(known.sequence, Math.max(known.bytes, sizes.get(known.sequence) ?? 0));
  const later = [...sizes].filter(([sequence]) => sequence >= (end?.sequence ?? 0));
  return later.reduce((sum, [, bytes]) => sum + bytes, 0) - (end?.bytes ?? 0);
}

/**
 * Saves the files of the shard in `keptIn`, and then replaces its log by `salvaged`. The watermark switches to the new
 * log in one step. After a crash before that, the shard is still damaged, and can be salvaged again.
 *
 * @throws HoldfastError `IO`
 */
export function writeSalvage(location: LogLocation, salvaged: Salvaged, keptIn: string): void {
  const { dir } = location;
  try {
    keepFiles(dir, keptIn);
    // The gap in the numbers makes the next start remove the previous files, as it does after an interrupted compaction.
    const synced = unlessCorrupt(() => readWatermark(dir).position.sequence) ?? 0;
    const sequence = Math.max(synced, ...sequencesIn(dir)) + 2;
    const { content, crc } = encodeSegment(location, sequence, salvaged);
    closeSync(createSegment(segmentPath(dir, sequence), content, realDisk));
    const watermark = new Watermark(dir, realDisk, 'w');
    watermark.write({ position: { sequence, bytes: content.length, crc }, unsyncedBoot: undefined });
    watermark.sync();
    watermark.close();
    syncDirectory(dir);
  } catch (error) {
    throw fileError('rebuild the log in', dir, error);
  }
}

function keepFiles(dir: string, keptIn: string): void {
  makeDirectory(keptIn);
  const snapshots = SnapshotFiles.open(dir)
    .list()
    .map(({ path }) => basename(path));
  const logFiles = readdirSync(dir).filter((name) => name === 'watermark' || sequenceOf(name) !== undefined);
  for (const name of [...snapshots, ...logFiles]) {
    const [from, to] = [join(dir, name), join(keptIn, name)];
    // Only the watermark is changed in place. For the other files a link is enough, and needs no space.
    if (name === 'watermark' || !tryLink(from, to)) copyDurably(from, to);
  }
  syncDirectory(keptIn);
}

/** Copies in pieces, because a snapshot can be too large for one buffer. */
function copyDurably(from: string, to: string): void {
  const piece = Buffer.allocUnsafe(COPY_BYTES);
  const source = openSync(from, 'r');
  let target: number | undefined;
  try {
    target = realDisk.create(to);
    for (let at = 0, bytes = 1; bytes > 0; at += bytes) {
      bytes = readSync(source, piece, 0, piece.length, at);
      writeAll(realDisk, target, [piece.subarray(0, bytes)], at);
    }
    realDisk.datasync(target);
  } finally {
    closeSync(source);
    if (target !== undefined) closeSync(target);
  }
}

/** Returns false on a file system without hard links. */
function tryLink(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch {
    return false;
  }
}

function encodeSegment(
  { shard, clusterId }: LogLocation,
  sequence: number,
  { hardState, mark, entries }: Salvaged,
) {
  const salt = newSalt();
  const start = { lastIndex: mark.index, hardState, mark, previousBytes: 0, previousCrc: 0 };
  const header = encodeHeader({ shard, clusterId, sequence, salt, ...start });
  const pieces: Uint8Array[] = [header];
  let crc = headerCrc(header);
  for (const entry of entries) {
    const block = encodeBlock({ shard, salt, previous: crc }, [encodeRecords([{ type: 'entry', entry }])]);
    pieces.push(...block.pieces);
    crc = block.crc;
  }
  return { content: Buffer.concat(pieces), crc };
}
