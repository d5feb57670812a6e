import type { DiskThread } from '../../disk/disk-thread.ts';
import { FullVolume } from '../../disk/full-volume.ts';
import { shardDirectory } from '../../disk/identity.ts';
import { type TermStart, withLogTerms } from '../../disk/log-history.ts';
import { type NativeLogOptions, native } from '../../native/addon.ts';
import { firstConfiguration } from '../../raft/configuration.ts';
import { LIMITS } from '../../raft/limits.ts';
import { Log } from '../../raft/log.ts';
import { PartialHosting } from '../../raft/partial/partial-hosting.ts';
import { Raft } from '../../raft/raft.ts';
import type { MemberId, RaftOptions } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { diskWaitCause } from '../../status/disk-stall.ts';
import type { Work } from '../../status/progress.ts';
import type { Backups } from '../backup/backups.ts';
import { LogHealth } from '../damage/log-health.ts';
import { prefixed } from '../debug.ts';
import { timeOf } from '../entry-payload.ts';
import { failureOf } from '../failure.ts';
import type { LeaderReports } from '../leader-reports.ts';
import { MemberChanges, type MemberChangesDeps } from '../members/member-changes.ts';
import { VersionChanges } from '../members/version-changes.ts';
import { openPartialModeShard } from '../partial/worker/open-partial-shard.ts';
import type { Bootstrapped, Fault, PostFromShard, WorkerSetup } from '../protocol.ts';
import type { Alarm } from '../shard/alarm.ts';
import { GroupClock } from '../shard/group-clock.ts';
import type { ShardHooks } from '../shard/hooks.ts';
import { type BytesAfter, DiskLog, MemoryLog, type StoredLog } from '../shard/log-storage.ts';
import { LogUpkeep } from '../shard/log-upkeep.ts';
import { type Platform, timedIo } from '../shard/platform.ts';
import type { ReplicatedLog } from '../shard/replicated-log.ts';
import { ShardDriver, type ShardDriverDeps } from '../shard/shard-driver.ts';
import type { StateMachine } from '../shard/state-machine.ts';
import { type KeptShard, Promotion } from '../sharing/promotion.ts';
import type { LogBudget } from '../snapshot/log-budget.ts';
import type { SnapshotsDeps } from '../snapshot/snapshot-deps.ts';
import { type SnapshotState, SnapshotStore } from '../snapshot/snapshot-store.ts';
import { Snapshots } from '../snapshot/snapshots.ts';
import { type Network, ShardTransport } from '../transport.ts';
import type { LogDriver } from './log-driver.ts';

/** Dependencies of {@link openShard}. */
export interface ShardDeps extends Omit<Bootstrapped, 'type'> {
  readonly setup: WorkerSetup;
  readonly shard: ShardId;
  /** The id of the keyspace and of its state machine. */
  readonly keyspace: number;
  readonly disk: DiskThread;
  /**
   * The shard's in-memory state from the previous worker. Set if this process has just acquired or handed over the
   * directory lock (rule W4).
   */
  readonly kept: KeptShard | undefined;
  readonly network: Network;
  readonly platform: Platform;
  readonly alarm: Alarm;
  readonly logDriver: LogDriver;
  readonly budget: LogBudget;
  /** Returns the hooks of all open shards. */
  readonly allHooks: () => readonly ShardHooks[];
  readonly reports: LeaderReports;
  readonly backups: Pick<Backups, 'restore' | 'uploads'>;
  /** Called with a function that samples the current step of opening the shard. */
  readonly onStep: (sample: () => Work) => void;
  readonly post: PostFromShard;
  readonly fault: (failure: Fault) => void;
  /** Runs a callback, and schedules a maintenance pass. An exception faults the store. */
  readonly guardAndMaintain: (work: () => void) => void;
  /** Like `guardAndMaintain`, for the routine work of applying an entry, which needs no prompt maintenance pass. */
  readonly guardEntry: (work: () => void) => void;
}

/** The parts of an open shard to which its worker passes messages and ticks. */
export interface OpenedShard {
  readonly driver: ShardDriver;
  readonly replicated: ReplicatedLog;
  readonly snapshots: Snapshots;
  readonly upkeep: LogUpkeep;
  readonly logHealth: LogHealth;
  readonly members: MemberChanges;
  readonly versions: VersionChanges;
  /** Aborts snapshot transfers and closes the log. The driver must already be stopped. */
  close(): Promise<void>;
}

/**
 * Opens a shard of this peer: its log, its Raft core, its driver and its snapshots.
 *
 * Rejects with `CORRUPT`, `FOREIGN` or `IO` if its directory cannot be used. In this case no
 * file is changed.
 */
