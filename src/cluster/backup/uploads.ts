/** The uploads of all shards of a process, the manifests of its cluster, and the retention. */

import { isDeepStrictEqual } from 'node:util';
import { logBug } from '../../base/bugs.ts';
import type { LogHistory } from '../../disk/log-history.ts';
import type { LogIndex, Milliseconds, Term } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { BackupStatus } from '../../status/status.ts';
import type { ManifestResult, NewManifest, Target } from '../archive/archive.ts';
import { MANIFEST_INTERVALS, NO_ENTRY, type ShardProgress, type Writer } from '../archive/layout.ts';
import { SILENT_INTERVALS } from '../archive/one-writer.ts';
import type { Clock } from '../clock.ts';
import type { ShardBackup } from '../protocol.ts';
import type { Ownership, OwnShards } from './ownership.ts';
import type { BackupPeers } from './peers.ts';
import { RetentionClock } from './retention-clock.ts';
import { needsOperator, Task } from './task.ts';
import { type Continues, type UploadedShard, Uploader } from './uploader.ts';
import type { Heavy, UploaderDeps } from './uploader-deps.ts';

/** The total log size that all shards retain for upload. After a longer outage, the next upload is a snapshot. */
const KEPT_BYTES_MAX = 256 * 1024 * 1024;
/** Concurrency limits per kind of upload. Without them, all shards would start in the same tick after an outage. */
const AT_ONCE: Readonly<Record<Heavy, number>> = { snapshot: 2, largeLog: 4 };
const UPKEEP_MS_MAX = 3_600_000;
/** How much one round of restore checks downloads to verify checksums, across all shards. */
const SAMPLE = { objects: 64, bytes: 64 * 1024 * 1024 } as const;

/** Returns the time between two searches for expired objects, and between two checks that a restore would succeed. */
export function upkeepMsOf({
  intervalMs,
  retentionMs,
}: Pick<UploaderDeps['options'], 'intervalMs' | 'retentionMs'>): Milliseconds {
  return Math.max(MANIFEST_INTERVALS * intervalMs, Math.min(retentionMs / 8, UPKEEP_MS_MAX));
}

/** Dependencies of {@link Uploads}. */
export interface UploadsDeps extends Omit<UploaderDeps, 'hasRoomFor' | 'isInDoubt' | 'audit'> {
  /** How this process identifies itself in the archive. */
  readonly writer: Writer;
  readonly peers: Pick<BackupPeers, 'runs'>;
  readonly shardCount: number;
  readonly clock: Clock;
  /** Overrides {@link KEPT_BYTES_MAX}, so that the simulator can produce gaps in the archived history. */
  readonly archiveKeptBytesMax?: number | undefined;
  /** Tracks whether this cluster may write to the archive. Undefined on a replica, which never uploads. */
  readonly ownership:
    | Pick<
        Ownership,
        'target' | 'prunable' | 'problem' | 'isInDoubt' | 'invalidate' | 'beginsWithSnapshots' | 'isRewound'
      >
    | undefined;
}

/**
 * The schedule of the process that does the cluster-wide backup work: when it next stores a manifest in `target`, and
 * when it next deletes expired objects.
 */
interface Duty {
  readonly target: Target;
  manifestAtMs: Milliseconds;
  pruneAtMs: Milliseconds;
  /**
   * Whether the cluster's existing data still needs its initial upload: true until this process has seen every shard
   * archive a snapshot.
   */
  awaitsSnapshots: boolean;
}

/**
 * Drives the uploaders of all shards. The process that uploads shard 0 also stores the manifests, and the leader of
 * shard 0 deletes expired objects.
 */
