/**
 * The operations that a cluster performs on its archive (rules B1 to B9). The methods are stateless, and their
 * arguments and results are plain data, so that they can run on another thread (`thread.ts`).
 */
import { randomBytes } from 'node:crypto';
import { HoldfastError } from '../../base/errors.js';
import { codeOf, messageOf } from '../../base/kinds.js';
import type { ArchiveOrigin, RestorePoint } from '../../disk/archive-origin.js';
import type { CheckedBackupOptions } from '../../options/backup.js';
import type { SnapshotMark } from '../../raft/types.js';
import { ShardHistory, type Step } from './history.js';
import {
  folders,
  type LogObject,
  logsIn,
  NO_ENTRY,
  names,
  newestMark,
  numbered,
  type OwnerStatus,
  type Place,
  partsOf,
  type ShardMarks,
  STATUS_INTERVALS,
  type Timeline,
} from './layout.js';
import { archiveError, Objects, PUT_BACK_OR_REWIND, unlessDamaged } from './objects.js';
import { grantIdOf, type Look } from './one-writer.js';
import { newestState } from './restore-plan.js';
import { prune, storageTime } from './retention.js';
import { ARCHIVE_IDENTITY } from './shapes.js';
import type { ObjectStorage } from './storage/storage.js';

const FORMAT = 1;
const PUT_ID_BACK =
  'This object never changes, so put it back from any copy of the archive, or from an older version in the bucket. Otherwise give all peers an empty location as backup.to: a store that still has its data uploads it there';

/** Identifies a timeline in a specific archive. */
export interface Target {
  readonly archiveId: string;
  readonly timeline: number;
}

/** The result of {@link Archive.plan}: what a new cluster starts with. */
export interface Plan {
  readonly origin: ArchiveOrigin;
  /** The timeline that is restored. Undefined if the archive is empty. */
  readonly timeline: Timeline | undefined;
}

/** The statuses that a new status may follow: any stored by one of `runs`, or the one numbered `number`. */
export interface Predecessors {
  readonly runs: readonly string[];
  readonly number?: number | undefined;
}

/** Which objects {@link Archive.chain} downloads to verify their checksums. */
export interface Sample {
  /** Selects the first object. */
  readonly seed: number;
  readonly objects: number;
  readonly bytes: number;
}

/** A summary of a shard's chain of objects, which tells an uploader where to continue. */
export interface Chain {
  /** The newest entry in the timeline. */
  readonly tip: SnapshotMark;
  /** The CRC-32 of that entry. 0 if it is unknown, or need not be compared. */
  readonly tipCrc: number;
  /** Whether all objects that are needed to restore `tip` exist. */
  readonly isRestorable: boolean;
  /** The size of the snapshot that a restore would start from, and the uncompressed size of the log after it. */
  readonly snapshotBytes: number;
  readonly logBytes: number;
  readonly logCount: number;
  /** How many timeline starts that restore would cross. */
  readonly startCount: number;
  /** The wall-clock time of that snapshot, or else of the first log object. Undefined if there is neither. */
  readonly sinceMs: number | undefined;
  /** The wall-clock time of the last write. Only known for a chain that was read from the archive. */
  readonly untilMs?: number | undefined;
}

/** A status as submitted by the writer. {@link Archive.putStatus} derives `due` from the previous status. */
export type NewStatus = Omit<OwnerStatus, 'shards'> & { readonly shards: readonly Omit<ShardMarks, 'due'>[] };

/** `overtaken`: another process stored a status concurrently. `foreign`: an unknown run stored the newest status. */
export type StatusResult = 'stored' | 'overtaken' | 'foreign';

/** The methods of an {@link Archive}, which may run on another thread. */
export type ArchiveCalls = Omit<Archive, 'open'>;

/** An archive. Methods reject with `IO` if a retry can succeed, and with `ARCHIVE` if an operator has to act. */
export class Archive {
  readonly #storage: ObjectStorage;
  readonly #options: Pick<CheckedBackupOptions, 'to' | 'mustExist' | 'readOnly'>;
  readonly #newId: () => string;

  /** @param newId - Returns a random string. */
  constructor(
    storage: ObjectStorage,
    options: Pick<CheckedBackupOptions, 'to' | 'mustExist' | 'readOnly'>,
    newId = () => randomBytes(16).toString('hex'),
  ) {
    this.#storage = storage;
    this.#options = options;
    this.#newId = newId;
  }

