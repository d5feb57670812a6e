/**
 * Checks the archive before a roll call (a unanimous election among all discovered processes) bootstraps a cluster, or
 * resumes a shard that has lost its majority (rules B5 and B6).
 */

import type { HoldfastError } from '../../base/errors.ts';
import { differingLimit } from '../../disk/bootstrap-limits.ts';
import { type VersionRange, versionError } from '../../disk/entry-version.ts';
import type { BootstrapRecord } from '../../disk/identity.ts';
import type { LogHistory } from '../../disk/log-history.ts';
import type { CheckedBackupOptions } from '../../options/backup.ts';
import type { WorkerSettings } from '../../options/open.ts';
import type { EntryId, MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { ArchiveCalls, Plan } from '../archive/archive.ts';
import { compareEntryIds, newestEntryId, type ShardProgress, type Timeline } from '../archive/layout.ts';
import { archiveError } from '../archive/objects.ts';
import { type ArchiveState, hasClosed, hasRequired, writerOf } from '../archive/one-writer.ts';
import type { Clock } from '../clock.ts';
import type { ArchiveWait, Failure } from '../protocol.ts';
import type { RollCallArchive } from '../roll-call/roll-call.ts';
import type { Network } from '../transport.ts';
import type { Ownership } from './ownership.ts';
import { whyMissing } from './ownership-messages.ts';
import { type BackupPeers, SAME_ARCHIVE } from './peers.ts';
import { needsOperator, Task, type TaskDeps } from './task.ts';

/** How long a reply from the archive is cached. A pending bootstrap or election asks several times a second. */
const FRESH_MS = 5_000;
const NEVER = Number.NEGATIVE_INFINITY;
/**
 * Tells `Archive.plan` to expect an empty archive. On a non-empty one, `plan` then still throws if the metadata is
 * damaged, but never returns a restore plan.
 */
const NOTHING_JUDGED = { newest: undefined };

/** The cached minimum entry that a shard's log must reach for the shard to resume from it after losing its majority. */
interface Floor {
  readonly task: Task;
  /** The entry that the shard's log must reach. Undefined while the archive is being read, and after a failed read. */
  entryId?: EntryId | undefined;
  /** What the manifest of this cluster, or of an ancestor, says about the shard. */
  progress?: ShardProgress | undefined;
  /** When the latest read started (`askedAtMs`), and when a read last finished or failed (`atMs`). */
  askedAtMs: Milliseconds;
  atMs: Milliseconds;
}

/** Dependencies of a {@link BootstrapCheck}. */
export interface BootstrapCheckDeps extends TaskDeps {
  readonly archive: ArchiveCalls;
  readonly options: CheckedBackupOptions;
  readonly settings: Pick<WorkerSettings, 'shards' | 'limits'>;
  readonly versions: VersionRange;
  readonly clock: Pick<Clock, 'now'>;
  readonly network: Pick<Network, 'bootstrap'>;
  readonly peers: BackupPeers;
  readonly ownership: Pick<
    Ownership,
    'archiveId' | 'failure' | 'state' | 'verdict' | 'watch' | 'invalidate' | 'isExpected'
  >;
  /** Faults the store. With `isOutdated`, a process that is still opening discards its cluster and starts again. */
  readonly fail: (failure: Failure, isOutdated?: boolean) => void;
}

/**
 * Decides from the archive whether a cluster may bootstrap, or resume after losing its majority. Each check returns
 * false until the archive has replied.
 */
export class BootstrapCheck implements RollCallArchive {
  readonly #deps: BootstrapCheckDeps;
  readonly #planning: Task;
  #plan: (Plan & { readonly atMs: Milliseconds }) | undefined;
  #askedAtMs: Milliseconds = NEVER;
  /**
   * Caches the entry that each shard's log must reach to be up to date with the archive. Keyed by shard and by whether
   * the log is empty, because an empty log counts as behind if the archive has any write.
   */
  readonly #floors = new Map<string, Floor>();

  constructor(deps: BootstrapCheckDeps) {
    this.#deps = deps;
    this.#planning = this.#newTask();
  }

  #newTask(): Task {
    return new Task(this.#deps.clock, this.#deps);
  }

  /** Why the bootstrap is waiting. Undefined unless {@link mayBootstrap} was called recently. */
  get wait(): ArchiveWait | undefined {
    const { options, clock, network, ownership } = this.#deps;
    if (network.bootstrap !== undefined || clock.now() - this.#askedAtMs > FRESH_MS) return undefined;
    const failure = this.#planning.failure ?? ownership.failure;
    if (failure !== undefined)
      return {
        reason: `a new cluster must read its archive first, but ${failure.message}`,
        endsByItself: false,
      };
    const { state, verdict, watch } = ownership;
    if (state === undefined || verdict?.kind !== 'wait' || options.readOnly)
      return {
        reason: `the new cluster starts when all its peers have read the archive ${options.archive}`,
        // Every request has a timeout, so a running `plan` call that has not failed is making progress.
        endsByItself: this.#planning.isRunning,
      };
    const text = `${options.archive} belongs to the cluster of peer ${writerOf(state)?.name}`;
    if (watch.isWriterAlive)
      return {
        reason: `${text}, which is still running. Stop that cluster, use another archive, or set backup.readOnly`,
        endsByItself: false,
      };
    const status = hasClosed(state.manifest)
      ? 'has just closed, and may start again'
      : 'may still be running';
    return {
      reason: `${text}, which ${status}. The restore begins in ${Math.ceil(verdict.leftMs / 1000)} s unless that cluster uploads again`,
      endsByItself: true,
    };
  }

  agrees(initialMembers: readonly MemberId[]): boolean {
    const { peers, ownership, options, fail } = this.#deps;
    if (needsOperator(ownership.failure)) fail(ownership.failure);
    const agreement =
      ownership.archiveId !== undefined && peers.agreement(initialMembers, ownership.archiveId);
    if (typeof agreement === 'string')
      fail(
        archiveError(
          `cannot create a cluster with ${options.archive}, because ${agreement}. ${SAME_ARCHIVE}`,
        ),
      );
    return agreement === true;
  }

  mayBootstrap(initialMembers: readonly MemberId[]): boolean {
    const { clock, ownership, options, fail } = this.#deps;
    this.#askedAtMs = clock.now();
    if (!this.agrees(initialMembers)) return false;
    if (needsOperator(this.#planning.failure)) fail(this.#planning.failure);
    const { state, verdict } = ownership;
    const difference = state?.newest && this.#settingsError(state.newest);
    if (difference !== undefined) fail(difference);
    // If the manifest is damaged, don't wait for the lease to expire. Go on to plan the restore, which fails with an
    // error that describes the damage.
    const mayRestore = options.readOnly || verdict?.kind === 'restore' || state?.damage !== undefined;
    if (state === undefined || difference !== undefined || !mayRestore) return false;
    const plan = this.#plan;
    if (plan !== undefined && clock.now() - plan.atMs < FRESH_MS)
      return plan.origin.archiveId === state.archiveId;
    this.#planning.start(() => this.#readPlan(verdict?.kind === 'restore' ? state : NOTHING_JUDGED));
    return false;
  }

  async #readPlan(judged: Pick<ArchiveState, 'newest' | 'manifest'>): Promise<void> {
    const { archive, options, ownership, clock } = this.#deps;
    const plan = await archive.plan(options.readOnly ? undefined : judged);
    const difference = plan?.timeline && this.#settingsError(plan.timeline);
    if (difference !== undefined) throw difference;
    this.#plan = plan && { ...plan, atMs: clock.now() };
    if (plan === undefined) ownership.invalidate();
  }

  /** Returns an error if the backup was written with incompatible settings, which would change what replay does. */
  #settingsError({ shards, limits, version }: Timeline): HoldfastError | undefined {
    const { settings, versions, options } = this.#deps;
    if (version > versions.newest) return versionError(version, versions, options.archive);
    const limit = differingLimit(limits, { ...settings.limits });
    const differences = [
      shards !== settings.shards && `shards: ${shards}, not ${settings.shards}`,
      limit && `limits.${limit.name}: ${limit.left}, not ${limit.right}`,
    ];
    const difference = differences.find(Boolean);
    if (!difference) return undefined;
    const remedy =
      'Use the same settings, or run `holdfast backups export` and load the file into a store with another archive';
    return archiveError(`${options.archive} was written with ${difference}. ${remedy}`);
  }

  /**
   * Adds the plan that {@link mayBootstrap} has read to the record of a new cluster. The cluster inherits the archived
   * `hashSecret`, because replay depends on the same key order. It also inherits the cluster version, so that a restore
   * into a new release leaves the rollback window open (rule V4).
   */
  complete(bootstrap: BootstrapRecord): BootstrapRecord {
    const plan = this.#plan;
    if (plan === undefined)
      throw archiveError(`another cluster has just started using ${this.#deps.options.archive}`);
    return {
      ...bootstrap,
      origin: plan.origin,
      hashSecret: plan.timeline?.hashSecret ?? bootstrap.hashSecret,
      version: Math.max(plan.timeline?.version ?? bootstrap.version, this.#deps.versions.oldest),
    };
  }

  /**
   * Whether a shard that has lost its majority may resume from a log that ends at `last`.
   *
   * Suppose that the only remaining member was partitioned for some minutes, or has not copied the data yet. The
   * archive is then ahead of every process, and resuming would silently roll back writes. So every process abandons the
   * cluster, and the next bootstrap restores from the archive. If the archive is unreachable, any non-empty log is
   * accepted.
   */
  mayContinue(shard: ShardId, last: EntryId): boolean {
    const { options, fail } = this.#deps;
    const isBehind = this.isBehind(shard, last);
    const text = `shard ${shard} has lost its majority, and ${options.archive} has newer writes than any surviving process`;
    if (isBehind)
      fail(archiveError(`${text}. Restart all processes, so that they restore from the archive`), true);
    return isBehind === false;
  }

  /**
   * Whether a log that ends at `last` is missing writes that the archive requires. Undefined until the archive has
   * replied. If the archive cannot be read, a non-empty log counts as not behind.
   *
   * @param applied - The shard's applied entries in this process. The log at `last` can belong to another member, but
   *   shares them. If they have passed the required entry without including it, the cluster runs on old copies of its
   *   directories, however high `last` is (rule P6).
   */
  isBehind(shard: ShardId, last: EntryId, applied?: LogHistory): boolean | undefined {
    const { clock } = this.#deps;
    const isEmpty = last.index === 0;
    const floor = this.#floorOf(shard, last);
    if (floor.entryId !== undefined && clock.now() - floor.atMs <= FRESH_MS)
      return compareEntryIds(last, floor.entryId) < 0 || hasBypassed(applied, floor.progress);
    floor.task.start(() => this.#refresh(floor, shard, isEmpty));
    return !isEmpty && this.whyUnread(shard, last) !== undefined ? false : undefined;
  }

  /**
   * Returns why {@link isBehind} cannot read the archive: a recent failure, or no reply within {@link FRESH_MS}.
   * Otherwise undefined.
   */
  whyUnread(shard: ShardId, last: EntryId): string | undefined {
    const { clock, options } = this.#deps;
    const { task, entryId, askedAtMs, atMs } = this.#floorOf(shard, last);
    if (entryId !== undefined) return undefined;
    // Only a recent failure counts. A failure during an earlier election says nothing about the archive now.
    if (clock.now() - atMs <= FRESH_MS) return task.failure?.message;
    return task.isRunning && clock.now() - askedAtMs > FRESH_MS
      ? `${options.archive} does not reply`
      : undefined;
  }

  #floorOf(shard: ShardId, last: EntryId): Floor {
    const key = `${shard}/${last.index === 0}`;
    return this.#floors.getOrInsertComputed(key, () => ({
      task: this.#newTask(),
      askedAtMs: NEVER,
      atMs: NEVER,
    }));
  }

  async #refresh(floor: Floor, shard: ShardId, isEmpty: boolean): Promise<void> {
    const { clock } = this.#deps;
    floor.askedAtMs = clock.now();
    floor.entryId = undefined;
    floor.progress = undefined;
    try {
      Object.assign(floor, await this.#readFloor(shard, isEmpty));
    } finally {
      floor.atMs = clock.now();
    }
  }

  /**
   * Reads from the archive the oldest entry at which a shard's log may end if the shard is to restart from it after
   * quorum loss. Followers always lag slightly, so a non-empty log need not reach the newest upload, only `due`:
   * normally what was committed one manifest before the newest.
   */
  async #readFloor(shard: ShardId, isEmpty: boolean): Promise<Pick<Floor, 'entryId' | 'progress'>> {
    const { archive, network, options, ownership } = this.#deps;
    const { clusterId, ancestors = [], origin } = network.bootstrap ?? {};
    const start = origin?.restored && { index: 0, term: origin.restored.term };
    const { isExpected } = ownership;
    const state = await archive.readState(isExpected ? clusterId : undefined, false, isExpected);
    const { archiveId, newest, manifest, damage, isGranted } = state;
    // B1: an unmounted volume hides the archive, which may be far ahead of this log.
    if (isExpected && newest === undefined && !isGranted)
      throw archiveError(whyMissing(options, state, clusterId ?? ''));
    // `holdfast recover` gives the cluster a new id, but it only starts backing up under that id once all shards work.
    // Until then, its backups carry one of its former ids (`ancestors`), so accept those too.
    const isOwn = [clusterId, ...ancestors].includes(newest?.owner?.clusterId ?? '');
    if (newest === undefined || !isOwn) return { entryId: newestEntryId(start) };
    const timeline = newest.number;
    if (damage !== undefined) throw archiveError(damage);
    const progress = manifest?.shards[shard];
    const { due, archived } = progress ?? {};
    if (!isEmpty) return { entryId: newestEntryId(start, due), progress };
    // An empty log is behind if the archive shows any write. If objects were lost, only the manifest still shows one.
    const { tip } = await archive.chain(archiveId, { timeline, shard });
    // `start: 'snapshots'` means that the cluster already had data when it began backing up here. An empty log is then
    // behind even if nothing was uploaded yet, so require at least entry 1.
    const first = newest.start === 'snapshots' ? { index: 1, term: 0 } : undefined;
    return { entryId: newestEntryId(start, first, due, archived, tip) };
  }
}

function hasBypassed(applied: LogHistory | undefined, progress: ShardProgress | undefined): boolean {
  if (applied === undefined || progress === undefined) return false;
  return compareEntryIds(applied.last, progress.due) >= 0 && !hasRequired(applied, progress, false);
}
