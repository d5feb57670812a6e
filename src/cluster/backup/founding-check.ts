/** Checks the archive before a roll call bootstraps a cluster or lets a shard continue (rules B5 and B6). */

import type { HoldfastError } from '../../base/errors.js';
import type { VersionRange } from '../../disk/entry-version.js';
import { differingLimit } from '../../disk/founding-limits.js';
import type { FoundingRecord } from '../../disk/identity.js';
import type { ShardId } from '../../engine/router.js';
import type { CheckedBackupOptions } from '../../options/backup.js';
import type { WorkerSettings } from '../../options/open.js';
import type { MemberId, Milliseconds, SnapshotMark } from '../../raft/types.js';
import type { ArchiveCalls, Plan } from '../archive/archive.js';
import { compareMarks, newestMark, type Timeline } from '../archive/layout.js';
import { archiveError } from '../archive/objects.js';
import { hasClosed, type Look, writerOf } from '../archive/one-writer.js';
import type { Clock } from '../clock.js';
import type { ArchiveWait, Failure } from '../protocol.js';
import type { RollCallArchive } from '../roll-call/roll-call.js';
import type { Network } from '../transport.js';
import type { Ownership } from './ownership.js';
import { type BackupPeers, SAME_ARCHIVE } from './peers.js';
import { Task } from './task.js';

/** How long a reply from the archive is cached. A roll call asks several times a second. */
const FRESH_MS = 5_000;
const NEVER = Number.NEGATIVE_INFINITY;
/** Matches no archive that has a timeline, so `plan` can throw for damage but cannot allow a restore of it. */
const NOTHING_JUDGED = { newest: undefined };

/** The cached minimum entry that a shard's log must reach for a roll call to continue from that log. */
interface Floor {
  readonly task: Task;
  /** Undefined while a read is in flight, and after a failed read. */
  mark?: SnapshotMark | undefined;
  /** When the latest read started (`askedAtMs`), and when a read last finished or failed (`atMs`). */
  askedAtMs: Milliseconds;
  atMs: Milliseconds;
}

/** Dependencies of a {@link FoundingCheck}. */
export interface FoundingCheckDeps {
  readonly archive: ArchiveCalls;
  readonly options: CheckedBackupOptions;
  readonly settings: Pick<WorkerSettings, 'shards' | 'limits'>;
  readonly versions: VersionRange;
  readonly clock: Pick<Clock, 'now'>;
  readonly network: Pick<Network, 'founding'>;
  readonly peers: BackupPeers;
  readonly ownership: Pick<Ownership, 'archiveId' | 'failure' | 'look' | 'verdict' | 'watch' | 'invalidate'>;
  readonly onChange: () => void;
  /** Faults the store. With `isOutdated`, a process that is still opening discards its cluster and starts again. */
  readonly fail: (failure: Failure, isOutdated?: boolean) => void;
}

/** The roll call's decisions that depend on the archive. Each returns false until the archive has replied. */
export class FoundingCheck implements RollCallArchive {
  readonly #deps: FoundingCheckDeps;
  readonly #planning: Task;
  #plan: (Plan & { readonly atMs: Milliseconds }) | undefined;
  #askedAtMs: Milliseconds = NEVER;
  /** Keyed by shard and by whether its log is empty, because an empty log is held to a stricter floor. */
  readonly #floors = new Map<string, Floor>();

  constructor(deps: FoundingCheckDeps) {
    this.#deps = deps;
    this.#planning = this.#newTask();
  }

  #newTask(): Task {
    return new Task(this.#deps.clock, this.#deps.options.intervalMs, this.#deps.onChange);
  }

