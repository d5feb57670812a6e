import type { DiskThread } from '../../disk/disk-thread.js';
import { shardDirectory } from '../../disk/identity.js';
import type { ShardId } from '../../engine/router.js';
import type { NativeLogOptions } from '../../native/addon-log.js';
import { firstConfiguration } from '../../raft/configuration.js';
import { LIMITS } from '../../raft/limits.js';
import { Log } from '../../raft/log.js';
import { Raft } from '../../raft/raft.js';
import { PartialHolding } from '../../raft/spread/partial-holding.js';
import type { RaftOptions } from '../../raft/types.js';
import type { Backups } from '../backup/backups.js';
import { newestTime } from '../entry-payload.js';
import type { LeaderReports } from '../leader-reports.js';
import { MemberChanges, type MemberChangesDeps } from '../members/member-changes.js';
import { VersionChanges } from '../members/version-changes.js';
import type { Failure, Founded, PostFromShard, WorkerSetup } from '../protocol.js';
import type { Alarm } from '../shard/alarm.js';
import { GroupClock } from '../shard/group-clock.js';
import { type BytesAfter, DiskLog, MemoryLog, type StoredLog } from '../shard/log-storage.js';
import { type Platform, timedIo } from '../shard/platform.js';
import type { ReplicatedLog } from '../shard/replicated-log.js';
import type { ShardRole } from '../shard/role.js';
import { ShardHost, type ShardHostDeps } from '../shard/shard-host.js';
import type { StateMachine } from '../shard/state-machine.js';
import { type KeptShard, TakeOver } from '../sharing/take-over.js';
import type { LogBudget } from '../snapshot/log-budget.js';
import type { SnapshotsDeps } from '../snapshot/snapshot-deps.js';
import { type SnapshotState, SnapshotStore } from '../snapshot/snapshot-store.js';
import { Snapshots } from '../snapshot/snapshots.js';
import { openSpreadShard } from '../spread/worker/open-spread-shard.js';
import { type Network, ShardTransport } from '../transport.js';
import type { LogDriver } from './log-driver.js';

/** Dependencies of {@link openShard}. */
export interface ShardDeps extends Omit<Founded, 'type'> {
  readonly setup: WorkerSetup;
  readonly shard: ShardId;
  /** The id of the keyspace and of its state machine. */
  readonly keyspace: number;
  readonly disk: DiskThread;
  /** The previous run's state. Set if this process has just acquired or handed over the directory lock (rule W4). */
  readonly kept: KeptShard | undefined;
  readonly network: Network;
  readonly platform: Platform;
  readonly alarm: Alarm;
  readonly driver: LogDriver;
  readonly budget: LogBudget;
  /** Returns the roles of this process in all open shards. */
  readonly roles: () => readonly ShardRole[];
  readonly reports: LeaderReports;
  readonly backups: Pick<Backups, 'restore' | 'uploads'>;
  readonly post: PostFromShard;
  readonly fault: (failure: Failure) => void;
  readonly guard: (work: () => void) => void;
}

/** The parts of an open shard to which its worker passes messages and ticks. */
export interface OpenedShard {
  readonly host: ShardHost;
  readonly replicated: ReplicatedLog;
  readonly snapshots: Snapshots;
  readonly members: MemberChanges;
  readonly versions: VersionChanges;
  /** Aborts snapshot transfers and closes the log. The host must already be stopped. */
  close(): Promise<void>;
}

/**
 * Opens a shard of this peer: its log, its Raft core, its host and its snapshots.
 *
 * Rejects with `CORRUPT`, `FOREIGN` or `IO` if its directory cannot be used. In this case no
 * file is changed.
 */
export async function openShard(deps: ShardDeps): Promise<OpenedShard> {
  const { setup, shard, founding, platform } = deps;
  const { settings } = setup;
  const dir = settings.dir === undefined ? undefined : shardDirectory(settings.dir, shard);
  const stored = await recover(deps, dir, (index) => replicated.native.bytesAfter(index));
  const { log } = stored;
  const timings = setup.timings?.[shard];
  const store = new SnapshotStore({ clusterId: founding.logId, shard }, dir, timedIo(platform, timings));
  const machine = platform.machine(deps.keyspace);
  const loaded = await load(deps, stored, store, machine).catch(async (error) => {
    await log.close();
    throw error;
  });
  const replicated: ReplicatedLog = newLog(deps, loaded);
  machine.follow(replicated);
  const groupClock = new GroupClock(replicated.native, platform.clock);
  const raft = newRaft(deps, loaded, { log: replicated, time: () => groupClock.payload() });
  const transport = new ShardTransport(shard, deps.network);
  const parts = { raft, replicated, machine, log, transport, groupClock };
  const host = newHost(deps, { ...parts, sendSnapshot: (to) => opened.snapshots.send(to) });
  const opened: OpenedShard = withHost(deps, host, store, parts);
  return opened;
}

