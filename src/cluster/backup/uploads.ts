/** The uploads of all shards of a process, the statuses of its cluster, and the retention. */

import type { Target } from '../../archive/archive.js';
import { STATUS_INTERVALS } from '../../archive/layout.js';
import type { ShardId } from '../../engine/router.js';
import type { LogIndex, Milliseconds } from '../../raft/types.js';
import type { BackupStatus } from '../../status/status.js';
import type { Clock } from '../clock.js';
import type { ShardBackup } from '../protocol.js';
import type { Ownership } from './ownership.js';
import { Task } from './task.js';
import { type Continues, type Heavy, type UploadedShard, Uploader, type UploaderDeps } from './uploader.js';

/** The most that the logs of all shards keep for the archive. After a longer outage, the next upload is a snapshot. */
const KEPT_BYTES_MAX = 256 * 1024 * 1024;
/** How many shards may run an upload of each kind at once. After an outage, all of them would begin in the same turn. */
const AT_ONCE: Readonly<Record<Heavy, number>> = { snapshot: 2, largeLog: 4 };
/** The longest time between two searches for expired objects. */
const PRUNE_MS_MAX = 3_600_000;

/** Dependencies of {@link Uploads}. */
export interface UploadsDeps extends Omit<UploaderDeps, 'hasRoomFor'> {
  /** The name of this process. */
  readonly name: string;
  readonly shardCount: number;
  readonly clock: Clock;
  /** Replaces {@link KEPT_BYTES_MAX}, so that the simulator has gaps. */
  readonly archiveKeptBytesMax?: number | undefined;
  /** Undefined for a replica, which only repeats what the leaders report. */
  readonly ownership: Pick<Ownership, 'target' | 'problem'> | undefined;
}

/** The work of an owner. Whoever uploads shard 0 also stores the statuses, and its leader deletes the expired objects. */
export class Uploads {
  readonly #deps: UploadsDeps;
  readonly #shards = new Map<
    ShardId,
    { readonly uploader: Uploader; readonly host: UploadedShard['host'] }
  >();
  /** In the order of the shards. Empty until all are open. */
  #uploaders: readonly Uploader[] = [];
  readonly #status: Task;
  readonly #pruning: Task;
  /** The timeline for which this process stores the statuses now, and when the next one and the next deletion are due. */
  #duty: { readonly target: Target; statusAtMs: Milliseconds; pruneAtMs: Milliseconds } | undefined;
  #isClosing = false;

  constructor(deps: UploadsDeps) {
    this.#deps = deps;
    this.#status = new Task(deps.clock, deps.options.intervalMs, deps.onChange);
    this.#pruning = new Task(deps.clock, deps.options.intervalMs, deps.onChange);
  }

  /** A shard is open. */
  add(shard: UploadedShard): void {
    const hasRoomFor = (kind: Heavy) =>
      !(kind === 'snapshot' && shard.snapshots.isPostponed) &&
      this.#uploaders.filter((one) => one.runs(kind)).length < AT_ONCE[kind];
    this.#shards.set(shard.shard, {
      uploader: new Uploader(shard, { ...this.#deps, hasRoomFor }),
      host: shard.host,
    });
  }

  /** All shards are open. */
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

