/** The parts of a shard that its snapshots use. */

import type { FullVolume } from '../../disk/full-volume.ts';
import type { Raft } from '../../raft/raft.ts';
import type { EntryId, LogIndex, MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Clock } from '../clock.ts';
import type { Failure, Fault } from '../protocol.ts';
import type { ShardHooks } from '../shard/hooks.ts';
import type { LogStorage } from '../shard/log-storage.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { StateMachine } from '../shard/state-machine.ts';
import type { ShardTransport } from '../transport.ts';
import type { LogBudget } from './log-budget.ts';
import type { SnapshotState, SnapshotStore } from './snapshot-store.ts';

/** What snapshots need from the driver of the shard. */
export interface SnapshotsDriver
  extends Pick<
    ShardDriver,
    | 'leads'
    | 'applying'
    | 'holdApply'
    | 'releaseApply'
    | 'compact'
    | 'limitWrites'
    | 'preferSnapshots'
    | 'snapshotLoaded'
  > {
  readonly hooks: Pick<ShardHooks, 'hasKeys' | 'lacksEntry' | 'isNewGeneration' | 'snapshotFields'>;
  readonly raft: Pick<
    Raft,
    | 'debug'
    | 'nameOf'
    | 'status'
    | 'base'
    | 'compact'
    | 'followers'
    | 'members'
    | 'bytesAfter'
    | 'configurationAt'
    | 'snapshotChunk'
    | 'snapshotSent'
    | 'snapshotFailed'
    | 'installSnapshot'
    | 'snapshotAbandoned'
  >;
}

/** Dependencies of `Snapshots`. */
export interface SnapshotsDeps {
  readonly shard: ShardId;
  readonly self: MemberId;
  readonly driver: SnapshotsDriver;
  readonly machine: Pick<
    StateMachine,
    | 'id'
    | 'applied'
    | 'appliedTerm'
    | 'receivedBytes'
    | 'memoryBytes'
    | 'workMsAfter'
    | 'save'
    | 'restore'
    | 'drop'
  >;
  readonly log: Pick<LogStorage, 'bytes' | 'base' | 'drained' | 'setBase' | 'compact'>;
  readonly store: Omit<SnapshotStore, 'loadAt'>;
  readonly transport: Omit<ShardTransport, 'report'>;
  readonly clock: Clock;
  readonly budget: LogBudget;
  /** Undefined without a directory. */
  readonly fullVolume?: FullVolume | undefined;
  /** In a standby: the directory in which the active process keeps this shard's snapshots. */
  readonly sharedDir?: string | undefined;
  /** In a standby: the member id of the active process. */
  readonly activeId?: MemberId | undefined;
  /** Frees the keys before a received snapshot is loaded. Returns undefined if rule S8 does not allow that now. */
  readonly dropStaleKeys?: () => Promise<void> | undefined;
  /** Whether the cluster version has risen since `entryId`. Later releases may not support older entries. */
  readonly isOutdated: (entryId: EntryId) => boolean;
  /** Whether the application uses change feeds, in which case a new process needs the log entries (rule S6). */
  readonly hasFeeds: () => boolean;
  /** Logs up to this size are always replayed, because a snapshot has a fixed cost (rule S6). */
  readonly replayBytesMin: number;
  /** Returns the index after which the archive still needs the log, if it does. */
  readonly archivedIndex?: () => LogIndex | undefined;
  readonly fault: (failure: Fault) => void;
  /** Tells a pending `open()` why a transfer to this process has to be retried. */
  readonly retrying?: (reason: string) => void;
  /** Reports a damaged snapshot, or one that could not be written or received. The store continues, and retries. */
  readonly failed: (failure: Failure) => void;
  /** Runs a callback, and schedules a maintenance pass. An exception faults the store. */
  readonly guardAndMaintain: (work: () => void) => void;
}

/**
 * Returns the entry id and the state of a snapshot that starts now, or undefined while a slow read has locked keys. No
 * entry may be executing (rule S1).
 */
export function describeApplied({ machine, driver, store }: SnapshotsDeps):
  | {
      entryId: EntryId;
      state: SnapshotState;
    }
  | undefined {
  const saved = store.unlessLocked(() => machine.save());
  if (saved === undefined) return undefined;
  const entryId = { index: machine.applied, term: machine.appliedTerm };
  const configuration = driver.raft.configurationAt(entryId.index);
  return { entryId, state: { ...saved, configuration, ...driver.hooks.snapshotFields() } };
}

/**
 * Whether this process is closing and has no directory (rule C12). It may have the shard's last copy, and waits only
 * `closeTimeoutMs` for a transfer to start, so it must not back off after a failed transfer.
 */
export function isClosingWithoutDir({ driver, self }: Pick<SnapshotsDeps, 'driver' | 'self'>): boolean {
  const { departures = [] } = driver.raft.members.configuration;
  return departures.some(({ id, isDurable }) => id === self && !isDurable);
}

/**
 * Whether a fresh snapshot would catch a new process up faster than replaying the entries after `index` (rule S6).
 *
 * Always false while change feeds are in use. A restarted consumer resumes from its saved position, and only the log
 * entries tell its new process which keys have changed since.
 */
export function logExceedsData(deps: SnapshotsDeps, index: LogIndex): boolean {
  const { driver, machine, hasFeeds, replayBytesMin } = deps;
  const bytes = driver.raft.bytesAfter(index) - driver.raft.bytesAfter(machine.applied);
  // A slow entry holds its keys' locks while it is applied, so `memoryBytes` would be out of date.
  return bytes > replayBytesMin && !hasFeeds() && !driver.applying && bytes > machine.memoryBytes;
}
