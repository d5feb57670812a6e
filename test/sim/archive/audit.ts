/** Looks into the archive after each change, and checks what a restore would give at that moment (rules B3, B6 and B9). */
import { Archive } from '../../../src/cluster/archive/archive.ts';
import { isBase, ShardHistory, type Step } from '../../../src/cluster/archive/history.ts';
import {
  compareEntryIds,
  folders,
  type LogObject,
  type Manifest,
  NO_ENTRY,
  names,
  newestEntryId,
  numbered,
  objectsIn,
  partsOf,
  type Timeline,
} from '../../../src/cluster/archive/layout.ts';
import type { Objects, StoredManifest } from '../../../src/cluster/archive/objects.ts';
import { newestState } from '../../../src/cluster/archive/restore-plan.ts';
import { MANIFEST } from '../../../src/cluster/archive/shapes.ts';
import { entriesOf } from '../../../src/cluster/backup/replay.ts';
import type { RestoredStart, RestorePoint } from '../../../src/disk/archive-origin.ts';
import type { BootstrapRecord } from '../../../src/disk/identity.ts';
import type { CheckedBackupOptions } from '../../../src/options/backup.ts';
import type { EntryId, Term } from '../../../src/raft/types.ts';
import { check } from '../checkers/violation.ts';
import type { World } from '../world.ts';
import type { Bucket, Sender } from './bucket.ts';
import { Histories, textOf } from './histories.ts';
import { Losses, objectsOf } from './losses.ts';
import { type Store, storeOf } from './stores.ts';

/** The clock of the storage has whole seconds, so the retention can end this much earlier. */
const CLOCK_STEP_MS = 1_000;

const endKey = (shard: number, { timeline, end }: Pick<RestorePoint, 'timeline' | 'end'>) =>
  `${timeline}/${shard}/${end.term}/${end.index}`;

/** The present timeline at one moment. */
export interface Finding {
  readonly atMs: number;
  readonly timeline: Timeline;
  readonly manifest: StoredManifest | undefined;
  /** The store that has begun the timeline, or has resumed it last. Undefined after a rewind. */
  readonly writer: Store | undefined;
  /** By shard: the newest state. Undefined while a timeline lacks its first snapshot. */
  readonly tips: readonly (RestorePoint | undefined)[];
  /** B6: the timeline that a restore has to load. Undefined with `isShort`. */
  readonly source: number | undefined;
  /** B6: whether a bootstrap has to be refused, because committed writes have not arrived or are lost. */
  readonly isShort: boolean;
  /** By shard: whether a lost object keeps a restore from reaching the newest state, or what the manifest calls archived. */
  readonly isDamaged: readonly boolean[];
}