  tick(): void {
    const { clock, options, ownership } = this.#deps;
    const target = ownership?.target;
    const uploaders = this.#uploaders;
    for (const uploader of uploaders) uploader.tick(target);
    if (target === undefined || !uploaders[0]?.isUploading || this.#isClosing) {
      this.#duty = undefined;
      return;
    }
    const now = clock.now();
    const periodMs = STATUS_INTERVALS * options.intervalMs;
    if (this.#duty?.target !== target) this.#duty = { target, statusAtMs: now, pruneAtMs: now + periodMs };
    const duty = this.#duty;
    if (now >= duty.statusAtMs)
      this.#status.start(async () => {
        await this.#putStatus(target, false);
        duty.statusAtMs = now + periodMs;
      });
    if (now >= duty.pruneAtMs && this.#shards.get(0)?.host.leads)
      this.#pruning.start(async () => {
        duty.pruneAtMs = now + periodMs;
        await this.#deps.archive.prune(target, options.retentionMs);
        duty.pruneAtMs = now + Math.max(periodMs, Math.min(options.retentionMs / 8, PRUNE_MS_MAX));
      });
  }

  #putStatus(target: Target, isClosed: boolean): Promise<boolean> {
    const { archive, options, name, clock } = this.#deps;
    const shards = this.#uploaders
      .map((one) => one.status())
      .map(({ applied, archived }) => ({ applied, archived }));
    return archive.putStatus(target, {
      name,
      atMs: Math.floor(clock.wall()),
      intervalMs: options.intervalMs,
      isLed: this.#shards.get(0)?.host.raft.leader !== 0,
      isClosed,
      shards,
    });
  }

  /** B8: makes the next step of a process that ends. Returns whether the archive has all that only this process can give it. */
  flush(continues: Continues): boolean {
    this.#isClosing = true;
    const areFlushed = this.#uploaders.map((uploader) => uploader.flush(continues)).every(Boolean);
    this.tick();
    return areFlushed && !this.#status.isRunning;
  }

  /** B8: lets no shard of this process acknowledge a further write. */
  seal(): void {
    for (const uploader of this.#uploaders) uploader.seal();
  }

  /** Stores the status that tells a successor that it need not wait. Without it, a successor only starts later. Never rejects. */
  async putLastStatus(): Promise<void> {
    const target = this.#deps.ownership?.target;
    if (target === undefined) return;
    // Another peer can take the same number, but each one only once.
    for (let isDone = false; !isDone; ) isDone = await this.#putStatus(target, true).catch(() => true);
  }

  /** Resolves when no snapshot uses a keyspace any more. */
  async stop(): Promise<void> {
    await Promise.all([...this.#shards.values()].map(({ uploader }) => uploader.stop()));
  }

  /** Returns the index after which the log of a shard is kept. Above the limit, the shards with more than their part give up. */
  neededAfter(shard: ShardId): LogIndex | undefined {
    const { ownership, shardCount, archiveKeptBytesMax: bytesMax = KEPT_BYTES_MAX } = this.#deps;
    const uploader = this.#shards.get(shard)?.uploader;
    const isRefused = ownership?.target === undefined && ownership?.problem?.code === 'ARCHIVE';
    if (ownership === undefined || uploader === undefined || isRefused) return undefined;
    const allBytes = this.#uploaders.reduce((sum, { backlogBytes }) => sum + backlogBytes, 0);
    const isTooLong = allBytes > bytesMax && uploader.backlogBytes > bytesMax / shardCount;
    return isTooLong ? undefined : uploader.neededAfter;
  }

  /** Returns what the leader of a shard reports. Shard 0 also carries the problems of the statuses, for all other processes. */
  statusOf(shard: ShardId): ShardBackup | undefined {
    const status = this.#shards.get(shard)?.uploader.status();
    const ofDuty = shard === 0 && this.#duty ? (this.#status.problem ?? this.#pruning.problem) : undefined;
    return status && { ...status, problem: this.#deps.ownership?.problem ?? status.problem ?? ofDuty };
  }

  status(): BackupStatus {
    const { options, ownership } = this.#deps;
    const shards = this.#uploaders.map((_, shard) => this.statusOf(shard));
    const ageMs = Math.max(...shards.map((shard) => shard?.ageMs ?? Number.POSITIVE_INFINITY));
    return {
      to: options.to,
      intervalMs: options.intervalMs,
      timeline: (ownership === undefined ? shards[0]?.target : ownership.target)?.timeline,
      ageMs: Number.isFinite(ageMs) ? ageMs : undefined,
      error: shards.find((shard) => shard?.problem !== undefined)?.problem,
    };
  }
}
