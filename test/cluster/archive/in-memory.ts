/** An in-memory archive with a manual clock, for rules that span days or hundreds of restarts. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { HoldfastError } from '../../../src/base/errors.ts';
import { Archive, type Target } from '../../../src/cluster/archive/archive.ts';
import { NO_ENTRY, OBJECT_BYTES, startOf, type Timeline } from '../../../src/cluster/archive/layout.ts';
import type { Objects } from '../../../src/cluster/archive/objects.ts';
import { newestState } from '../../../src/cluster/archive/restore-plan.ts';
import type { ObjectStorage, StoredObject } from '../../../src/cluster/archive/storage/storage.ts';
import type { UploadedShard } from '../../../src/cluster/backup/uploader.ts';
import { Uploads } from '../../../src/cluster/backup/uploads.ts';
import { type Clock, processClock } from '../../../src/cluster/clock.ts';
import { bootstrapOf } from '../../../src/cluster/members/bootstrap.ts';
import { TIMERS } from '../../../src/raft/limits.ts';
import type { EntryId } from '../../../src/raft/types.ts';

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
export const OPTIONS = {
  archive: 'memory',
  intervalMs: 10_000,
  retentionMs: 7 * DAY_MS,
  mustExist: false,
  readOnly: false,
};

const folderOf = (name: string) => name.slice(0, name.lastIndexOf('/') + 1);

/** Answers all pending requests together in each turn of the event loop, so that it can count round trips. */
export class MemoryStorage implements ObjectStorage {
  nowMs = 1_700_000_000_000;
  requests = 0;
  roundTrips = 0;
  refuses: (name: string) => boolean = () => false;
  readonly #folders = new Map<string, Map<string, StoredObject & { readonly content: Buffer }>>();
  #reply: Promise<unknown> | undefined;

