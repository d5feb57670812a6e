/**
 * All that a cluster does with its archive (rules B1 to B9). The methods keep no state, and their arguments and results are
 * plain data, so that another thread can execute them (`thread.ts`).
 */
import { randomBytes } from 'node:crypto';
import { HoldfastError } from '../errors.js';
import type { ArchiveOrigin, RestorePoint } from '../log/archive-origin.js';
import type { FoundingRecord } from '../log/identity.js';
import type { SnapshotMark } from '../raft/types.js';
import { ShardHistory, type Step } from './history.js';
import {
  compareMarks,
  folders,
  NO_ENTRY,
  names,
  newestMark,
  numbered,
  type OwnerStatus,
  type Place,
  type ShardMarks,
  STATUS_INTERVALS,
  type Timeline,
} from './layout.js';
import { archiveError, Objects, unlessDamaged } from './objects.js';
import type { CheckedBackupOptions } from './options.js';
import { newestState, silenceLeftMs } from './restore-plan.js';
import { prune } from './retention.js';
import type { ObjectStorage } from './storage/storage.js';

const FORMAT = 1;

/** A timeline in a certain archive. */
export interface Target {
  readonly archiveId: string;
  readonly timeline: number;
}

/** The result of {@link Archive.look}. */
export interface Look {
  readonly archiveId: string;
  /** The present timeline. Undefined if the archive is empty. */
  readonly newest: Timeline | undefined;
  /** Whether an operator has allowed the cluster to begin the next timeline. */
  readonly isGranted: boolean;
  /** Whether the owner is the cluster from which the caller was recovered, and has no leader or is silent. */
  readonly isInherited: boolean;
}

/** The result of {@link Archive.plan}: the origin of a new cluster, or the owner for which it has to wait. */
export type Plan =
  | { readonly origin: ArchiveOrigin; readonly timeline: Timeline | undefined }
  | {
      readonly owner: string;
      readonly timeline: Timeline;
      readonly statusNumber: number;
      /** Whether that status says that the owner has closed. */
      readonly isClosed: boolean;
      readonly leftMs: number;
    };

/** Where the uploads of a shard continue. */
export interface Chain {
  /** The newest entry in the timeline. */
  readonly tip: SnapshotMark;
  /** The CRC-32 of that entry. 0 if it is unknown, or need not be compared. */
  readonly tipCrc: number;
  /** Whether all objects are there that the state at `tip` needs. */
  readonly isRestorable: boolean;
  /** The size of the snapshot with which a restore would begin, and the log objects after it. */
  readonly snapshotBytes: number;
  readonly logBytes: number;
  readonly logCount: number;
  /** The wall clock in that snapshot or in the first of those objects. Undefined without any. */
  readonly sinceMs: number | undefined;
}

/** A status before its field `due` is known. */
export type NewStatus = Omit<OwnerStatus, 'shards'> & { readonly shards: readonly Omit<ShardMarks, 'due'>[] };

/** The methods of an {@link Archive}, which may run on another thread. */
export type ArchiveCalls = Omit<Archive, 'open'>;

/** An archive. Each method rejects with `IO` if a later call can succeed, and with `ARCHIVE` if an operator has to act. */
export class Archive {
  readonly #storage: ObjectStorage;
  readonly #options: Pick<CheckedBackupOptions, 'to' | 'mustExist' | 'readOnly'>;
  readonly #newId: () => string;

  /** @param newId - Returns a random text. */
  constructor(
    storage: ObjectStorage,
    options: Pick<CheckedBackupOptions, 'to' | 'mustExist' | 'readOnly'>,
    newId = () => randomBytes(16).toString('hex'),
  ) {
    this.#storage = storage;
    this.#options = options;
    this.#newId = newId;
  }

