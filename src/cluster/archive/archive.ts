/**
 * The operations that a cluster performs on its archive (rules B1 to B11). The methods are stateless, and their
 * arguments and results are plain data, so that they can run on another thread (`thread.ts`).
 */
import { randomBytes } from 'node:crypto';
import { rethrowBug } from '../../base/bugs.ts';
import { tagged } from '../../base/error-tags.ts';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf } from '../../base/kinds.ts';
import type { ArchiveOrigin, RestorePoint } from '../../disk/archive-origin.ts';
import { newerFormat } from '../../disk/durable-file.ts';
import type { CheckedBackupOptions } from '../../options/backup.ts';
import type { EntryId } from '../../raft/types.ts';
import { ABANDONED_MS } from './abandoned-parts.ts';
import { ShardHistory, type Step } from './history.ts';
import {
  FORMAT,
  folders,
  type LogObject,
  logsIn,
  MANIFEST_INTERVALS,
  type Manifest,
  NO_ENTRY,
  names,
  newestEntryId,
  ownersUpTo,
  type Place,
  partsOf,
  type ShardProgress,
  type Timeline,
} from './layout.ts';
import { forgetListings, listManifests } from './manifest-listing.ts';
import { archiveDamage, archiveError, Objects, problemOf, unlessDamaged, withRemedy } from './objects.ts';
import { type ArchiveState, grantIdOf } from './one-writer.ts';
import { probe } from './probe.ts';
import { newestState, versionAt } from './restore-plan.ts';
import { prune, storageTime } from './retention.ts';
import type { ObjectStorage } from './storage/storage.ts';

/** Limits how often {@link Archive.chain} reads a shard, because an untrusted archive can list new snapshots forever. */
const CHAIN_ATTEMPTS = 5;

const PUT_ID_BACK =
  'This object never changes, so put it back from any copy of the archive, or from an older version in the bucket. Otherwise give all peers an empty location as backup.archive: a store that still has its data uploads it there';

/**
 * Where a cluster uploads: an archive, and one timeline in it. Each restore, rewind or takeover starts a new timeline.
 */
export interface Target {
  readonly archiveId: string;
  readonly timeline: number;
}

/** The result of {@link Archive.plan}: what a new cluster starts with. */
export interface Plan {
  readonly origin: ArchiveOrigin;
  /**
   * The metadata of the backup to restore, including the settings it was written with. `version` is that of the
   * restored state. Undefined if there is no backup.
   */
  readonly timeline: Timeline | undefined;
}

/**
 * The manifests that a new manifest may follow: any stored by a process whose `runId` is in `runs`, or the one
 * numbered `number`.
 */
export interface Predecessors {
  readonly runs: readonly string[];
  readonly number?: number | undefined;
}

/** Limits the random sample of backup objects that {@link Archive.chain} downloads to verify their checksums. */
export interface Sample {
  /** A random number that selects the object at which the sample starts. */
  readonly seed: number;
  readonly objects: number;
  readonly bytes: number;
}

/** Summarizes a shard's newest archived snapshot and the log after it, so that an uploader knows where to continue. */
export interface Chain {
  /** The shard's newest archived entry. */
  readonly tip: EntryId;
  /** The CRC-32 of the newest archived entry. 0 if it is unknown, or need not be compared. */
  readonly tipCrc: number;
  /** Whether all objects that are needed to restore `tip` exist. */
  readonly isRestorable: boolean;
  /** The size of the snapshot that a restore would start from, and the uncompressed size of the log after it. */
  readonly snapshotBytes: number;
  readonly logBytes: number;
  readonly logCount: number;
  /** The index of that snapshot, or 0. */
  readonly snapshotIndex: number;
  /** How many earlier restores and rewinds lie within the log that a restore would now replay. */
  readonly startCount: number;
  /** When the snapshot that a restore would load was stored, or else the first log object, if any. */
  readonly sinceMs: number | undefined;
  /** The wall-clock time of the last archived write. Only set when this summary was read from the archive. */
  readonly untilMs?: number | undefined;
}

/**
 * A manifest as the uploading process submits it. {@link Archive.putManifest} adds each shard's `due`, the entry that a
 * restore must reach, from the previous report.
 */
export type NewManifest = Omit<Manifest, 'shards'> & {
  readonly shards: readonly Omit<ShardProgress, 'due'>[];
};

/**
 * `overtaken`: another process stored a manifest concurrently. `foreign`: a process not known to be in this cluster
 * stored the newest manifest.
 */