  /** Why the bootstrap is waiting. Undefined unless a roll call has recently asked to bootstrap. */
  get wait(): ArchiveWait | undefined {
    const { options, clock, network, ownership } = this.#deps;
    if (network.founding !== undefined || clock.now() - this.#askedAtMs > FRESH_MS) return undefined;
    const failure = this.#planning.failure ?? ownership.failure;
    if (failure !== undefined)
      return {
        reason: `a new cluster must read its archive first, but ${failure.message}`,
        endsByItself: false,
      };
    const { look, verdict, watch } = ownership;
    if (look === undefined || verdict?.kind !== 'wait' || options.readOnly)
      return {
        reason: `the new cluster starts when all its peers have read the archive ${options.to}`,
        // Every request has a timeout, so a running `plan` call that has not failed is making progress.
        endsByItself: this.#planning.isRunning,
      };
    const text = `${options.to} belongs to the cluster of peer ${writerOf(look)?.name}`;
    if (watch.isWriterAlive)
      return {
        reason: `${text}, which still runs. Stop that cluster, use another archive, or set backup.readOnly`,
        endsByItself: false,
      };
    const state = hasClosed(look.status) ? 'has just closed, and may start again' : 'may still run';
    return {
      reason: `${text}, which ${state}. The restore begins in ${Math.ceil(verdict.leftMs / 1000)} s unless that cluster uploads again`,
      endsByItself: true,
    };
  }

  agrees(founders: readonly MemberId[]): boolean {
    const { peers, ownership, options, fail } = this.#deps;
    if (ownership.failure?.code === 'ARCHIVE') fail(ownership.failure);
    const agreement = ownership.archiveId !== undefined && peers.agreement(founders, ownership.archiveId);
    if (typeof agreement === 'string')
      fail(archiveError(`cannot create a cluster with ${options.to}, because ${agreement}. ${SAME_ARCHIVE}`));
    return agreement === true;
  }

  mayFound(founders: readonly MemberId[]): boolean {
    const { clock, ownership, options, fail } = this.#deps;
    this.#askedAtMs = clock.now();
    if (!this.agrees(founders)) return false;
    if (this.#planning.failure?.code === 'ARCHIVE') fail(this.#planning.failure);
    const { look, verdict } = ownership;
    const difference = look?.newest && this.#settingsError(look.newest);
    if (difference !== undefined) fail(difference);
    // With a damaged status, go ahead without waiting for the writer: `plan` then fails with the damage.
    const mayRestore = options.readOnly || verdict?.kind === 'restore' || look?.damage !== undefined;
    if (look === undefined || difference !== undefined || !mayRestore) return false;
    const plan = this.#plan;
    if (plan !== undefined && clock.now() - plan.atMs < FRESH_MS)
      return plan.origin.archiveId === look.archiveId;
    this.#planning.start(() => this.#readPlan(verdict?.kind === 'restore' ? look : NOTHING_JUDGED));
    return false;
  }

  async #readPlan(judged: Pick<Look, 'newest' | 'status'>): Promise<void> {
    const { archive, options, ownership, clock } = this.#deps;
    const plan = await archive.plan(options.readOnly ? undefined : judged);
    const difference = plan?.timeline && this.#settingsError(plan.timeline);
    if (difference !== undefined) throw difference;
    this.#plan = plan && { ...plan, atMs: clock.now() };
    if (plan === undefined) ownership.invalidate();
  }

  /** Returns an error if the timeline was written with incompatible settings, which would change what replay does. */
  #settingsError({ shards, limits, version }: Timeline): HoldfastError | undefined {
    const { settings, versions, options } = this.#deps;
    const limit = differingLimit(limits, { ...settings.limits });
    const differences = [
      shards !== settings.shards && `shards: ${shards}, not ${settings.shards}`,
      limit && `limits.${limit.name}: ${limit.left}, not ${limit.right}`,
      version > versions.newest && `cluster version ${version}, which this release does not support`,
    ];
    const difference = differences.find(Boolean);
    if (!difference) return undefined;
    const remedy =
      'Use the same settings, or run `holdfast backups export` and load the file into a store with another archive';
    return archiveError(`${options.to} was written with ${difference}. ${remedy}`);
  }

  /**
   * Adds the plan that {@link mayFound} has read to the record of a new cluster. The cluster inherits the archived
   * `hashSecret`, because replay depends on the same key order.
   */
  complete(founding: FoundingRecord): FoundingRecord {
    const plan = this.#plan;
    if (plan === undefined)
      throw archiveError(`another cluster has just begun to use ${this.#deps.options.to}`);
    return { ...founding, origin: plan.origin, hashSecret: plan.timeline?.hashSecret ?? founding.hashSecret };
  }

