/** What goes into the log of a shard, and what comes out of it. The file format is in `native/src/disk/`. */

import { limits } from '../base/limits.ts';
import type {
  NativeLogContent,
  NativeLogLocation,
  NativeNewEntry,
  NativeRecord,
  NativeWriteOptions,
} from '../native/addon.ts';
import { readBootId } from '../platform/system.ts';
import { entryKindCode } from '../raft/log.ts';
import type { Entry, EntryId, HardState } from '../raft/types.ts';
import { isPresent } from './durable-file.ts';
import { checkEntryVersions, type VersionRange } from './entry-version.ts';
import { snapshotPath } from './snapshot-files.ts';
import { StoredEntries } from './stored-entries.ts';

/** When a write counts as durable. `always`: after a sync. `everysec`: after the write, with a sync within a second. */
export type FsyncMode = 'always' | 'everysec';

/** Where the log of a shard is, and what its files must match. */
export interface LogLocation extends NativeLogLocation {
  /** The cluster versions that the caller supports. Without them, entries are not checked. */
  readonly versions?: VersionRange | undefined;
}

/** How a log is written. */
export interface WriteOptions {
  /** Default: `always`. */
  readonly fsync?: FsyncMode;
  /** Default: `logSegmentBytes`. */
  readonly segmentBytes?: number;
  /** Default: `logPageBytes`. */
  readonly pageBytes?: number;
  /** The id of this start of the operating system. Default: {@link readBootId}. */
  readonly bootId?: string;
}

/** A record to append. An entry replaces all entries from its index on. */
export type LogRecord =
  | { readonly type: 'entry'; readonly entry: Entry }
  | { readonly type: 'hardState'; readonly hardState: HardState };

/** The content of a log when it was read. */
export interface LogContent {
  readonly hardState: HardState;
  readonly base: EntryId;
  readonly entries: StoredEntries;
  /** The size of an incomplete write at the end, which was never acknowledged, and of any zeros after it. */
  readonly droppedBytes: number;
}

/** Fills in the defaults. */
export function nativeOptions({ fsync, segmentBytes, pageBytes, bootId }: WriteOptions): NativeWriteOptions {
  return {
    isUnsynced: fsync === 'everysec',
    segmentBytes: segmentBytes ?? limits.logSegmentBytes,
    pageBytes: pageBytes ?? limits.logPageBytes,
    bootId: bootId ?? readBootId(),
  };
}

/** Converts an entry for native code. */
const nativeEntry = (entry: Entry): NativeNewEntry => ({ ...entry, kind: entryKindCode(entry.kind) });

/** Converts a record for native code. */
export function nativeRecord(record: LogRecord): NativeRecord {
  return record.type === 'entry' ? { entry: nativeEntry(record.entry) } : { hardState: record.hardState };
}

/**
 * Checks the content of the log at `location`.
 *
 * @throws HoldfastError `VERSION` for an entry of an unsupported cluster version (rule V5).
 */
export function contentOf(content: NativeLogContent, { dir, versions }: LogLocation): LogContent {
  const entries = new StoredEntries(content.entries, content.base.index);
  if (versions !== undefined) checkEntryVersions(entries.samples(), versions, dir);
  return { ...content, entries };
}

/** Whether the snapshot exists that the log in `dir` continues. A log that starts at the first entry needs none. */
export function hasSnapshot(dir: string, base: EntryId): boolean {
  return base.index === 0 || isPresent(snapshotPath(dir, base));
}
