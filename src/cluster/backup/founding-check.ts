/** Asks the archive before a roll call founds a cluster, or lets a shard continue (rules B5 and B6). */
import type { ArchiveCalls, Plan } from '../../archive/archive.js';
import { compareMarks, newestMark, type Timeline } from '../../archive/layout.js';
import { archiveError } from '../../archive/objects.js';
import { hasClosed, type Look, writerOf } from '../../archive/one-writer.js';
import type { CheckedBackupOptions } from '../../archive/options.js';
import type { ShardId } from '../../engine/router.js';
import type { HoldfastError } from '../../errors.js';
import type { VersionRange } from '../../log/entry-version.js';
import { differingLimit } from '../../log/founding-limits.js';
import type { FoundingRecord } from '../../log/identity.js';
import type { WorkerSettings } from '../../options/open.js';
import type { MemberId, Milliseconds, SnapshotMark } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { ArchiveWait, Failure } from '../protocol.js';
import type { RollCallArchive } from '../roll-call/roll-call.js';
import type { Network } from '../transport.js';
import type { Ownership } from './ownership.js';
import { type BackupPeers, SAME_ARCHIVE } from './peers.js';
import { Task } from './task.js';

/** How long a result of the archive is used. A roll call asks several times a second. */
const FRESH_MS = 5_000;
const NEVER = Number.NEGATIVE_INFINITY;
/** Matches no archive with a timeline, so that a plan can only report its damage. */
const NOTHING_JUDGED = { newest: undefined };

/** The entry that a log has to reach in a roll call. */
interface Floor {
  readonly task: Task;
  /** Undefined while the archive is asked, and if it has not replied. */
  mark?: SnapshotMark | undefined;
  /** When the last attempt to read it has begun, and when one has ended last. */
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
  /** Ends this process. With `isOutdated`, a process that is still opening starts again without its cluster. */
  readonly fail: (failure: Failure, isOutdated?: boolean) => void;
}

/** The decisions of a roll call that depend on the archive. Each returns false until the archive has replied. */
export class FoundingCheck implements RollCallArchive {
  readonly #deps: FoundingCheckDeps;
  readonly #planning: Task;
  #plan: (Plan & { readonly atMs: Milliseconds }) | undefined;
  #askedAtMs: Milliseconds = NEVER;
  /** For each shard in a roll call. An empty log has its own, because more is required of it. */
  readonly #floors = new Map<string, Floor>();

  constructor(deps: FoundingCheckDeps) {
    this.#deps = deps;
    this.#planning = this.#newTask();
  }

  #newTask(): Task {
    return new Task(this.#deps.clock, this.#deps.options.intervalMs, this.#deps.onChange);
  }

  /** Why the founding waits. Undefined if no roll call asks for one. */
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
        // Each request has a time limit, so a plan that has not failed is making progress.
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
    // A damaged status is an error of the restore, which need not wait for any writer.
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

  /** The entries must be executed by the same rules as at first, or they would have other effects. */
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

  /** Returns the record of a new cluster with the result of {@link mayFound}. The replay needs the same order of the keys. */
  complete(founding: FoundingRecord): FoundingRecord {
    const plan = this.#plan;
    if (plan === undefined)
      throw archiveError(`another cluster has just begun to use ${this.#deps.options.to}`);
    return { ...founding, origin: plan.origin, hashSecret: plan.timeline?.hashSecret ?? founding.hashSecret };
  }

  /**
   * Suppose that the only survivor was cut off for some minutes, or has not copied the data yet. The archive then has more
   * than any process, and a roll call would silently go back. So each process gives its cluster up, and the next founding
   * restores the archive. An archive that is away must not keep a survivor with data from continuing.
   */
  mayContinue(shard: ShardId, last: SnapshotMark): boolean {
    const { options, fail } = this.#deps;
    const isBehind = this.isBehind(shard, last);
    const text = `shard ${shard} has lost its majority, and ${options.to} has newer writes than any surviving process`;
    if (isBehind)
      fail(archiveError(`${text}. Restart all processes, so that they restore from the archive`), true);
    return isBehind === false;
  }

  /** Whether a log that ends at `last` lacks writes that the archive has demanded. Undefined until the archive has replied. */
  isBehind(shard: ShardId, last: SnapshotMark): boolean | undefined {
    const { clock } = this.#deps;
    const isEmpty = last.index === 0;
    const floor = this.#floorOf(shard, last);
    if (floor.mark !== undefined && clock.now() - floor.atMs <= FRESH_MS)
      return compareMarks(last, floor.mark) < 0;
    floor.task.start(() => this.#refresh(floor, shard, isEmpty));
    return !isEmpty && this.whyUnread(shard, last) !== undefined ? false : undefined;
  }

  /** Returns why {@link isBehind} cannot read the archive. Undefined if it has, or may still get a reply. */
  whyUnread(shard: ShardId, last: SnapshotMark): string | undefined {
    const { clock, options } = this.#deps;
    const { task, mark, askedAtMs, atMs } = this.#floorOf(shard, last);
    if (mark !== undefined) return undefined;
    // Only a recent failure counts. The one of an earlier roll call says nothing about the archive now.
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

  /** The newest uploads do not count against a log with data, because each follower lags by a moment. */
  async #readFloor(shard: ShardId, isEmpty: boolean): Promise<SnapshotMark> {
    const { archive, network } = this.#deps;
    const { clusterId, ancestors = [], origin } = network.founding ?? {};
    const start = origin?.restored && { index: 0, term: origin.restored.term };
    const { archiveId, newest, status, damage } = await archive.look();
    // A recovered cluster begins its timeline only when all shards work. Until then, that of an ancestor has its writes.
    const isOwn = [clusterId, ...ancestors].includes(newest?.owner?.clusterId ?? '');
    if (newest === undefined || !isOwn) return newestMark(start);
    const timeline = newest.number;
    if (damage !== undefined) throw archiveError(damage);
    const { due, archived } = status?.shards[shard] ?? {};
    if (!isEmpty) return newestMark(start, due);
    // If the objects are lost, only the status shows that the shard has had writes.
    const { tip } = await archive.chain(archiveId, { timeline, shard });
    // A timeline that begins with snapshots has had data, even before the first upload.
    const first = newest.start === 'snapshots' ? { index: 1, term: 0 } : undefined;
    return newestMark(start, first, due, archived, tip);
  }
}