export async function openShard(deps: ShardDeps): Promise<OpenedShard> {
  const { setup, shard, bootstrap, platform } = deps;
  const { settings } = setup;
  const dir = settings.dir === undefined ? undefined : shardDirectory(settings.dir, shard);
  if (dir !== undefined) deps.onStep(logReading(shard));
  const stored = await openStoredLog(deps, dir, (index) => replicated.native.bytesAfter(index));
  const { log } = stored;
  const timings = setup.timings?.[shard];
  const store = new SnapshotStore({ clusterId: bootstrap.logId, shard }, dir, timedIo(platform, timings));
  const machine = platform.machine(deps.keyspace);
  const loaded = await load(deps, stored, store, machine).catch(async (error) => {
    await log.close();
    throw error;
  });
  const openedTerms = deps.backups.uploads ? withLogTerms(machine.terms, loaded.stored.entries) : [];
  const replicated: ReplicatedLog = newLog(deps, loaded);
  machine.follow(replicated);
  const groupClock = new GroupClock(replicated, platform.clock);
  const sharesPageWith = (id: MemberId): boolean =>
    driver.page.exists && deps.network.connected.get(id)?.waiting?.active === deps.self;
  const raft = newRaft(deps, loaded, { log: replicated, time: () => groupClock.payload(), sharesPageWith });
  const transport = new ShardTransport(shard, deps.network);
  const parts = { raft, replicated, machine, log, transport, groupClock };
  const driver: ShardDriver = newDriver(deps, { ...parts, sendSnapshot: (to) => opened.snapshots.send(to) });
  const opened: OpenedShard = withDriver(deps, driver, store, { ...parts, openedTerms });
  return opened;
}

/** The disk thread reads the logs of all shards in turn, so each shard waits for their combined progress. */
function logReading(shard: ShardId): () => Work {
  const before = native.recoveredLogBytes();
  return () => ({ step: 'read', shard, done: native.recoveredLogBytes() - before, total: 0 });
}

type DriverParts = Pick<
  ShardDriverDeps,
  'raft' | 'replicated' | 'machine' | 'log' | 'transport' | 'groupClock'
>;