export type ManifestResult = 'stored' | 'overtaken' | 'foreign';

/** The methods of an {@link Archive}, which may run on another thread. */
export type ArchiveCalls = Omit<Archive, 'open' | 'grantNewArchive'>;

/** An archive. Methods reject with `IO` if a retry can succeed, and with `ARCHIVE` if an operator has to act. */
export class Archive {
  readonly #storage: ObjectStorage;
  readonly #options: Pick<CheckedBackupOptions, 'archive' | 'mustExist' | 'readOnly'>;
  readonly #newId: () => string;

  /** @param newId - Returns a random string. */
  constructor(
    storage: ObjectStorage,
    options: Pick<CheckedBackupOptions, 'archive' | 'mustExist' | 'readOnly'>,
    newId = () => randomBytes(16).toString('hex'),
  ) {
    this.#storage = storage;
    this.#options = options;
    this.#newId = newId;
  }

  /**
   * Reads the archive's id. Initializes an empty location with a new id, unless `mustExist` or `readOnly` is set.
   *
   * @param isServing - Whether the caller's store is running, and can upload all its data again. Only then may a new id
   * replace a lost one, because that makes the remaining backups unreadable (rule B11).
   */
  async open(isServing = false): Promise<Objects> {
    const { archive } = this.#options;
    const root = this.#objects('');
    let found = await this.#findIdentity();
    if (found === undefined) {
      const lost = isServing ? undefined : await root.lostTimeline(0);
      if (lost === undefined) await this.#create(root);
      // Another process may have stored its id first, and even uploaded backups, since the first read.
      found = await this.#findIdentity();
      if (found === undefined && lost !== undefined) throw root.lostTimelineError(lost, 0);
    }
    if (found === undefined) throw new HoldfastError('IO', `${archive}/${names.archive} has disappeared`);
    if (found.format === FORMAT) return this.#objects(found.id);
    throw newerFormat(archive, found.format);
  }