/** The components from which a shard's host is built. */
type HostParts = Pick<ShardHostDeps, 'raft' | 'replicated' | 'machine' | 'log' | 'transport' | 'groupClock'>;

/** Creates the components that depend on the host. With `copies`, uses the partial-replication classes and role. */
function withHost(deps: ShardDeps, host: ShardHost, store: SnapshotStore, own: HostParts): OpenedShard {
  const { shard, founding, platform, post } = deps;
  const { settings } = deps.setup;
  const { replicated, log, groupClock } = own;
  const changing = changesDeps(deps, host);
  const versions = new VersionChanges({
    ...changing,
    rollbackWindowMs: settings.rollbackWindowMs,
    groupClock,
    versions: platform.versions,
  });
  const parts = {
    ...deps,
    ...own,
    host,
    store,
    clock: platform.clock,
    isOutdated: (mark) => versions.hasRisenSince(mark.index),
    hasFeeds: () => deps.network.hasFeeds === true,
    replayBytesMin: (platform.raft.limits.joinReplayBytesMin ?? LIMITS.joinReplayBytesMin) / founding.shards,
    archivedIndex: () => deps.backups.uploads?.neededAfter(shard),
    failed: (failure) => post({ type: 'event', event: { event: 'snapshotFailed', shard, ...failure } }),
  } satisfies SnapshotsDeps;
  const { members, snapshots } =
    founding.copies === undefined
      ? { members: new MemberChanges(changing), snapshots: new Snapshots(parts) }
      : openSpreadShard({ ...parts, kept: undefined, settings }, changing);
  deps.backups.uploads?.add({ ...parts, snapshots });
  return {
    host,
    replicated,
    snapshots,
    members,
    versions,
    close: async () => {
      await Promise.all([host.holdApply(), host.role.close()]);
      await snapshots.close();
      await log.close();
    },
  };
}

/** The stored log, and the state machine's state other than its keys. `state` is undefined for a fresh machine. */
interface Loaded {
  readonly stored: StoredLog;
  readonly state: SnapshotState | undefined;
  /** Whether `state` comes from a snapshot that was just loaded. */
  readonly isRestored: boolean;
}

/**
 * Loads the newest snapshot, or restores an empty shard from the archive. After a takeover or handover, the in-memory
 * state is kept instead, unless the snapshot on disk is newer.
 */
async function load(
  deps: ShardDeps,
  found: StoredLog,
  store: SnapshotStore,
  machine: StateMachine,
): Promise<Loaded> {
  const { kept, founding } = deps;
  if (kept === undefined) machine.hashBy(founding.hashSecret);
  if (kept === undefined && found.mark.index === 0 && found.entries.length === 0) {
    const hasLeader = () => deps.reports.get(deps.shard) !== undefined;
    const restored = await deps.backups.restore.prepare({
      ...deps,
      stored: found,
      store,
      machine,
      hasLeader,
    });
    return { ...restored, isRestored: restored.state !== undefined };
  }
  if (kept !== undefined && !store.isDurable)
    return { ...(await new TakeOver().continueInMemory(kept, found, machine)), isRestored: false };
  const continued = kept && (await new TakeOver().storeApplied(kept, { stored: found, store, machine }));
  const stored = continued?.stored ?? found;
  if (continued?.state !== undefined || stored.mark.index === 0)
    return { stored, state: continued?.state, isRestored: false };
  const state = await store.loadAt(stored.mark, machine.id);
  machine.restore(stored.mark, state);
  return { stored, state, isRestored: true };
}

/** Whether only some processes host this shard. Every process hosts shard 0 (rule H1). */
const isSpread = ({ founding, shard }: ShardDeps): boolean => founding.copies !== undefined && shard !== 0;

/** Whether a power failure can drop acknowledged entries, or may already have done so (rule P1). */
const isUnsynced = ({ setup, incomplete }: ShardDeps): boolean =>
  setup.settings.fsync === 'everysec' || incomplete;