export class Uploads implements OwnShards {
  areLoaded = false;
  readonly #deps: UploadsDeps;
  readonly #shards = new Map<ShardId, UploadedShard & { readonly uploader: Uploader }>();
  /** One uploader per shard, in shard order. Empty until all shards are open. */
  #uploaders: readonly Uploader[] = [];
  readonly #manifest: Task;
  readonly #pruning: Task;
  #duty: Duty | undefined;
  readonly #retentionClock: RetentionClock;
  #hasPruned = false;
  #isClosing = false;
  /** When this process last knew a leader of shard 0. */
  #ledAtMs: Milliseconds;
  /** When shard 0 first became current enough to be compared with the archive. */
  #currentSinceMs: Milliseconds | undefined;

  constructor(deps: UploadsDeps) {
    this.#deps = deps;
    this.#ledAtMs = deps.clock.now();
    this.#manifest = new Task(deps.clock, deps);
    this.#pruning = new Task(deps.clock, deps);
    this.#retentionClock = new RetentionClock(deps.clock);
  }

  /** Registers a shard that has been opened. */
  add(shard: UploadedShard): void {
    const hasRoomFor = (kind: Heavy) =>
      !(kind === 'snapshot' && shard.snapshots.isPostponed) &&
      this.#uploaders.filter((one) => one.runs(kind)).length < AT_ONCE[kind];
    const { ownership, shardCount } = this.#deps;
    const isInDoubt = () => ownership?.isInDoubt ?? true;
    const audit = {
      everyMs: upkeepMsOf(this.#deps.options),
      objects: Math.ceil(SAMPLE.objects / shardCount),
      bytes: SAMPLE.bytes / shardCount,
    };
    const uploader = new Uploader(shard, { ...this.#deps, hasRoomFor, isInDoubt, audit });
    this.#shards.set(shard.shard, { ...shard, uploader });
  }

  /** The shards that are open. */
  get shards(): UploadedShard[] {
    return [...this.#shards.values()];
  }

  /** The applied entries of a shard. Undefined unless this process hosts it. */
  historyOf(shard: ShardId): LogHistory | undefined {
    const opened = this.#shards.get(shard);
    return opened?.driver.hooks.hasKeys ? opened.uploader.history : undefined;
  }

  descendsFrom(shards: readonly ShardProgress[], isClosed: boolean): boolean | undefined {
    const results = this.#uploaders.map((uploader, shard) => uploader.descendsFrom(shards[shard], isClosed));
    if (results[0] === undefined) return undefined;
    // With partial replication (`copies`), one shard can be without a majority for a long time. Stop waiting for it
    // eventually, so that the other shards still get backed up.
    const { clock, options } = this.#deps;
    this.#currentSinceMs ??= clock.now();
    const isOverdue = clock.now() - this.#currentSinceMs >= SILENT_INTERVALS * options.intervalMs;
    return results.includes(undefined) && !isOverdue ? undefined : !results.includes(false);
  }

  resume(target: Target, after: number): Promise<ManifestResult> {
    return this.#putManifest(target, false, after);
  }

  /** Called once all shards are open. */
  start(): void {
    this.#uploaders = [...this.#shards]
      .sort(([left], [right]) => left - right)
      .map(([, { uploader }]) => uploader);
  }

  /** Whether each shard has had a leader. */
  get haveBeenLed(): boolean {
    const uploaders = this.#uploaders;
    return uploaders.length > 0 && uploaders.every((uploader) => uploader.hasBeenLed);
  }

  get term(): Term {
    const ofLeaders = this.#uploaders.map((uploader) => uploader.status().applied.term);
    return Math.max(0, ...ofLeaders, ...this.shards.map(({ driver }) => driver.raft.term));
  }

  /** See {@link Ownership.isRewound}. */
  get isRewound(): boolean {
    return this.#deps.ownership?.isRewound ?? false;
  }

  /** Makes {@link isRewound} current soon. An owner otherwise reads its archive only every few intervals. */
  checkForRewind(): void {
    this.#deps.ownership?.invalidate();
  }

  /** B8: whether a shard still has to upload a snapshot that is worth delaying the close for. */
  get isShorteningChain(): boolean {
    return this.#uploaders.some((uploader) => uploader.isShorteningChain);
  }

  tick(): void {
    const { clock, options, ownership } = this.#deps;
    const { driver } = this.#shards.get(0) ?? {};
    const now = clock.now();
    if (driver?.raft.leader) this.#ledAtMs = now;
    const uploaders = this.#uploaders;
    for (const uploader of uploaders) uploader.tick(ownership?.target);
    const target = ownership?.prunable;
    if (target === undefined || !(uploaders[0]?.isUploading || driver?.leads) || this.#isClosing) {
      this.#duty = undefined;
      return;
    }
    const periodMs = MANIFEST_INTERVALS * options.intervalMs;
    if (this.#duty?.target !== target) {
      const awaitsSnapshots = ownership?.beginsWithSnapshots === true;
      this.#duty = { target, manifestAtMs: now, pruneAtMs: now + periodMs, awaitsSnapshots };
    }
    const duty = this.#duty;
    this.#announceSnapshots(duty);
    if (now >= duty.manifestAtMs && uploaders[0]?.isUploading)
      this.#manifest.start(async () => {
        // `foreign` means that an unknown process stored the newest manifest. That can be a new member whose report
        // has not arrived yet, so retry after one interval instead of a full period.
        const isForeign = (await this.#putManifest(target, false)) === 'foreign';
        if (this.#manifest.failure !== undefined) for (const uploader of uploaders) uploader.resetBackoff();
        duty.manifestAtMs = now + (isForeign ? options.intervalMs : periodMs);
      });
    // Run retention early, during the first snapshot. A process that crashes during every snapshot may never live for a
    // full period, and its abandoned parts would pile up.
    const isEarly = !this.#hasPruned && uploaders.some((uploader) => uploader.runs('snapshot'));
    if ((isEarly || now >= duty.pruneAtMs) && driver?.leads)
      this.#pruning.start(async () => {
        this.#hasPruned = true;
        duty.pruneAtMs = now + periodMs;
        const { archive } = this.#deps;
        const nowMs = this.#retentionClock.read(await archive.time(target));
        // Prune first, because a full bucket accepts no put until then.
        await archive
          .prune(target, options.retentionMs, nowMs)
          .finally(() => archive.renew(target, options.retentionMs, nowMs));
        await archive.checkStorage(nowMs);
        duty.pruneAtMs = now + upkeepMsOf(options);
      });
  }

  /**
   * B6: schedules a manifest as soon as every shard has uploaded its first snapshot. Until one says so, a restore
   * cannot tell a lost snapshot from one that was never uploaded, and would fall back to the previous cluster's
   * backups.
   */
  #announceSnapshots(duty: Duty): void {
    if (!duty.awaitsSnapshots || this.#manifest.isRunning) return;
    duty.awaitsSnapshots = this.#progressIn(duty.target).some(({ archived }) => archived.index === 0);
    if (!duty.awaitsSnapshots) duty.manifestAtMs = Number.NEGATIVE_INFINITY;
  }

  #progressIn(target: Target): NewManifest['shards'] {
    return (
      this.#uploaders
        .map((one) => one.status())
        // Count upload progress only if it refers to `target`. Until this process uploads itself, it relays the shard
        // leader's progress, which may be for another archive.
        .map((shard) => ({
          applied: shard.applied,
          archived: isDeepStrictEqual(shard.target, target) ? shard.archived : NO_ENTRY,
        }))
    );
  }

  async #putManifest(target: Target, isClosed: boolean, after?: number): Promise<ManifestResult> {
    const { archive, writer, peers, clock, ownership } = this.#deps;
    const shards = this.#progressIn(target);
    const leaderlessMs = this.#shards.get(0)?.driver.raft.leader
      ? 0
      : Math.floor(clock.now() - this.#ledAtMs);
    const manifest = { ...writer, atMs: Math.floor(clock.wall()), leaderlessMs, isClosed, shards };
    const result = await archive.putManifest(target, manifest, {
      runs: [writer.runId, ...peers.runs],
      number: after,
    });
    if (result === 'foreign') ownership?.invalidate();
    return result;
  }

  /** B8: called repeatedly while closing. Returns whether everything that this process must upload is archived. */
  flush(continues: Continues): boolean {
    this.#isClosing = true;
    const areFlushed = this.#uploaders.map((uploader) => uploader.flush(continues)).every(Boolean);
    this.tick();
    return areFlushed && !this.#manifest.isRunning;
  }

  /** B8: stops all shards of this process from acknowledging further writes. */
  seal(): void {
    for (const uploader of this.#uploaders) uploader.seal();
  }

  /** B9: cancels the running snapshots. Returns whether all their parts have been deleted. */
  abandonSnapshots(): boolean {
    return this.#uploaders.map((uploader) => uploader.abandonSnapshot()).every(Boolean);
  }

  /**
   * Stores the final manifest (`isClosed`), which lets the next cluster start without waiting for this cluster's lease
   * on the archive to expire, unless this one has `dir` and may return. Also renews the timeline's record (rule B11).
   * Never rejects, because a failure only delays the next cluster.
   */
  async putLastManifest(): Promise<void> {
    const { archive, options, ownership } = this.#deps;
    const target = ownership?.target;
    if (target === undefined) return;
    // Another closing peer can win the same manifest number. Each peer wins only once, so this loop terminates.
    for (let result: ManifestResult | undefined = 'overtaken'; result === 'overtaken';)
      result = await this.#putManifest(target, true).catch(logBug);
    // B11: a store that only ever runs for seconds never reaches its periodic upkeep.
    await archive
      .time(target)
      .then((nowMs) => archive.renew(target, options.retentionMs, nowMs))
      .catch(logBug);
  }

  /** Resolves when no snapshot uses a keyspace any more. */
  async stop(): Promise<void> {
    await Promise.all([...this.#shards.values()].map(({ uploader }) => uploader.stop()));
  }

  /**
   * Returns the index after which a shard's log must be retained for upload. When the total backlog exceeds the limit,
   * shards above their equal share get undefined, and fall back to a snapshot.
   */
  neededAfter(shard: ShardId): LogIndex | undefined {
    const { ownership, shardCount, archiveKeptBytesMax: bytesMax = KEPT_BYTES_MAX } = this.#deps;
    const uploader = this.#shards.get(shard)?.uploader;
    const isRefused = ownership?.target === undefined && needsOperator(ownership?.problem);
    if (ownership === undefined || uploader === undefined || isRefused) return undefined;
    const allBytes = this.#uploaders.reduce((sum, { backlogBytes }) => sum + backlogBytes, 0);
    const isTooLong = allBytes > bytesMax && uploader.backlogBytes > bytesMax / shardCount;
    return isTooLong ? undefined : uploader.neededAfter;
  }

  /**
   * Returns a shard's backup state for the leader's report. Shard 0 also carries manifest and retention failures, so that
   * all other processes see them.
   */
  statusOf(shard: ShardId): ShardBackup | undefined {
    const status = this.#shards.get(shard)?.uploader.status();
    const ofDuty = shard === 0 && this.#duty ? (this.#manifest.problem ?? this.#pruning.problem) : undefined;
    return status && { ...status, problem: this.#deps.ownership?.problem ?? status.problem ?? ofDuty };
  }

  status(): BackupStatus {
    const { options, ownership } = this.#deps;
    const shards = this.#uploaders.map((_, shard) => this.statusOf(shard));
    const lagMs = Math.max(...shards.map((shard) => shard?.lagMs ?? Number.POSITIVE_INFINITY));
    return {
      archive: options.archive,
      intervalMs: options.intervalMs,
      timeline: (ownership === undefined ? shards[0]?.target : ownership.target)?.timeline,
      lagMs: Number.isFinite(lagMs) ? lagMs : undefined,
      error: shards.find((shard) => shard?.problem !== undefined)?.problem,
    };
  }
}