  #findIdentity(): ReturnType<Objects['findIdentity']> {
    return this.#objects('')
      .findIdentity()
      .catch((error) => {
        throw withRemedy(error, PUT_ID_BACK);
      });
  }

  async #create(root: Objects): Promise<void> {
    this.#checkMayBeEmpty();
    await root.putJson(names.archive, { format: FORMAT, id: this.#newId() });
  }

  #checkMayBeEmpty(): void {
    const { archive, mustExist, readOnly } = this.#options;
    if (mustExist || readOnly)
      throw tagged(
        'noArchive',
        archiveError(`${archive} contains no backups, but is expected to. Check its spelling`),
      );
  }

  #objects(archiveId: string): Objects {
    return new Objects(this.#storage, this.#options.archive, archiveId);
  }

  /**
   * Reads which process holds the archive's write lease, and whether `holdfast backups take-over` was run for
   * `clusterId`. Writes nothing to an existing archive. See {@link open} for `isServing`.
   *
   * @param isExpected - Whether the caller's store has had an archive here. A location without an id then has an empty
   *   `archiveId`, and gets a new one only from a running store that has permission (rules B1 and B11).
   */
  async readState(clusterId?: string, isServing = false, isExpected = false): Promise<ArchiveState> {
    const root = this.#objects('');
    if (isExpected && (await this.#findIdentity()) === undefined) {
      const isGranted = await hasGrant(root, undefined, clusterId);
      const hasLeftovers = (await root.lostTimeline(0)) !== undefined;
      if (!isGranted || !isServing) return { archiveId: '', newest: undefined, isGranted, hasLeftovers };
      await root.putJson(names.archive, { format: FORMAT, id: this.#newId() });
    }
    const objects = await this.open(isServing);
    const found = await objects.newestTimeline();
    if (found === undefined) {
      const isGranted = isExpected && (await hasGrant(root, undefined, clusterId));
      return { archiveId: objects.id, newest: undefined, isGranted };
    }
    const { timeline: newest, storedAtMs } = found;
    const { manifest, damage } = await objects.manifestOrDamage(newest.number);
    const isGranted = await hasGrant(objects, newest, clusterId);
    return {
      archiveId: objects.id,
      newest,
      manifest,
      damage: damage === undefined ? undefined : problemOf(damage),
      renewedAtMs: manifest?.storedAtMs ?? storedAtMs,
      isGranted,
    };
  }

  /**
   * B1: allows a cluster to begin a new archive where it has lost its old one. Creates no id, which is up to the running
   * store (rule B11). Resolves to whether the location has backups that the new id will make unreadable.
   */
  async grantNewArchive(grantId: string): Promise<boolean> {
    const root = this.#objects('');
    if ((await this.#storage.list(folders.timelines)).length > 0)
      throw archiveError(
        `${root.location} has backups, so no new archive can begin there. If the store still reports an error, copy the command from its latest one`,
      );
    const hasLeftovers = (await root.lostTimeline(0)) !== undefined;
    await root.putJson(names.grant(1, grantId), {});
    return hasLeftovers;
  }

  /**
   * Returns the state that a cluster bootstrapped now would start from. Does not acquire the archive's write lease.
   *
   * @param judged - What the caller had read from the archive when it decided to restore. If the lease was renewed or
   *   taken since, or the archive was rewound, the result is undefined. Omitted with `backup.readOnly`.
   */
  async plan(judged?: Pick<ArchiveState, 'newest' | 'manifest'>): Promise<Plan | undefined> {
    const objects = await this.open();
    if (judged !== undefined)
      await this.now().catch((error) => {
        rethrowBug(error);
        return adviseReadOnly(error);
      });
    const { timeline } = (await objects.newestTimeline()) ?? {};
    const present = timeline?.number ?? 0;
    const lost = await objects.lostTimeline(present);
    if (lost !== undefined) throw objects.lostTimelineError(lost, present);
    if (timeline === undefined) this.#checkMayBeEmpty();
    const manifest = timeline && (await objects.newestManifest(present));
    const isSame = present === (judged?.newest?.number ?? 0) && manifest?.number === judged?.manifest?.number;
    if (judged !== undefined && !isSame) return undefined;
    const restored = timeline && (await newestState(objects, timeline, manifest));
    const claim = judged && { timeline: present + 1, afterManifest: manifest?.number ?? 0 };
    const origin = { archiveId: objects.id, ...(restored && { restored }), ...(claim && { claim }) };
    if (timeline === undefined || restored === undefined) return { origin, timeline };
    const earlier = restored.skippedTimeline && restored.points[0]?.timeline;
    const source = earlier ? await objects.timeline(earlier) : timeline;
    return { origin, timeline: { ...source, version: await versionAt(objects, source, restored.points) } };
  }

  /** Returns the storage's current time, using a probe object. Also checks that overwrites are refused (rule B1). */
  async now(): Promise<number> {
    const { nowMs, refusal } = await probe(this.#objects(''), this.#newId());
    if (refusal !== undefined) throw archiveError(refusal);
    return nowMs;
  }

  /**
   * B4: makes a cluster the archive's only uploader, by starting a new timeline for it. Resolves to false if another
   * process won the race. A cluster that brings its own data (`start: 'snapshots'`) skips numbers that still have
   * leftover objects, which would mix with its own.
   *
   * @param afterManifest - The number of the previous uploader's newest manifest. That uploader may come back and store
   * the next manifest at any moment, so this call fences it by storing that manifest first. Only one of the two puts
   * succeeds.
   */
  async begin(archiveId: string, timeline: Timeline, afterManifest?: number): Promise<boolean> {
    const objects = await this.open();
    // If the archive was emptied since the caller read it, it has a new id, and the caller's decision is stale.
    if (objects.id !== archiveId) return false;
    const previous = (await objects.newestTimeline())?.timeline;
    // The put alone would not detect a stale caller: after a long pause, retention may have deleted this number.
    if ((previous?.number ?? 0) >= timeline.number) return false;
    // `now()` also checks that the storage refuses overwrites. Only a cluster that already has data needs the check
    // here, because a newly bootstrapped cluster has run it in `plan`.
    if (timeline.start === 'snapshots') await this.now();
    if (afterManifest !== undefined && !(await this.#fence(objects, timeline, afterManifest))) return false;
    const number =
      timeline.start === 'snapshots' ? await unusedFrom(objects, timeline.number) : timeline.number;
    return (
      number !== undefined && objects.putTimeline({ ...timeline, number, formerOwners: ownersUpTo(previous) })
    );
  }

  /**
   * Revokes the previous uploader's write lease. Stores a copy of its last manifest under the new cluster's id, taking
   * the manifest number that its next renewal would need.
   */
  async #fence(objects: Objects, { number, owner }: Timeline, afterManifest: number): Promise<boolean> {
    if (owner === undefined) return false;
    const { clusterId: runId, intervalMs } = owner;
    const { manifest: previous, damage } = await objects.manifestOrDamage(number - 1);
    if (previous?.runId === runId) return true;
    const { name = owner.name, atMs = 0, isClosed = false, shards = [] } = previous ?? {};
    const renewedAtMs = previous?.renewedAtMs ?? previous?.storedAtMs;
    const manifest = { name, intervalMs, runId, atMs, renewedAtMs, leaderlessMs: 0, isClosed, shards };
    const stored = await this.#storeManifest(objects, number - 1, { runs: [], number: afterManifest }, () =>
      damage || previous?.hasLostProgress ? { ...manifest, hasLostProgress: true } : manifest,
    );
    return stored === 'stored';
  }

  /**
   * Summarizes the snapshot and log objects needed to restore a shard's newest state. With `sample`, also downloads
   * some of them, and treats a damaged one as missing.
   *
   * B10: starts over if a snapshot arrives meanwhile. Retention may then delete the earlier objects between two
   * requests, and the chain would look broken, or shorter than it is.
   */
  async chain(archiveId: string, { timeline, shard }: Place, sample?: Sample): Promise<Chain> {
    const objects = this.#objects(archiveId);
    for (let attempt = 0; attempt < CHAIN_ATTEMPTS; attempt++) {
      const history = new ShardHistory(objects, shard);
      // Only the first attempt downloads, because a slow sample could be overtaken every time.
      const chain = await this.#summarize(objects, history, timeline, attempt === 0 ? sample : undefined);
      if (!(await history.hasNewSnapshot(timeline))) return chain;
    }
    throw new HoldfastError('IO', `shard ${shard} in ${objects.location} keeps changing while it is read`);
  }

  async #summarize(
    objects: Objects,
    history: ShardHistory,
    timeline: number,
    sample?: Sample,
  ): Promise<Chain> {
    const tip = await history.tip(timeline);
    const steps = tip && (await history.stepsTo(tip).catch(unlessDamaged));
    const logs = steps?.filter((step) => step.kind === 'log') ?? [];
    const snapshot = steps?.find((step) => step.kind === 'snapshot');
    const oldest = snapshot ?? logs[0];
    const last = steps?.at(-1);
    return {
      tip: tip?.end ?? NO_ENTRY,
      tipCrc: last !== undefined && 'endCrc' in last ? last.endCrc : 0,
      isRestorable:
        steps !== undefined && (sample === undefined || (await areIntact(objects, steps, sample))),
      snapshotBytes: snapshot?.sizeBytes ?? 0,
      logBytes: logs.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      logCount: logs.length,
      snapshotIndex: snapshot?.end.index ?? 0,
      startCount: steps?.filter((step) => step.kind === 'start').length ?? 0,
      // The last write of an idle shard can be much older than the snapshot that contains it.
      sinceMs: oldest && Math.max(oldest.wallMs, oldest.storedAtMs),
      untilMs: (logs.at(-1) ?? snapshot)?.wallMs,
    };
  }

  /** Returns the log objects that end at `entryId` or later, on any branch. */
  async logsFrom(place: Place, entryId: EntryId): Promise<LogObject[]> {
    return logsIn(await this.#storage.list(folders.log(place), names.beforeLog(place, entryId)), place);
  }

  /** Returns the steps that lead to the state of a shard at `point`. */
  async stepsTo(archiveId: string, shard: number, point: RestorePoint): Promise<Step[]> {
    const objects = await this.open();
    if (objects.id !== archiveId)
      throw archiveError(`${objects.location} is not the archive that this cluster was started from`);
    const steps = await new ShardHistory(objects, shard).stepsTo(point);
    if (steps !== undefined) return steps;
    throw archiveDamage(
      `shard ${shard} in timeline ${point.timeline} of ${objects.location} is missing a file before entry ${point.index}`,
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
    throw archiveError(`${this.#options.archive}/${name} already exists with different content. ${reason}`);
  }

  /** B4: renews this cluster's exclusive lease on the archive by storing the next manifest. */
  putManifest(
    { archiveId, timeline }: Target,
    manifest: NewManifest,
    after: Predecessors,
  ): Promise<ManifestResult> {
    const objects = this.#objects(archiveId);
    return this.#storeManifest(objects, timeline, after, (previous) => following(previous, manifest));
  }

  /**
   * Stores the next manifest, unless `after` does not allow following the newest one. Then deletes all earlier manifests,
   * including damaged ones.
   */
  async #storeManifest(
    objects: Objects,
    timeline: number,
    after: Predecessors,
    next: (previous: Manifest | undefined) => Manifest,
  ): Promise<ManifestResult> {
    const listed = () => listManifests(objects, timeline);
    const previous = await objects.newestManifest(timeline).catch(unlessDamaged);
    if (previous && previous.number !== after.number && !after.runs.includes(previous.runId))
      return 'foreign';
    // If another archive has replaced ours at this location, its manifest looks damaged. Compare the ids to rule that
    // out.
    if (previous === undefined && (await this.#findIdentity())?.id !== objects.id) return 'foreign';
    const number = ((previous ?? (await listed()).at(-1))?.number ?? 0) + 1;
    if (!(await objects.putJson(names.manifest(timeline, number), next(previous)))) return 'overtaken';
    const all = await listed();
    // A bucket that denies deletions must not prevent a restore or a renewal of the lease. `checkStorage` reports it.
    await this.#storage
      .delete(all.filter((one) => one.number < number).map(({ name }) => name))
      .catch(rethrowBug);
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
    // B6: if a later timeline has objects but has lost its `timelines/N` record, every restore is refused, and no new
    // snapshot can fix that. Throw so that the running cluster reports it.
    const lost = await objects.lostTimeline(timeline);
    if (lost !== undefined) throw objects.lostTimelineError(lost, timeline);
    return prune(objects, timeline, retentionMs, nowMs);
  }

  /** B11: renews the timeline's record before an expiry rule can delete it. */
  renew({ archiveId, timeline }: Target, retentionMs: number, nowMs: number): Promise<void> {
    return this.#objects(archiveId).renewTimeline(timeline, nowMs - retentionMs / 2);
  }

  /** Rejects if the storage has changed so that a restore would be refused, or that nothing can be deleted. */
  async checkStorage(nowMs: number): Promise<void> {
    forgetListings(this.#storage);
    // While deletions are denied, this step fails, so that probes do not pile up.
    const left = (await this.#storage.list(folders.probes)).filter(
      ({ storedAtMs }) => storedAtMs < nowMs - ABANDONED_MS,
    );
    if (left.length > 0) await this.#storage.delete(left.map(({ name }) => name));
    const { refusal, deleteError } = await probe(this.#objects(''), this.#newId());
    if (refusal !== undefined) throw archiveError(`${refusal}. Until then, only backup.readOnly can restore`);
    if (deleteError !== undefined) throw deleteError;
  }

  /**
   * Deletes the parts of a snapshot that the caller has abandoned (rule B9), or a takeover permission that it does not
   * need.
   */
  discard(objects: readonly string[]): Promise<void> {
    return this.#storage.delete(objects);
  }
}

/** Whether `holdfast backups take-over` has allowed a cluster to begin the timeline after `newest`. */
async function hasGrant(
  objects: Objects,
  newest: Timeline | undefined,
  clusterId?: string,
): Promise<boolean> {
  if (!clusterId) return false;
  const grant = names.grant((newest?.number ?? 0) + 1, grantIdOf({ newest }, clusterId));
  return (await objects.find(grant)) !== undefined;
}

/**
 * Picks the number for a new timeline: `next`, or a higher one if leftover objects are stored under `next` or above.
 * Undefined if another process has started a timeline meanwhile.
 */
async function unusedFrom(objects: Objects, next: number): Promise<number | undefined> {
  const lost = await objects.lostTimeline(next - 1);
  if (lost !== undefined) return lost + 1;
  // Check whether another process has started a timeline meanwhile. The create-only put of number `next` would not
  // detect one that was given a higher number.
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
 * Builds the manifest that follows `previous`. Each shard's recorded progress never moves backwards, although a
 * partitioned peer with stale progress can store a manifest too.
 *
 * Entries that were committed at the previous manifest become `due`, meaning that a restore fails without them,
 * provided that about one regular manifest period has passed for uploading them. Otherwise, as when a new leader
 * stores its manifest early or the archive was unreachable, only the entries that were already archived become due.
 */
function following(previous: Manifest | undefined, manifest: NewManifest): Manifest {
  const periods = (manifest.atMs - (previous?.atMs ?? 0)) / (MANIFEST_INTERVALS * manifest.intervalMs);
  const isRegular = periods > 0.9 && periods < 1.5;
  const shards = manifest.shards.map(({ applied, archived }, shard) => {
    const before = previous?.shards[shard];
    return {
      applied: newestEntryId(applied, before?.applied),
      archived: newestEntryId(archived, before?.archived),
      due: newestEntryId(before?.due, isRegular ? before?.applied : before?.archived),
    };
  });
  return { ...manifest, shards };
}