  /**
   * Whether a roll call may continue a shard from a log that ends at `last`.
   *
   * Suppose that the only survivor was partitioned for some minutes, or has not copied the data yet. The archive is
   * then ahead of every process, and continuing would silently roll back writes. So every process abandons the cluster,
   * and the next bootstrap restores from the archive. An unreachable archive does not block a survivor that has data.
   */
  mayContinue(shard: ShardId, last: SnapshotMark): boolean {
    const { options, fail } = this.#deps;
    const isBehind = this.isBehind(shard, last);
    const text = `shard ${shard} has lost its majority, and ${options.to} has newer writes than any surviving process`;
    if (isBehind)
      fail(archiveError(`${text}. Restart all processes, so that they restore from the archive`), true);
    return isBehind === false;
  }

  /**
   * Whether a log that ends at `last` is missing writes that the archive requires. Undefined until the archive has
   * replied. If the archive cannot be read, a non-empty log counts as not behind.
   */
  isBehind(shard: ShardId, last: SnapshotMark): boolean | undefined {
    const { clock } = this.#deps;
    const isEmpty = last.index === 0;
    const floor = this.#floorOf(shard, last);
    if (floor.mark !== undefined && clock.now() - floor.atMs <= FRESH_MS)
      return compareMarks(last, floor.mark) < 0;
    floor.task.start(() => this.#refresh(floor, shard, isEmpty));
    return !isEmpty && this.whyUnread(shard, last) !== undefined ? false : undefined;
  }

  /**
   * Returns why {@link isBehind} cannot read the archive: a recent failure, or no reply within {@link FRESH_MS}.
   * Otherwise undefined.
   */
  whyUnread(shard: ShardId, last: SnapshotMark): string | undefined {
    const { clock, options } = this.#deps;
    const { task, mark, askedAtMs, atMs } = this.#floorOf(shard, last);
    if (mark !== undefined) return undefined;
    // Only a recent failure counts. A failure during an earlier roll call says nothing about the archive now.
    if (clock.now() - atMs <= FRESH_MS) return task.failure?.message;
    return task.isRunning && clock.now() - askedAtMs > FRESH_MS ? `${options.to} does not reply` : undefined;
  }

  #floorOf(shard: ShardId, last: SnapshotMark): Floor {
    const key = `${shard}/${last.index === 0}`;
    const floor = this.#floors.get(key) ?? { task: this.#newTask(), askedAtMs: NEVER, atMs: NEVER };
    this.#floors.set(key, floor);
    return floor;
  }

  async #refresh(floor: Floor, shard: ShardId, isEmpty: boolean): Promise<void> {
    const { clock } = this.#deps;
    floor.askedAtMs = clock.now();
    floor.mark = undefined;
    try {
      floor.mark = await this.#readFloor(shard, isEmpty);
    } finally {
      floor.atMs = clock.now();
    }
  }

  /**
   * Reads the entry that the shard's log must reach. A non-empty log only has to reach `due`, not the newest upload,
   * because every follower lags slightly.
   */
  async #readFloor(shard: ShardId, isEmpty: boolean): Promise<SnapshotMark> {
    const { archive, network } = this.#deps;
    const { clusterId, ancestors = [], origin } = network.founding ?? {};
    const start = origin?.restored && { index: 0, term: origin.restored.term };
    const { archiveId, newest, status, damage } = await archive.look();
    // A recovered cluster starts its own timeline only once all shards work. Until then, its writes are in an
    // ancestor's timeline.
    const isOwn = [clusterId, ...ancestors].includes(newest?.owner?.clusterId ?? '');
    if (newest === undefined || !isOwn) return newestMark(start);
    const timeline = newest.number;
    if (damage !== undefined) throw archiveError(damage);
    const { due, archived } = status?.shards[shard] ?? {};
    if (!isEmpty) return newestMark(start, due);
    // An empty log is behind if the archive shows any write. If objects were lost, only the status still shows one.
    const { tip } = await archive.chain(archiveId, { timeline, shard });
    // A timeline that starts with snapshots implies existing data, even before its first upload.
    const first = newest.start === 'snapshots' ? { index: 1, term: 0 } : undefined;
    return newestMark(start, first, due, archived, tip);
  }
}