/** What the checkers know of the archive, and of the clusters that write to it. */
export class Audit {
  /** One for each change of the archive, the newest last. */
  readonly findings: Finding[] = [];
  readonly #world: World;
  readonly #bucket: Bucket;
  readonly #options: CheckedBackupOptions;
  /** By store and shard. */
  readonly #histories = new Map<Store | undefined, readonly Histories[]>();
  /** By timeline: the stores that have been its writer, in their order. */
  readonly #writers = new Map<number, Store[]>();
  /** Who has stored each log object and snapshot, by its name and by {@link endKey}. */
  readonly #authors = new Map<string, Store | undefined>();
  readonly #timelines = new Map<number, Timeline>();
  readonly losses = new Losses(this.#timelines);
  /** For each loss: puts the chain back that the object belonged to. */
  readonly #putBacks: (() => void)[] = [];
  /** The states that have been the newest one of their shard, and since when. */
  #retained: { readonly atMs: number; readonly shard: number; readonly point: RestorePoint }[] = [];
  /** The newest restorable state after the last change of the archive. */
  #restorable: readonly RestorePoint[] = [];

  constructor(world: World, bucket: Bucket, options: CheckedBackupOptions) {
    this.#world = world;
    this.#bucket = bucket;
    this.#options = options;
  }

  /** Undefined while the archive is empty. */
  get newest(): Finding | undefined {
    return this.findings.at(-1);
  }

  /** Returns the objects of the archive, which must have its id already. */
  open(): Promise<Objects> {
    return new Archive(this.#bucket.direct, this.#options).open();
  }

  historiesOf(store: Store | undefined, shard: number): Histories {
    const histories = this.#histories.get(store)?.[shard];
    if (histories === undefined) throw new RangeError(`no shard ${shard} of store ${store}`);
    return histories;
  }

  /** Returns the cluster that has begun a timeline. */
  ownerOf(timeline: number): string | undefined {
    return this.#timelines.get(timeline)?.owner?.clusterId;
  }

  /** Returns the state of each shard in the newest timeline in which all shards have one. */
  async newestRestorable(): Promise<RestorePoint[] | undefined> {
    const objects = await this.open();
    for (const { number } of (await objects.timelines()).reverse()) {
      const histories = ShardHistory.ofShards(objects, (await objects.timeline(number)).shards);
      const points = await Promise.all(histories.map((history) => history.newestRestorable(number)));
      if (points.every((point) => point !== undefined)) return points;
    }
    return undefined;
  }

  /** B9: no change of the archive makes the newest restorable state older. */
  async #checkRestorable(): Promise<void> {
    const points = (await this.newestRestorable()) ?? [];
    for (const [shard, before] of this.#restorable.entries()) {
      const { timeline = 0, end = NO_ENTRY } = points[shard] ?? {};
      const text = () =>
        `shard ${shard} goes back from ${textOf(before.end)} in timeline ${before.timeline} to ${textOf(end)} in timeline ${timeline}`;
      check(
        (timeline - before.timeline || compareEntryIds(end, before.end)) >= 0,
        'newest restorable state',
        text,
      );
    }
    this.#restorable = points;
  }

  /** A cluster is bootstrapped. Its shards have to begin with the states that its record names. */
  bootstrapped(bootstrap: BootstrapRecord): void {
    const histories = Array.from({ length: bootstrap.shards }, (_, shard) => {
      const point = bootstrap.origin?.restored?.points[shard];
      return new Histories(bootstrap, shard, point && this.#digestAt(shard, point));
    });
    this.#histories.set(bootstrap.clusterId, histories);
  }

  /** `store` continues with the data that `original` has, whose shards are in these terms. */
  forked(original: Store | undefined, store: Store | undefined, terms: readonly Term[]): void {
    this.#histories.set(
      store,
      terms.map((term, shard) => this.historiesOf(original, shard).forkAfter(term)),
    );
  }

  /** H13: a recovery with `copies` continues the logs of its ancestor in a new generation, so they can share their histories. */
  continued({ clusterId, ancestors = [], recovery }: BootstrapRecord): void {
    if (recovery === undefined || this.#histories.has(clusterId)) return;
    const known = ancestors.map((id) => this.#histories.get(id)).find(Boolean);
    this.#histories.set(clusterId, known ?? []);
  }

  /** A rewound timeline has no owner, and no other state than its start. */
  #digestAt(shard: number, { timeline, end }: RestorePoint): string {
    const { owner, start } = this.#timelines.get(timeline) as Timeline;
    const parent = owner === undefined && typeof start !== 'string' ? start.points[shard] : undefined;
    if (parent !== undefined) return this.#digestAt(shard, parent);
    const author = this.#authors.get(endKey(shard, { timeline, end })) ?? this.#writers.get(timeline)?.[0];
    return this.historiesOf(author, shard).digestAt(end);
  }

  /** A new object exists. */
  async stored(name: string, sender: Sender | undefined): Promise<void> {
    const [, number, kind] = /^history\/(\d+)\/(?:shard-\d+\/)?(\w+)\//.exec(name) ?? [];
    const timeline = Number(number);
    // The manifest 0 comes before its timeline.
    if (name === names.manifest(timeline, 0) || (kind === undefined && !/^timelines\/\d+$/.test(name)))
      return;
    if (sender !== undefined) {
      if (kind === undefined) await this.#begun(Number(name.slice(folders.timelines.length)), sender);
      else if (kind === 'manifest') await this.#renewed(name, timeline, sender);
      else await this.#uploaded(name, timeline, sender);
    }
    if (kind !== 'parts') await this.#inspect();
  }

  async #begun(number: number, { peer }: Sender): Promise<void> {
    const { owner } = await (await this.open()).timeline(number);
    this.#writers.set(number, [storeOf(peer, owner?.clusterId) as Store]);
  }

  /** B4: a store becomes the writer of its cluster's timeline by storing the newest manifest. */
  async #renewed(name: string, timeline: number, { peer, bootstrap }: Sender): Promise<void> {
    const objects = await this.open();
    const owner = this.ownerOf(timeline);
    if (bootstrap?.clusterId !== owner) {
      // A new cluster stores the last manifest of the previous one. A survivor may complete a manifest from before its recovery.
      const { runId } = (await objects.findJson(name, MANIFEST)) ?? {};
      const isSurvivor = bootstrap?.ancestors?.includes(owner ?? '') === true && runId === peer.runId;
      return check(
        runId === bootstrap?.clusterId || isSurvivor,
        'one owner',
        () => `${peer.id} stores ${name} for another cluster`,
      );
    }
    const [writers = [], store] = [this.#writers.get(timeline), storeOf(peer, owner) as Store];
    if (
      writers.at(-1) !== store &&
      numbered(await objects.storage.list(folders.manifest(timeline))).at(-1)?.name === name
    )
      writers.push(store);
  }

  /** B4: only a writer uploads. The requests of a previous one can still arrive. */
  async #uploaded(name: string, timeline: number, { peer, bootstrap }: Sender): Promise<void> {
    const store = storeOf(peer, bootstrap?.clusterId) as Store;
    // A snapshot from before a recovery stores parts until the next tick cancels it.
    const stores = name.includes('/parts/') ? [store, ...(bootstrap?.ancestors ?? [])] : [store];
    const isWriter = stores.some((one) => this.#writers.get(timeline)?.includes(one));
    if (bootstrap !== undefined) this.continued(bootstrap);
    check(isWriter, 'one owner', () => `${peer.id} stores ${name} for another store`);
    for (const object of objectsIn([{ name, bytes: 0, storedAtMs: 0 }])) {
      this.#authors.set(name, store).set(endKey(object.shard, object), store);
      if (object.kind === 'log') await this.#checkEntries(object);
    }
  }

  /** Loses a random object that the newest state of a shard needs. */
  async lose(shard: number): Promise<void> {
    const { random, scheduler } = this.#world;
    const tip = this.newest?.tips[shard];
    const chain = objectsOf((tip && (await new ShardHistory(await this.open(), shard).stepsTo(tip))) ?? []);
    // The last object is the only one whose loss leaves no hole in the chain.
    const loss = random.chance(0.3) ? chain.at(-1) : random.shuffle(chain)[0];
    if (loss === undefined) return;
    this.#world.trace(() => `the archive loses ${loss.name}`);
    this.#putBacks.push(this.#bucket.save(chain.map(({ name }) => name)));
    this.#bucket.lose(loss.name);
    this.losses.add(loss, scheduler.now);
    this.#restorable = [];
    await this.#inspect();
  }

  /** B11: an expiry rule deletes the objects above this age, of which no retained state may need any. */
  async expire(ageMs: number): Promise<void> {
    this.#world.trace(() => `the archive expires the objects that are older than ${ageMs} ms`);
    this.#bucket.expire(ageMs);
    const plan = await new Archive(this.#bucket.direct, { ...this.#options, readOnly: true })
      .plan()
      .catch(String);
    check(typeof plan !== 'string', 'harmless expiry', () => `${plan}`);
    await this.deleted(this.#world.scheduler.now);
  }

  /** The operator puts all lost objects back. */
  async putBack(): Promise<void> {
    for (const putBack of this.#putBacks.splice(0)) putBack();
    await this.#inspect();
  }

  /** B9: objects were deleted. Each state that was reached within the retention must still have all of its objects. */
  async deleted(plannedAtMs: number): Promise<void> {
    // The retention may have listed a snapshot just before its loss, and then rightly deletes the previous one.
    if (plannedAtMs <= this.losses.lastAtMs) this.#restorable = [];
    await this.#inspect();
    const objects = await this.open();
    const sinceMs = this.#world.scheduler.now - this.#options.retentionMs + CLOCK_STEP_MS;
    this.#retained = this.#retained.filter(({ atMs }) => atMs > sinceMs);
    const histories = this.#world.truths.map((_, shard) => new ShardHistory(objects, shard));
    for (const { shard, point } of this.#retained)
      await this.#checkChain(histories[shard] as ShardHistory, point);
  }

  /** B3: a log object is a piece of one history. So any objects that are linked by their entry ids are one, too. */
  async #checkEntries({ name, shard, from, end }: LogObject): Promise<void> {
    const histories = this.historiesOf(this.#authors.get(name), shard);
    let last = from;
    for (const entry of entriesOf(await (await this.open()).get(name), from)) {
      const text = () => `${name} has ${textOf(entry)} after ${textOf(last)}, which no process has applied`;
      check(histories.follows(last, entry), 'real history', text);
      last = entry;
    }
    check(compareEntryIds(last, end) === 0, 'real history', () => `${name} ends with ${textOf(last)}`);
  }

  async #inspect(): Promise<void> {
    const objects = await this.open();
    const { timeline } = (await objects.newestTimeline()) ?? {};
    if (timeline === undefined) return;
    this.#timelines.set(timeline.number, timeline);
    const manifest = await objects.newestManifest(timeline.number);
    const tips: (RestorePoint | undefined)[] = [];
    const isDamaged: boolean[] = [];
    for (const history of ShardHistory.ofShards(objects, timeline.shards)) {
      const tip = await this.#checkTip(history, timeline, manifest);
      const isComplete = tip === undefined || (await this.#checkChain(history, tip));
      const archived = newestEntryId(manifest?.shards[history.shard]?.archived);
      tips.push(tip);
      isDamaged.push(!isComplete || compareEntryIds(newestEntryId(tip?.end), archived) < 0);
    }
    const source = await this.#expectedSource(objects, timeline);
    const isShort = source === undefined;
    const restored = await newestState(objects, timeline, manifest).catch(String);
    const refusal = typeof restored === 'string' ? restored : undefined;
    check((refusal !== undefined) === isShort, 'right refusal', () => refusal ?? 'due writes are given up');
    if (typeof restored !== 'string') this.#checkSource(restored, timeline, source);
    const writer = this.#writers.get(timeline.number)?.at(-1);
    this.findings.push({
      atMs: this.#world.scheduler.now,
      timeline,
      manifest,
      writer,
      tips,
      source,
      isShort,
      isDamaged,
    });
    await this.#checkRestorable();
  }

  /** B6: returns the timeline that a restore has to load without an operator, or undefined if it has to be refused. */
  async #expectedSource(objects: Objects, timeline: Timeline): Promise<number | undefined> {
    const { number, shards, hashSecret } = timeline;
    // The retention deletes the manifests of an expired timeline just before the timeline.
    const manifest = await objects.newestManifest(number).catch(() => null);
    if (manifest === null) return undefined;
    let [isComplete, isUnstarted] = [true, false];
    for (const history of ShardHistory.ofShards(objects, shards)) {
      const tip = await history.tip(number);
      const { archived = NO_ENTRY, due } = manifest?.shards[history.shard] ?? {};
      isUnstarted ||= tip === undefined && archived.index === 0;
      isComplete &&=
        tip !== undefined &&
        compareEntryIds(tip.end, newestEntryId(archived, due)) >= 0 &&
        (await history.stepsTo(tip)) !== undefined;
    }
    if (!isUnstarted) return isComplete ? number : undefined;
    const previous = this.#timelines.get(number - 1);
    return previous?.hashSecret === hashSecret ? this.#expectedSource(objects, previous) : undefined;
  }

  /** B6 and B7: all shards come from one timeline. If that is an earlier one, the restore says so, and reuses no later term. */
  #checkSource(restored: RestoredStart, present: Timeline, source: number | undefined): void {
    const skipped = source === present.number ? undefined : present.number;
    const isRight =
      restored.points.every(({ timeline }) => timeline === source) &&
      restored.skippedTimeline === skipped &&
      (skipped === undefined || restored.term > (present.term ?? Number.POSITIVE_INFINITY));
    check(
      isRight,
      'no silent rollback',
      () => `a restore of timeline ${source} is ${JSON.stringify(restored)}`,
    );
  }

  /** Unless its object is lost, the newest state never goes back, and has all that the manifest calls archived. */
  async #checkTip(history: ShardHistory, { number }: Timeline, manifest: Manifest | undefined) {
    const { shard } = history;
    const tip = await history.tip(number);
    const before = this.newest?.timeline.number === number ? this.newest.tips[shard] : undefined;
    const [end, promised] = [
      tip?.end ?? NO_ENTRY,
      newestEntryId(before?.end, manifest?.shards[shard]?.archived),
    ];
    const text = () =>
      `shard ${shard} of timeline ${number} ends with ${textOf(end)}, not ${textOf(promised)}`;
    check(
      compareEntryIds(newestEntryId(end, this.losses.newestIn(number, shard)), promised) >= 0,
      'archived writes',
      text,
    );
    if (tip === undefined) return undefined;
    if (before === undefined || compareEntryIds(end, before.end) > 0)
      this.#retained.push({ atMs: this.#world.scheduler.now, shard, point: tip });
    return tip;
  }

  /**
   * Follows the steps of a restore, and requires that each begins with the keys with which the previous one has ended.
   * Returns false if the restore needs a lost object.
   */
  async #checkChain(history: ShardHistory, point: RestorePoint): Promise<boolean> {
    const { shard } = history;
    const where = `${textOf(point.end)} in shard ${shard} of timeline ${point.timeline}`;
    const steps = (await history.stepsTo(point)) ?? [];
    const parts = steps.flatMap((step) => (step.kind === 'snapshot' ? partsOf(step) : []));
    const isComplete = steps.length > 0 && parts.every((name) => this.#bucket.has(name));
    if (steps.length === 0 && (await this.losses.explain(history, point))) return false;
    check(isComplete, 'complete archive', () => `an object is missing before ${where}`);
    const digestAt = (step: Step, end: EntryId) =>
      'name' in step
        ? this.historiesOf(this.#authors.get(step.name), shard).digestAt(end)
        : this.#digestAt(shard, { timeline: step.timeline, end, index: end.index });
    let digest: string | undefined;
    for (const step of steps) {
      const end = step.kind === 'empty' ? NO_ENTRY : step.end;
      const from = step.kind === 'log' ? step.from : end;
      const fits = isBase(step) || digest === digestAt(step, from);
      check(fits, 'real history', () => `the steps to ${where} do not fit at ${textOf(from)}`);
      digest = digestAt(step, end);
    }
    check(digest === this.#digestAt(shard, point), 'real history', () => `no steps lead to ${where}`);
    return true;
  }
}