  /** Reads the archive's id. Initializes an empty location with a new id, unless `mustExist` or `readOnly` is set. */
  async open(): Promise<Objects> {
    const { to } = this.#options;
    const root = this.#objects('');
    const read = () =>
      root.findJson(names.archive, ARCHIVE_IDENTITY).catch((error) => {
        throw codeOf(error) === 'ARCHIVE' ? archiveError(`${messageOf(error)}. ${PUT_ID_BACK}`) : error;
      });
    const found = (await read()) ?? (await this.#create(root).then(read));
    if (found === undefined) throw new HoldfastError('IO', `${to}/${names.archive} has disappeared`);
    if (found.format === FORMAT) return this.#objects(found.id);
    throw archiveError(
      `${to} has format ${found.format}, which this release cannot read; use the release that wrote it`,
    );
  }

  async #create(root: Objects): Promise<void> {
    const timelines = await this.#storage.list(folders.timelines);
    // Read `archive-id` again: another process may have created it and a timeline since `open` found it missing.
    if (timelines.length > 0 && (await root.find(names.archive)) === undefined)
      throw archiveError(
        `${root.to}/${names.archive} is missing, so the archive cannot be read. ${PUT_ID_BACK}`,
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

  /** Reads who owns the archive, and whether `take-over` was run for `clusterId`. Read-only on an existing archive. */
  async look(clusterId?: string): Promise<Look> {
    const objects = await this.open();
    const found = await objects.newestTimeline();
    if (found === undefined) return { archiveId: objects.id, newest: undefined, isGranted: false };
    const { timeline: newest, storedAtMs } = found;
    let damage: string | undefined;
    const read = () => objects.newestStatus(newest.number);
    // Retry once: a running owner can replace its status between the listing and the download, but not twice in a row.
    const status = await read()
      .catch(read)
      .catch((error) => {
        damage = messageOf(error).replace(`. ${PUT_BACK_OR_REWIND}`, '');
        return unlessDamaged(error);
      });
    const grant = clusterId && names.grant(newest.number + 1, grantIdOf({ newest }, clusterId));
    const isGranted = !!grant && (await objects.find(grant)) !== undefined;
    return {
      archiveId: objects.id,
      newest,
      status,
      damage,
      renewedAtMs: status?.storedAtMs ?? storedAtMs,
      isGranted,
    };
  }

  /**
   * Returns the state that a cluster bootstrapped now would start from. Does not claim the archive.
   *
   * @param judged - The ownership read on which the decision to restore was based. If the archive has a newer timeline
   *   or status by now, the result is undefined. Omitted with `backup.readOnly`.
   */
  async plan(judged?: Pick<Look, 'newest' | 'status'>): Promise<Plan | undefined> {
    const objects = await this.open();
    if (judged !== undefined) await this.now().catch(adviseReadOnly);
    const { timeline } = (await objects.newestTimeline()) ?? {};
    const present = timeline?.number ?? 0;
    const lost = await objects.lostTimeline(present);
    if (lost !== undefined) throw objects.lostTimelineError(lost, present);
    if (timeline === undefined) this.#checkMayBeEmpty();
    const status = timeline && (await objects.newestStatus(present));
    const isSame = present === (judged?.newest?.number ?? 0) && status?.number === judged?.status?.number;
    if (judged !== undefined && !isSame) return undefined;
    const restored = timeline && (await newestState(objects, timeline, status));
    const claim = judged && { timeline: present + 1, afterStatus: status?.number ?? 0 };
    const source = restored?.skippedTimeline && restored.points[0]?.timeline;
    return {
      origin: { archiveId: objects.id, ...(restored && { restored }), ...(claim && { claim }) },
      timeline: source ? await objects.timeline(source) : timeline,
    };
  }

  /** Returns the storage's current time, using a probe object. Also checks that overwrites are refused (rule B1). */
  async now(): Promise<number> {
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
   * B4: starts a timeline. Resolves to false if another writer won the race. A timeline that starts with snapshots
   * skips the numbers of lost timelines, because their leftover objects would mix with its own.
   *
   * @param afterStatus - The number of the previous timeline's newest status. The old writer may come back and store
   *   the next status at any moment, so this call fences it by storing that status first. Only one of the two puts
   *   succeeds.
   */
  async begin(archiveId: string, timeline: Timeline, afterStatus?: number): Promise<boolean> {
    const objects = await this.open();
    // If the archive was emptied since the caller read it, it has a new id and must not get a timeline for the old id.
    if (objects.id !== archiveId) return false;
    // The put alone would not detect a stale caller: after a long pause, retention may have deleted this number.
    if (((await objects.newestTimeline())?.timeline.number ?? 0) >= timeline.number) return false;
    // Check that the storage refuses overwrites. A bootstrap has already done so in `plan`.
    if (timeline.start === 'snapshots') await this.now();
    if (afterStatus !== undefined && !(await this.#fence(objects, timeline, afterStatus))) return false;
    const number =
      timeline.start === 'snapshots' ? await unusedFrom(objects, timeline.number) : timeline.number;
    return number !== undefined && objects.putTimeline({ ...timeline, number });
  }

  /** Revokes the previous writer's lease by storing a copy of its last status under the new cluster's id. */
  async #fence(objects: Objects, { number, owner }: Timeline, afterStatus: number): Promise<boolean> {
    if (owner === undefined) return false;
    const { clusterId: runId, intervalMs } = owner;
    let isDamaged = false;
    const previous = await objects.newestStatus(number - 1).catch((error) => {
      isDamaged = true;
      return unlessDamaged(error);
    });
    if (previous?.runId === runId) return true;
    const { name = owner.name, atMs = 0, isClosed = false, shards = [] } = previous ?? {};
    const renewedAtMs = previous?.renewedAtMs ?? previous?.storedAtMs;
    const status = { name, intervalMs, runId, atMs, renewedAtMs, leaderlessMs: 0, isClosed, shards };
    const stored = await this.#storeStatus(objects, number - 1, { runs: [], number: afterStatus }, () =>
      isDamaged || previous?.hasLostMarks ? { ...status, hasLostMarks: true } : status,
    );
    return stored === 'stored';
  }

  /**
   * B6: rewrites a damaged `timelines/N` object from the copy that the caller read earlier. Only the run that stored
   * the newest status may do so, because that status proves that it still owns the timeline. A restore between the
   * delete and the put is refused, just as it was while the object was damaged.
   */
  async repairTimeline(archiveId: string, timeline: Timeline, runId: string): Promise<void> {
    const objects = await this.open();
    const { number } = timeline;
    if (objects.id !== archiveId || (await objects.newestStatus(number))?.runId !== runId) return;
    if ((await objects.timeline(number).catch(unlessDamaged)) !== undefined) return;
    await this.#storage.delete([names.timeline(number)]);
    await objects.putJson(names.timeline(number), timeline);
  }

  /** Reads a shard's chain. With `sample`, also downloads some objects, and treats a damaged one as missing. */
  async chain(archiveId: string, { timeline, shard }: Place, sample?: Sample): Promise<Chain> {
    const objects = this.#objects(archiveId);
    const history = new ShardHistory(objects, shard);
    const tip = await history.tip(timeline);
    const steps = tip && (await history.stepsTo(tip).catch(unlessDamaged));
    const logs = steps?.filter((step) => step.kind === 'log') ?? [];
    const snapshot = steps?.find((step) => step.kind === 'snapshot');
    const last = steps?.at(-1);
    return {
      tip: tip?.end ?? NO_ENTRY,
      tipCrc: last !== undefined && 'endCrc' in last ? last.endCrc : 0,
      isRestorable:
        steps !== undefined && (sample === undefined || (await areIntact(objects, steps, sample))),
      snapshotBytes: snapshot?.sizeBytes ?? 0,
      logBytes: logs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      logCount: logs.length,
      startCount: steps?.filter((step) => step.kind === 'start').length ?? 0,
      sinceMs: (snapshot ?? logs[0])?.wallMs,
      untilMs: (logs.at(-1) ?? snapshot)?.wallMs,
    };
  }

  /** Returns the log objects that end at `mark` or later, on any branch. */
  async logsFrom(place: Place, mark: SnapshotMark): Promise<LogObject[]> {
    return logsIn(await this.#storage.list(folders.log(place), names.beforeLog(place, mark)), place);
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

  /** B4: renews the writer's lease by storing the next status. */
  putStatus({ archiveId, timeline }: Target, status: NewStatus, after: Predecessors): Promise<StatusResult> {
    const objects = this.#objects(archiveId);
    return this.#storeStatus(objects, timeline, after, (previous) => following(previous, status));
  }

  /**
   * Stores the next status, unless `after` does not allow following the newest one. Then deletes all earlier statuses,
   * including damaged ones.
   */
  async #storeStatus(
    objects: Objects,
    timeline: number,
    after: Predecessors,
    next: (previous: OwnerStatus | undefined) => OwnerStatus,
  ): Promise<StatusResult> {
    const listed = async () => numbered(await this.#storage.list(folders.status(timeline)));
    const previous = await objects.newestStatus(timeline).catch(unlessDamaged);
    if (previous && previous.number !== after.number && !after.runs.includes(previous.runId))
      return 'foreign';
    // If another archive has replaced ours at this location, its status looks damaged. Compare the ids to rule that
    // out.
    if (previous === undefined && (await this.open()).id !== objects.id) return 'foreign';
    const number = ((previous ?? (await listed()).at(-1))?.number ?? 0) + 1;
    if (!(await objects.putJson(names.status(timeline, number), next(previous)))) return 'overtaken';
    const all = await listed();
    await this.#storage.delete(all.filter((one) => one.number < number).map(({ name }) => name));
    // If the put was delayed, another process may have used and deleted this number meanwhile, so success proves
    // nothing.
    return all.some((one) => one.number > number) ? 'overtaken' : 'stored';
  }

  /** Returns a lower bound on the storage's current time, without writing anything. */
  time({ archiveId, timeline }: Target): Promise<number> {
    return storageTime(this.#objects(archiveId), timeline);
  }

  /** B9: deletes the objects that are no longer needed at `nowMs`, by the clock of the storage. */
  async prune({ archiveId, timeline }: Target, retentionMs: number, nowMs: number): Promise<void> {
    const objects = this.#objects(archiveId);
    // B6: a lost later timeline blocks every restore, and no snapshot can fix that. Throw so that the owner reports it.
    const lost = await objects.lostTimeline(timeline);
    if (lost !== undefined) throw objects.lostTimelineError(lost, timeline);
    return prune(objects, timeline, retentionMs, nowMs);
  }

  /** Deletes the parts of a snapshot that the caller has abandoned (rule B9), or a grant that it does not need. */
  discard(objects: readonly string[]): Promise<void> {
    return this.#storage.delete(objects);
  }
}

/**
 * Returns the first timeline number from `next` on that is above all leftover histories. Undefined if another process
 * has started a timeline meanwhile.
 */
async function unusedFrom(objects: Objects, next: number): Promise<number | undefined> {
  const lost = await objects.lostTimeline(next - 1);
  if (lost !== undefined) return lost + 1;
  // Check explicitly: the other process may have skipped numbers too, in which case a put of `next` would succeed.
  return ((await objects.newestTimeline())?.timeline.number ?? 0) < next ? next : undefined;
}

/** Rethrows with a hint about `backup.readOnly`: a bucket that rejects writes, such as a full one, is restorable. */
function adviseReadOnly(error: unknown): never {
  if (!(error instanceof HoldfastError) || codeOf(error) === 'CLOSED') throw error;
  const advice = 'To restore without writing to the archive, set backup.readOnly';
  throw new HoldfastError(error.code, `${error.message}. ${advice}`, { cause: error });
}

/** B6: downloads consecutive objects of `steps` within the limits of `sample`, and returns whether all are readable. */
async function areIntact(objects: Objects, steps: readonly Step[], sample: Sample): Promise<boolean> {
  const all = steps.flatMap((step) =>
    step.kind === 'snapshot' ? partsOf(step) : step.kind === 'log' ? step.name : [],
  );
  let bytes = 0;
  for (let at = 0; at < Math.min(all.length, sample.objects) && bytes < sample.bytes; at++) {
    const content = await objects.get(all[(sample.seed + at) % all.length] as string).catch(unlessDamaged);
    if (content === undefined) return false;
    bytes += content.length;
  }
  return true;
}

/**
 * Builds the status that follows `previous`. Marks never move backwards, because a partitioned peer with stale marks
 * can store a status too.
 *
 * Entries that were committed at the previous status become `due`, provided that about one regular status period has
 * passed for uploading them. Otherwise, as when a new leader stores its status early or the archive was unreachable,
 * only the entries that were already archived become due.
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