/** Creates the components that depend on the driver. With `copies`, uses the partial-replication classes and hooks. */
function withDriver(
  deps: ShardDeps,
  driver: ShardDriver,
  store: SnapshotStore,
  { openedTerms, ...own }: DriverParts & { readonly openedTerms: readonly TermStart[] },
): OpenedShard {
  const { shard, bootstrap, platform, post } = deps;
  const { settings, standbyOf, dropsStaleKeys } = deps.setup;
  const { replicated, log, groupClock } = own;
  const changing = changesDeps(deps, driver);
  const versions = new VersionChanges({
    ...changing,
    rollbackWindowMs: settings.rollbackWindowMs,
    groupClock,
    versions: platform.versions,
  });
  const parts = {
    ...deps,
    ...own,
    driver,
    store,
    clock: platform.clock,
    fullVolume:
      settings.dir === undefined
        ? undefined
        : new FullVolume(shardDirectory(settings.dir, shard), bootstrap.shards, () => own.machine.keyBytes),
    isOutdated: (base) => versions.hasRisenSince(base.index),
    sharedDir: standbyOf && shardDirectory(standbyOf.dir, shard),
    activeId: standbyOf?.identity.id,
    retrying: (reason) => post({ type: 'event', event: { event: 'retry', reason } }),
    dropStaleKeys: () =>
      dropsStaleKeys && store.isDurable && driver.hooks.mayDropStaleKeys && driver.applied > 0
        ? own.machine.dropAndFree()
        : undefined,
    hasFeeds: () => deps.network.hasFeeds === true,
    replayBytesMin: (platform.raft.limits.joinReplayBytesMin ?? LIMITS.joinReplayBytesMin) / bootstrap.shards,
    archivedIndex: () => deps.backups.uploads?.neededAfter(shard),
    failed: (failure) => post({ type: 'event', event: { event: 'snapshotFailed', shard, ...failure } }),
  } satisfies SnapshotsDeps;
  const { members, snapshots } =
    bootstrap.copies === undefined
      ? { members: new MemberChanges(changing), snapshots: new Snapshots(parts) }
      : openPartialModeShard({ ...parts, kept: undefined, settings }, changing);
  const keepsAllChanges = () => parts.hasFeeds() || settings.snapshotLogBytes !== undefined;
  deps.backups.uploads?.add({ ...parts, snapshots, openedTerms });
  return {
    driver,
    replicated,
    snapshots,
    upkeep: new LogUpkeep({ ...parts, keepsAllChanges }),
    logHealth: new LogHealth({ ...parts, snapshots }),
    members,
    versions,
    close: async () => {
      await Promise.all([driver.holdApply(), driver.hooks.close()]);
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
 * Loads the newest snapshot, or restores an empty shard from the archive. If this process has just acquired or released
 * the directory lock, the in-memory state is kept instead, unless the snapshot on disk is newer.
 */
async function load(
  deps: ShardDeps,
  found: StoredLog,
  store: SnapshotStore,
  machine: StateMachine,
): Promise<Loaded> {
  const { kept, bootstrap } = deps;
  const progressOf = (step: Work['step']) => (done: number, total: number) =>
    deps.onStep(() => ({ step, shard: deps.shard, done, total, position: done }));
  const storage = { stored: found, store, machine, onSaving: progressOf('save') };
  if (kept === undefined) machine.hashBy(bootstrap.hashSecret);
  if (kept === undefined && found.base.index === 0 && !found.entries?.length) {
    const hasLeader = () => deps.reports.get(deps.shard) !== undefined;
    const restored = await deps.backups.restore.prepare({ ...deps, ...storage, hasLeader });
    return { ...restored, isRestored: restored.state !== undefined };
  }
  if (kept !== undefined && !store.isDurable)
    return { ...(await new Promotion().continueInMemory(kept, found, machine)), isRestored: false };
  const continued = kept && (await new Promotion().storeApplied(kept, storage));
  const stored = continued?.stored ?? found;
  if (continued?.state !== undefined || stored.base.index === 0)
    return { stored, state: continued?.state, isRestored: false };
  const state = await store.loadAt(stored.base, machine.id, { onProgress: progressOf('load') });
  machine.restore(stored.base, state);
  return { stored, state, isRestored: true };
}

/** Whether only some processes host this shard. Every process hosts shard 0 (rule H1). */
const isPartialMode = ({ bootstrap, shard }: ShardDeps): boolean =>
  bootstrap.copies !== undefined && shard !== 0;

/** Whether a power failure can drop acknowledged entries, or may already have done so (rule P1). */
const isUnsynced = ({ setup, incomplete }: ShardDeps): boolean =>
  setup.settings.fsync === 'everysec' || incomplete;

/**
 * Creates the native log from the stored log. If this process already had the shard open (`deps.kept`), the new log
 * inherits the client session, which deduplicates retried writes.
 */
function newLog(deps: ShardDeps, { stored, state, isRestored }: Loaded): ReplicatedLog {
  const { log, base, entries } = stored;
  const { shard, keyspace, bootstrap, logDriver, kept } = deps;
  const { clock, raft, versions } = deps.platform;
  const options: NativeLogOptions = {
    ...LIMITS,
    ...raft.limits,
    memoryBytesMax: (raft.limits.memoryBytesMax ?? LIMITS.memoryBytesMax) / bootstrap.shards,
    shard,
    machine: keyspace,
    id: deps.self,
    baseIndex: base.index,
    baseTerm: base.term,
    heartbeatMs: bootstrap.timers.heartbeatMs,
    timeoutMs: deps.setup.settings.timeoutMs,
    // After quorum loss, a cluster without data directories can restart from the logs of a minority. Then, as after a
    // power failure, the leader can be missing entries that we applied (rule L6).
    isUnsynced: isUnsynced(deps) || bootstrap.isDurable === false,
    isStandby: deps.setup.standbyOf !== undefined,
    isNonHost: isPartialMode(deps),
    oldestVersion: versions.oldest,
    newestVersion: versions.newest,
    seed: clock.random32() + (clock.random32() % 2 ** 21) * 2 ** 32,
  };
  const configuration = state?.configuration ?? firstConfiguration(bootstrap, shard);
  if (kept !== undefined) logDriver.logs.suspend(shard);
  const open = (fields: Float64Array) => logDriver.logs.open(options, fields, log.queue);
  const replicated = new Log(open, configuration, () => logDriver.reclaim());
  if (entries !== undefined) replicated.native.recoverStored(entries.native);
  if (kept !== undefined) logDriver.logs.continueSuspended(shard, clock.now());
  // The snapshot may cover pending requests of this process, whose entries will never be applied here (rule X2).
  if (kept !== undefined && isRestored && state !== undefined)
    replicated.native.snapshotLoaded(clock.now(), state.time);
  const time = timeOf(replicated.native.newestHeader()) ?? state?.time;
  // A shard that was restored without any entries has no clock reading yet.
  if (time !== undefined && time.wallMs > 0)
    replicated.native.recoverClock(clock.now(), time, deps.isSameBoot);
  return replicated;
}

function newRaft(
  deps: ShardDeps,
  { stored, state }: Loaded,
  parts: Pick<RaftOptions, 'log' | 'time' | 'sharesPageWith'>,
): Raft {
  const { clock, raft, debug } = deps.platform;
  const options = {
    ...parts,
    hardState: stored.hardState,
    id: deps.self,
    timers: deps.bootstrap.timers,
    limits: raft.limits,
    random: () => clock.random32() / 2 ** 32,
    now: clock.now(),
    restarted: deps.restarted,
    settledTerm: deps.settledTerms?.[deps.shard] ?? undefined,
    startedAt: deps.setup.lockedAtMs,
    unsynced: isUnsynced(deps),
    incomplete: deps.incomplete,
    debug: prefixed(debug, `shard ${deps.shard}`),
    nameOf: (id: MemberId) => deps.network.connected.get(id)?.name,
    remarkOn: (id: MemberId, name: string) => remarkOn(deps, id, name),
  };
  if (deps.bootstrap.copies === undefined)
    return new Raft({ ...options, allowsRest: (leader) => allowsRest(deps, leader) }, raft.rules);
  const held = { isOnRequest: isPartialMode(deps), isDropped: state?.isDropped ?? false };
  return new Raft(options, raft.rules, (core) => new PartialHosting(core, held));
}

/** Returns what else is known about a voter that may keep it from replying. */
function remarkOn({ network, bootstrap }: ShardDeps, id: MemberId, name: string): string | undefined {
  const peer = network.connected.get(id);
  if (peer === undefined) {
    const hasNamesake = [...network.connected.values()].some((other) => other.name === name);
    return hasNamesake ? 'another process has its name, but not its data' : undefined;
  }
  if (peer.clusterId !== bootstrap.clusterId) return 'it has not joined this cluster';
  const { diskWait, isClosing } = peer.report ?? {};
  if (diskWait !== undefined) return `its log cannot be written: ${diskWaitCause(diskWait)}`;
  return isClosing ? 'it is closing' : undefined;
}

/** Whether `leader` has this process's directory, and the application does not depend on `staleness()` (rule E16). */
function allowsRest({ setup, self }: ShardDeps, leader: number): boolean {
  return leader === (setup.standbyOf?.identity.id ?? self) && setup.watchesStaleness[0] === 0;
}

/** Creates the driver from the shard's own components and those shared by all shards of the worker. */
function newDriver(deps: ShardDeps, parts: DriverParts & Pick<ShardDriverDeps, 'sendSnapshot'>): ShardDriver {
  const { setup, shard, post, guardEntry, alarm } = deps;
  const { clock } = deps.platform;
  return new ShardDriver({
    ...parts,
    shard,
    clock,
    logDriver: deps.logDriver,
    versions: deps.platform.versions,
    commitDurations: setup.timings?.[shard]?.commit,
    post,
    guardEntry,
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

function changesDeps(
  deps: ShardDeps,
  driver: ShardDriver,
): MemberChangesDeps & { readonly driver: ShardDriver } {
  const { shard, network, setup } = deps;
  const { settings } = setup;
  const { replaceAfterMs, voters, peers } = settings;
  const self = {
    ...settings.self,
    id: deps.self,
    peerKind: settings.peerKind,
    runId: setup.runId,
    ...(settings.zone !== undefined && { zone: settings.zone }),
  };
  const isVolatile = !(deps.bootstrap.isDurable ?? settings.dir !== undefined);
  return {
    self,
    shard,
    driver,
    clock: deps.platform.clock,
    network,
    replaceAfterMs,
    voters,
    isVolatile,
    peers,
  };
}

async function openStoredLog(
  deps: ShardDeps,
  dir: string | undefined,
  bytesAfter: BytesAfter,
): Promise<StoredLog> {
  const { disk, shard, bootstrap, fault, kept } = deps;
  if (kept?.opened !== undefined) return kept.opened(bytesAfter);
  if (dir === undefined) {
    const nothing = { index: 0, term: 0 };
    return {
      log: new MemoryLog(bytesAfter),
      hardState: { term: 0, vote: 0 },
      base: nothing,
      entries: undefined,
    };
  }
  const location = { dir, shard, clusterId: bootstrap.logId, versions: deps.platform.versions };
  const { writer, content } = await disk.open(location, (error) => fault(failureOf(error)));
  return { log: new DiskLog(writer, content.base, bytesAfter), ...content };
}