  /** Reads the id of the archive. An empty location receives one, unless the options forbid that. */
  async open(): Promise<Objects> {
    const { to } = this.#options;
    const root = this.#objects('');
    const read = () => root.findJson<{ format: number; id: string }>(names.archive);
    const found = (await read()) ?? (await this.#create(root).then(read));
    if (found === undefined) throw new HoldfastError('IO', `${to}/${names.archive} has disappeared`);
    if (found.format === FORMAT) return this.#objects(found.id);
    throw archiveError(
      `${to} has format ${found.format}, which this release cannot read; use the release that wrote it`,
    );
  }

  async #create(root: Objects): Promise<void> {
    const timelines = await this.#storage.list(folders.timelines);
    // Another process can have created both since this one has looked.
    if (timelines.length > 0 && (await root.find(names.archive)) === undefined)
      throw archiveError(
        `${root.to}/${names.archive} is missing, so the archive cannot be read. Put it back, or use another archive`,
      );
    if (timelines.length > 0) return;
    this.#checkMayBeEmpty();
    await root.putJson(names.archive, { format: FORMAT, id: this.#newId() });
  }

  #checkMayBeEmpty(): void {
    const { to, mustExist, readOnly } = this.#options;
    if (mustExist || readOnly)
      throw archiveError(`${to} contains no backups, but is expected to. Check its spelling`);
  }

  #objects(archiveId: string): Objects {
    return new Objects(this.#storage, this.#options.to, archiveId);
  }

  /** Finds out who owns the archive. `caller` is the cluster of the caller, if it has one. */
  async look(caller: Pick<FoundingRecord, 'clusterId' | 'ancestors'> | undefined): Promise<Look> {
    const objects = await this.open();
    const found = await objects.newestTimeline();
    const look = { archiveId: objects.id, newest: found?.timeline, isGranted: false, isInherited: false };
    if (found === undefined || caller === undefined) return look;
    const { number, owner } = found.timeline;
    const isGranted = (await objects.find(names.grant(number + 1, caller.clusterId))) !== undefined;
    if (isGranted || owner === undefined || !caller.ancestors?.includes(owner.clusterId))
      return { ...look, isGranted };
    // A drill can recover the copy of a directory while the original cluster works.
    const nowMs = await this.#probe();
    const status = await objects.newestStatus(number);
    return {
      ...look,
      isGranted,
      isInherited: status?.isLed === false || silenceLeftMs(found, status, nowMs) === 0,
    };
  }

  /**
   * B5: returns what a cluster that is founded now starts with. Leaves the archive as it is.
   *
   * @param expectsRestart - Whether to wait for the silence of an owner that has closed, too.
   */
  async plan(expectsRestart = false): Promise<Plan> {
    const { readOnly } = this.#options;
    const objects = await this.open();
    // The clock is read first. After a delay between the two requests, the owner would otherwise seem silent for longer.
    const nowMs = readOnly ? Number.POSITIVE_INFINITY : await this.#probe();
    const newest = await objects.newestTimeline();
    const present = newest?.timeline.number ?? 0;
    const lost = await objects.lostTimeline(present);
    if (lost !== undefined) throw objects.lostTimelineError(lost, present);
    if (newest === undefined) {
      this.#checkMayBeEmpty();
      return {
        origin: { archiveId: objects.id, claim: { timeline: 1, afterStatus: 0 } },
        timeline: undefined,
      };
    }
    const { timeline } = newest;
    const status = await objects.newestStatus(timeline.number);
    const statusNumber = status?.number ?? 0;
    const isClosed = status?.isClosed === true;
    const leftMs = silenceLeftMs(
      newest,
      status && { ...status, isClosed: isClosed && !expectsRestart },
      nowMs,
    );
    if (leftMs > 0)
      return { owner: status?.name ?? timeline.owner?.name ?? '', timeline, statusNumber, isClosed, leftMs };
    const restored = await newestState(objects, timeline, status);
    const claim = { timeline: timeline.number + 1, afterStatus: statusNumber };
    return { origin: { archiveId: objects.id, restored, ...(!readOnly && { claim }) }, timeline };
  }

  /** B1: checks that the storage refuses to overwrite an object, and returns the time of its clock. */
  async #probe(): Promise<number> {
    const { to } = this.#options;
    const name = `${folders.probes}${this.#newId()}`;
    await this.#storage.put(name, Buffer.from('first'));
    const overwrites = await this.#storage.put(name, Buffer.from('second'));
    const probe = (await this.#storage.list(folders.probes)).find((object) => object.name === name);
    await this.#storage.delete([name]);
    if (overwrites)
      throw archiveError(
        `${to} ignores If-None-Match, so two clusters could overwrite each other's backups. Use another server`,
      );
    if (probe === undefined)
      throw new HoldfastError('IO', `${to} does not list an object that it has just stored`);
    return probe.storedAtMs;
  }

  /**
   * B4: begins a timeline, unless another cluster is faster. One that begins with snapshots skips the numbers of lost timelines,
   * because their objects would mix with its own.
   *
   * @param afterStatus - If the previous owner has stored a later status than this one, it lives and keeps the archive.
   */
  async begin(archiveId: string, timeline: Timeline, afterStatus?: number): Promise<void> {
    const objects = this.#objects(archiveId);
    const isVoid = async () => {
      const status = afterStatus === undefined ? undefined : await objects.newestStatus(timeline.number - 1);
      return status !== undefined && status.number > (afterStatus ?? 0) && !endsAt(status, timeline.start);
    };
    // The caller repeats a void claim at each interval, because the owner may still close without a further write. It must
    // not write a probe each time. The probe takes some requests, during which the owner can return, so the check follows it, too.
    if (await isVoid()) return;
    await this.#probe();
    // An archive that was emptied since the caller has looked must not get a timeline with its previous id.
    if ((await this.open()).id !== archiveId) return;
    const number =
      timeline.start === 'snapshots' ? await unusedFrom(objects, timeline.number) : timeline.number;
    if (number !== undefined && !(await isVoid()))
      await objects.putJson(names.timeline(number), { ...timeline, number });
  }

  /** Returns where the uploads of a shard continue. */
  async chain(archiveId: string, { timeline, shard }: Place): Promise<Chain> {
    const history = new ShardHistory(this.#objects(archiveId), shard);
    const tip = await history.tip(timeline);
    const steps = tip && (await history.stepsTo(tip));
    const logs = steps?.filter((step) => step.kind === 'log') ?? [];
    const snapshot = steps?.find((step) => step.kind === 'snapshot');
    const last = steps?.at(-1);
    return {
      tip: tip?.end ?? NO_ENTRY,
      tipCrc: last !== undefined && 'endCrc' in last ? last.endCrc : 0,
      isRestorable: steps !== undefined,
      snapshotBytes: snapshot?.sizeBytes ?? 0,
      logBytes: logs.reduce((sum, { bytes }) => sum + bytes, 0),
      logCount: logs.length,
      sinceMs: (snapshot ?? logs[0])?.wallMs,
    };
  }

  /** Returns the steps that lead to the state of a shard at `point`. */
  async stepsTo(archiveId: string, shard: number, point: RestorePoint): Promise<Step[]> {
    const objects = await this.open();
    if (objects.id !== archiveId)
      throw archiveError(`${objects.to} is not the archive that this cluster was started from`);
    const steps = await new ShardHistory(objects, shard).stepsTo(point);
    if (steps !== undefined) return steps;
    throw archiveError(
      `shard ${shard} in timeline ${point.timeline} of ${objects.to} lacks a file before entry ${point.index}`,
    );
  }

  /** Returns the content of a log object or of a part. */
  get(archiveId: string, name: string): Promise<Uint8Array> {
    return this.#objects(archiveId).get(name);
  }

  /** Stores a log object, a part or a snapshot. */
  async put(archiveId: string, name: string, content: Uint8Array): Promise<void> {
    if (await this.#objects(archiveId).put(name, content)) return;
    const reason = 'Two stores with copies of one directory use this archive. Stop one of them';
    throw archiveError(`${this.#options.to}/${name} already exists with different content. ${reason}`);
  }

  /** Returns the newest status of a timeline. */
  status({ archiveId, timeline }: Target): Promise<OwnerStatus | undefined> {
    return this.#objects(archiveId).newestStatus(timeline);
  }

  /** B4: stores the next status, and deletes the earlier ones, also a damaged one. Resolves to false if another peer has stored one just now. */
  async putStatus({ archiveId, timeline }: Target, status: NewStatus): Promise<boolean> {
    const objects = this.#objects(archiveId);
    const previous = await objects.newestStatus(timeline).catch(unlessDamaged);
    const stored = previous ?? numbered(await this.#storage.list(folders.status(timeline))).at(-1);
    const number = (stored?.number ?? 0) + 1;
    if (!(await objects.putJson(names.status(timeline, number), following(previous, status)))) return false;
    const earlier = numbered(await this.#storage.list(folders.status(timeline))).filter(
      (one) => one.number < number,
    );
    await this.#storage.delete(earlier.map(({ name }) => name));
    return true;
  }

  /** B9: deletes the objects that are no longer needed. */
  prune({ archiveId, timeline }: Target, retentionMs: number): Promise<void> {
    return prune(this.#objects(archiveId), timeline, retentionMs);
  }
}

/** Returns the first number from `next` on that comes after all histories, or undefined if another process has begun a timeline. */
async function unusedFrom(objects: Objects, next: number): Promise<number | undefined> {
  const lost = await objects.lostTimeline(next - 1);
  if (lost !== undefined) return lost + 1;
  // The other process may have skipped numbers itself, so the put of `next` would succeed.
  return ((await objects.newestTimeline())?.timeline.number ?? 0) < next ? next : undefined;
}

/** Whether a cluster has closed, and `start` has all of its entries. Each of its peers stores such a status, some of them late. */
function endsAt({ isClosed, shards }: OwnerStatus, start: Timeline['start']): boolean {
  if (!isClosed || typeof start === 'string') return false;
  return shards.every(
    ({ archived }, shard) => compareMarks(archived, start.points[shard]?.end ?? NO_ENTRY) <= 0,
  );
}

/**
 * Completes the status that follows `previous`. The marks never fall, because a peer that is cut off can store a status too.
 *
 * What was committed at the previous status is due now, if the uploads have had the usual time for it. That is not so if a
 * new leader stores its status early, or if the archive was away meanwhile.
 */
function following(previous: OwnerStatus | undefined, status: NewStatus): OwnerStatus {
  const periods = (status.atMs - (previous?.atMs ?? 0)) / (STATUS_INTERVALS * status.intervalMs);
  const isRegular = periods > 0.9 && periods < 1.5;
  const shards = status.shards.map(({ applied, archived }, shard) => {
    const before = previous?.shards[shard];
    return {
      applied: newestMark(applied, before?.applied),
      archived: newestMark(archived, before?.archived),
      due: newestMark(before?.due, isRegular ? before?.applied : before?.archived),
    };
  });
  return { ...status, shards };
}
