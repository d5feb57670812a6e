/** The messages between the disk thread and the log writers of the shards. */

import type { MessagePort } from 'node:worker_threads';
import type { Durations } from '../base/histogram.js';
import type { Shortage } from '../base/shortage.js';
import type { Entry, HardState, LogIndex, SnapshotMark } from '../raft/types.js';
import type { VersionRange } from './entry-version.js';

/**
 * When a write counts as durable. `always`: after a sync. `everysec`: after the write, with a sync each
 * second.
 */
export type FsyncMode = 'always' | 'everysec';

/** The error of a log writer whose disk thread has exited. The owner of the thread receives the cause. */
export const DISK_THREAD_ENDED = 'the disk thread has ended';

/** Options of the disk thread. */
export interface DiskThreadData {
  readonly fsync: FsyncMode;
  /** The time between two periodic checks of the logs. With `everysec`, each one also syncs. */
  readonly syncMs: number;
  /** The size from which no further requests are added to a block. */
  readonly blockBytes: number;
  readonly segmentBytes: number;
  readonly syncDurations: Durations | undefined;
  /**
   * Shared memory with one element, which becomes 1 when writes must no longer wait for the end of a
   * shortage. A message could not do this, because the waiting thread does not read its ports.
   */
  readonly stopWaiting: Int32Array;
}

/** Sent to the host when writes begin to wait for a resource, and when they continue. */
export interface DiskNotice {
  readonly full: boolean;
  readonly lacks?: Shortage;
}

/** Where the log of a shard is, and what its files must match. */
export interface LogLocation {
  readonly dir: string;
  readonly shard: number;
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  /** The cluster versions that the caller supports. Without them, entries are not checked. */
  readonly versions?: VersionRange | undefined;
}

/** Requests of a shard. */
export type DiskRequest =
  | ({ readonly type: 'open' } & LogLocation)
  | { readonly type: 'append'; readonly seq: number; readonly records: Uint8Array; readonly sync: boolean }
  | { readonly type: 'mark'; readonly seq: number; readonly mark: SnapshotMark }
  | { readonly type: 'compact'; readonly index: LogIndex }
  | { readonly type: 'close' };

/** The content of a log when it was opened. */
export interface RecoveredShard {
  readonly hardState: HardState;
  readonly mark: SnapshotMark;
  /** The entries after the mark, in ascending order and without gaps. Their data are views of the file content. */
  readonly entries: readonly Entry[];
  /** Bytes of an incomplete write at the end that were dropped. They were never acknowledged. */
  readonly droppedBytes: number;
}

/**
 * Replies to a shard. `durable` covers all requests up to `seq`. After `failed`, only `closed` can follow.
 */
export type DiskReply =
  | { readonly type: 'opened'; readonly recovered: RecoveredShard }
  | { readonly type: 'durable'; readonly seq: number }
  | { readonly type: 'failed'; readonly code: string; readonly message: string }
  | { readonly type: 'closed' };

/** Requests of the host: serve another port, or end the thread. */
export type DiskControl = { readonly type: 'serve'; readonly port: MessagePort } | { readonly type: 'end' };