/** Creates the native log from the stored log. After a takeover or handover, it inherits the previous log's session. */
function newLog(deps: ShardDeps, { stored, state, isRestored }: Loaded): ReplicatedLog {
  const { log, mark, entries } = stored;
  const { shard, keyspace, founding, driver, kept } = deps;
  const { clock, raft, versions } = deps.platform;
  const options: NativeLogOptions = {
    ...LIMITS,
    ...raft.limits,
    shard,
    replica: keyspace,
    id: deps.self,
    baseIndex: mark.index,
    baseTerm: mark.term,
    heartbeatMs: founding.timers.heartbeatMs,
    timeoutMs: deps.setup.settings.timeoutMs,
    // After a roll call, as after a power failure, the leader can be missing entries that we applied (rule L6).
    isUnsynced: isUnsynced(deps) || founding.isDurable === false,
    isGuest: isSpread(deps),
    oldestVersion: versions.oldest,
    newestVersion: versions.newest,
    seed: clock.random32() + (clock.random32() % 2 ** 21) * 2 ** 32,
  };
  const configuration = state?.configuration ?? firstConfiguration(founding, shard);
  if (kept !== undefined) driver.logs.suspend(shard);
  const replicated = new Log(
    (fields) => driver.logs.open(options, fields, log.queue),
    configuration,
    entries,
  );
  if (kept !== undefined) driver.logs.continueSuspended(shard, clock.now());
  // The snapshot may cover pending requests of this process, whose entries will never be applied here (rule X2).
  if (kept !== undefined && isRestored && state !== undefined)
    replicated.native.snapshotLoaded(clock.now(), state.time);
  const time = newestTime(entries) ?? state?.time;
  // A shard that was restored without any entries has no clock reading yet.
  if (time !== undefined && time.wallMs > 0)
    replicated.native.recoverClock(clock.now(), time, deps.isSameBoot);
  return replicated;
}

function newRaft(deps: ShardDeps, { stored, state }: Loaded, parts: Pick<RaftOptions, 'log' | 'time'>): Raft {
  const { clock, raft } = deps.platform;
  const options = {
    ...parts,
    hardState: stored.hardState,
    id: deps.self,
    timers: deps.founding.timers,
    limits: raft.limits,
    random: () => clock.random32() / 2 ** 32,
    now: clock.now(),
    restarted: deps.restarted,
    settledTerm: deps.settledTerms?.[deps.shard] ?? undefined,
    startedAt: deps.setup.lockedAtMs,
    unsynced: isUnsynced(deps),
    incomplete: deps.incomplete,
  };
  if (deps.founding.copies === undefined) return new Raft(options, raft.rules);
  const held = { isOnRequest: isSpread(deps), isDropped: state?.isDropped ?? false };
  return new Raft(options, raft.rules, (core) => new PartialHolding(core, held));
}

/** Creates the host from the shard's own components and those shared by all shards of the worker. */
function newHost(deps: ShardDeps, parts: HostParts & Pick<ShardHostDeps, 'sendSnapshot'>): ShardHost {
  const { setup, shard, post, guard, alarm } = deps;
  const { clock } = deps.platform;
  return new ShardHost({
    ...parts,
    shard,
    clock,
    driver: deps.driver,
    versions: deps.platform.versions,
    commitDurations: setup.timings?.[shard]?.commit,
    post,
    guard,
    alarm,
    failFast: setup.settings.failFast,
    readLeases: setup.settings.readLeases,
    readsWait:
      !(parts.log instanceof DiskLog) || isUnsynced(deps) || deps.platform.readsWaitForSyncs === true,
    freshness: setup.freshness,
    timeoutMs: setup.settings.timeoutMs,
    kept: deps.kept?.calls,
  });
}

function changesDeps(deps: ShardDeps, host: ShardHost): MemberChangesDeps & { readonly host: ShardHost } {
  const { shard, network, setup } = deps;
  const { settings } = setup;
  const { replaceAfterMs, voters, peers } = settings;
  const self = {
    ...settings.self,
    id: deps.self,
    role: settings.role,
    runId: setup.runId,
    ...(settings.zone !== undefined && { zone: settings.zone }),
  };
  const isVolatile = !(deps.founding.isDurable ?? settings.dir !== undefined);
  return {
    self,
    shard,
    host,
    clock: deps.platform.clock,
    network,
    replaceAfterMs,
    voters,
    isVolatile,
    peers,
  };
}

async function recover(deps: ShardDeps, dir: string | undefined, bytesAfter: BytesAfter): Promise<StoredLog> {
  const { disk, shard, founding, fault, kept } = deps;
  if (kept?.opened !== undefined) return kept.opened(bytesAfter);
  if (dir === undefined) {
    const nothing = { index: 0, term: 0 };
    return { log: new MemoryLog(bytesAfter), hardState: { term: 0, vote: 0 }, mark: nothing, entries: [] };
  }
  const location = { dir, shard, clusterId: founding.logId, versions: deps.platform.versions };
  const { writer, content } = await disk.open(location, ({ code, message }) => fault({ code, message }));
  return { log: new DiskLog(writer, content.mark, bytesAfter), ...content };
}