  names(pattern: RegExp): string[] {
    return [...this.#folders.values()]
      .flatMap((folder) => [...folder.keys()])
      .filter((name) => pattern.test(name));
  }

  /** Applies an expiry rule. */
  expire(ageMs: number): void {
    for (const folder of this.#folders.values())
      for (const { name, storedAtMs } of folder.values())
        if (storedAtMs < this.nowMs - ageMs) folder.delete(name);
  }

  /** Resolves when no request is pending. */
  async idle(): Promise<void> {
    do await nextTurn();
    while (this.#reply !== undefined);
  }

  async put(name: string, bytes: Uint8Array): Promise<boolean> {
    await this.#request();
    if (this.refuses(name)) throw new HoldfastError('IO', `cannot write ${name}`);
    const folder = this.#folders.get(folderOf(name)) ?? new Map();
    this.#folders.set(folderOf(name), folder);
    if (folder.has(name)) return folder.get(name).content.equals(bytes);
    folder.set(name, { name, bytes: bytes.length, storedAtMs: this.nowMs, content: Buffer.from(bytes) });
    return true;
  }

  async get(name: string): Promise<Buffer | undefined> {
    await this.#request();
    return this.#folders.get(folderOf(name))?.get(name)?.content;
  }

  async list(folder: string, after = ''): Promise<StoredObject[]> {
    await this.#request();
    const hasSubfolders = /^history\/(\d+\/)?$/.test(folder);
    const paths = hasSubfolders
      ? [...this.#folders.keys()].filter((path) => path.startsWith(folder))
      : [folder];
    const objects = paths.flatMap((path) => [...(this.#folders.get(path)?.values() ?? [])]);
    return objects
      .filter(({ name }) => name > after)
      .sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  async delete(some: readonly string[]): Promise<void> {
    await this.#request();
    for (const name of some) this.#folders.get(folderOf(name))?.delete(name);
  }

  close(): void {}

  #request(): Promise<unknown> {
    this.requests++;
    this.#reply ??= nextTurn().then(() => {
      this.roundTrips++;
      this.#reply = undefined;
    });
    return this.#reply;
  }
}

/** The real `Archive` and `Uploads`. The shards always lead, and their entries and snapshots are filler bytes. */
export class MemoryArchive {
  readonly storage = new MemoryStorage();
  readonly archive = new Archive(this.storage, OPTIONS);
  /** The size of the next snapshot of each shard. */
  snapshotBytes = 10;
  /** The cluster version of new entries. */
  version = 1;
  /** How long each entry takes to execute. */
  entryMs = 0;
  /** When each snapshot was taken, by the monotonic clock. */
  readonly snapshotsAtMs: number[] = [];
  /** How far the wall clock of the peers is ahead of the storage. */
  wallAheadMs = 0;
  onBug: (bug: unknown) => void = (bug) => {
    throw bug;
  };
  objects!: Objects;
  timeline!: Timeline;
  uploads!: Uploads;
  readonly #shards: number;
  #monotonicMs = 1;
  #applied: EntryId[] = [];
  readonly clock: Clock = {
    ...processClock,
    now: () => this.#monotonicMs,
    awake: () => this.#monotonicMs,
    wall: () => this.storage.nowMs + this.wallAheadMs,
  };

  constructor(shards: number) {
    this.#shards = shards;
  }

  get target(): Target {
    return { archiveId: this.objects.id, timeline: this.timeline.number };
  }

  /** Starts a cluster in the next timeline, with the newest state or with data of its own, and uploads its first entry. */
  async start(own?: EntryId, { isStranger = false } = {}): Promise<void> {
    this.objects ??= await this.archive.open();
    const shards = this.#shards;
    const bootstrap = bootstrapOf([], { shards, timers: TIMERS, limits: {}, version: 1, isDurable: false });
    const { clusterId, limits, version, logId } = bootstrap;
    const { hashSecret } = isStranger ? bootstrap : (this.timeline ?? bootstrap);
    const writer = { name: 'a', runId: clusterId, intervalMs: OPTIONS.intervalMs };
    const owner = { ...writer, clusterId };
    const start = own ? 'snapshots' : this.timeline ? await this.newestState() : 'empty';
    const number = (this.timeline?.number ?? 0) + 1;
    this.timeline = { number, owner, start, term: own?.term, shards, limits, version, hashSecret, logId };
    await this.objects.putTimeline(this.timeline);
    const { target } = this;
    const ownership = {
      target,
      prunable: target,
      problem: undefined,
      isInDoubt: false,
      isRewound: false,
      beginsWithSnapshots: own !== undefined,
      invalidate() {},
    };
    const callbacks = {
      onFork: () => {},
      onChange: () => uploads.tick(),
      onBug: (bug: unknown) => this.onBug(bug),
    };
    const { archive, clock } = this;
    const uploads: Uploads = new Uploads({
      archive,
      options: OPTIONS,
      writer,
      peers: { runs: [] },
      shardCount: shards,
      clock,
      ownership,
      ...callbacks,
    });
    this.uploads = uploads;
    this.#applied = [];
    for (let shard = 0; shard < shards; shard++)
      uploads.add(this.#openShard(shard, own ?? startOf(this.timeline, shard) ?? NO_ENTRY));
    uploads.start();
    await this.run(0);
  }

  /** Returns what a restore would load. */
  async newestState() {
    return newestState(this.objects, this.timeline, await this.objects.newestManifest(this.timeline.number));
  }

  /** Applies one entry in each shard. */
  write(): void {
    for (const [shard, { term, index }] of this.#applied.entries())
      this.#applied[shard] = { term, index: index + 1 };
  }

  /** Lets time pass, and then waits until the uploads and the retention have nothing left to do. */
  async run(ms: number): Promise<void> {
    this.#monotonicMs += ms;
    this.storage.nowMs += ms;
    this.uploads.tick();
    await this.storage.idle();
  }

  /** Writes once in each period of `stepMs`. */
  async work(ms: number, stepMs = 12 * HOUR_MS): Promise<void> {
    for (let doneMs = 0; doneMs < ms; doneMs += stepMs) {
      this.write();
      await this.run(stepMs);
    }
  }

  #openShard(shard: number, base: EntryId): UploadedShard {
    const [applied, clock] = [this.#applied, this.clock];
    const term = Math.max(1, base.term);
    applied[shard] = { term, index: base.index + 1 };
    const machine = {
      get applied() {
        return applied[shard]?.index;
      },
      appliedTerm: term,
      workMsAfter: (index: number) => this.entryMs * ((applied[shard]?.index ?? 0) - index),
      terms: [{ index: base.index + 1, term }],
      save: () => ({ time: { wallMs: clock.wall() } }),
    };
    const termAt = (index: number) =>
      index > base.index ? term : index === base.index ? base.term : undefined;
    const raft = {
      base,
      term,
      leader: 1,
      leads: true,
      termAt,
      bytesAfter: () => 0,
      configurationAt: () => ({ version: { current: this.version } }),
    };
    const hooks = {
      mayUpload: true,
      hasKeys: true,
      snapshotFields: () => ({}),
      isNewGeneration: () => false,
    };
    const excerpt = (_: number, lastIndex: number) => ({
      bytes: Buffer.alloc(12),
      lastIndex,
      lastCrc: 0,
      wallMs: clock.wall(),
    });
    return {
      shard,
      clock,
      machine,
      driver: { leads: true, raft, hooks, holdApply() {} },
      replicated: { base, applied: 0, native: { excerpt, entry: () => null } },
      snapshots: {},
      store: {
        unlessLocked: <R>(step: () => R) => step(),
        io: { isSaving: () => false },
        stream: (_: number, entryId: EntryId) => this.#snapshot(entryId),
      },
    } as unknown as UploadedShard;
  }

  #snapshot(entryId: EntryId) {
    this.snapshotsAtMs.push(this.#monotonicMs);
    let left = this.snapshotBytes;
    const read = async (bytesMax = OBJECT_BYTES) => {
      const chunk = Buffer.alloc(Math.min(left, bytesMax));
      left -= chunk.length;
      return chunk;
    };
    return { entryId, stream: { read, bufferedBytes: () => 0, close: async () => {} } };
  }
}
