/** Deletes the objects that no moment within the retention needs (rule B9). */
import type { RestorePoint } from '../log/archive-origin.js';
import { isBase, ShardHistory } from './history.js';
import { folders, type LogObject, numbered, partsOf, type SnapshotObject } from './layout.js';
import type { Objects } from './objects.js';
import type { StoredObject } from './storage/storage.js';

/** A timeline, and when it began by the clock of the storage. */
interface Begun {
  readonly number: number;
  readonly shards: number;
  readonly storedAtMs: number;
}

/**
 * Deletes what is older than `retentionMs`, unless a newer state needs it. Ages count back from the newest status, so the
 * clock of a peer has no effect. Does nothing unless `owned` is the present timeline.
 */
export async function prune(objects: Objects, owned: number, retentionMs: number): Promise<void> {
  const timelines: Begun[] = [];
  for (const listed of numbered(await objects.storage.list(folders.timelines)))
    timelines.push({ ...listed, shards: (await objects.timeline(listed.number)).shards });
  const status = await objects.newestStatus(owned);
  if (timelines.at(-1)?.number !== owned || status === undefined) return;
  const cutoffMs = status.storedAtMs - retentionMs;
  for (let shard = 0; timelines.some(({ shards }) => shard < shards); shard++) {
    const withShard = timelines.filter(({ shards }) => shard < shards);
    const expired = await expiredOf(objects, new ShardHistory(objects, shard), withShard, cutoffMs);
    // The listings have taken time. A successor may have begun meanwhile, and may need an older state.
    if (expired.length > 0 && (await objects.newestTimeline())?.timeline.number !== owned) return;
    // A snapshot goes before its parts, so that an interruption never leaves one that looks complete.
    for (const names of expired) await objects.storage.delete(names);
  }
}

/** Returns the names of the expired objects of one shard: first those of snapshots and log objects, and then the parts. */
async function expiredOf(
  objects: Objects,
  history: ShardHistory,
  timelines: readonly Begun[],
  cutoffMs: number,
): Promise<string[][]> {
  const all: (SnapshotObject | LogObject)[] = [];
  const parts: StoredObject[] = [];
  const roots: RestorePoint[] = [];
  for (const [at, { number }] of timelines.entries()) {
    for (const object of await history.all(number)) all.push(object);
    for (const part of await objects.storage.list(folders.parts({ timeline: number, shard: history.shard })))
      parts.push(part);
    // The last state of a timeline has lasted until the next one began, however old its objects are.
    const isRecent = (timelines[at + 1]?.storedAtMs ?? cutoffMs) >= cutoffMs;
    const last = isRecent ? await history.newestRestorable(number) : undefined;
    if (last !== undefined) roots.push(last);
  }
  const isOld = ({ storedAtMs }: StoredObject) => storedAtMs < cutoffMs;
  for (const log of all)
    if (log.kind === 'log' && !isOld(log)) roots.push({ ...log, end: log.from, index: log.from.index });
  const needed = await neededBy(history, roots);
  const isExpired = (object: StoredObject) => isOld(object) && !needed.has(object.name);
  const snapshots = all.filter((object) => object.kind === 'snapshot');
  for (const kept of snapshots) if (!isExpired(kept)) for (const name of partsOf(kept)) needed.add(name);
  // A part without a snapshot is left from a failed upload, unless that upload still runs. A later snapshot proves the former.
  const settledMs = snapshots.reduce((latest, { storedAtMs }) => Math.max(latest, storedAtMs), 0);
  const settled = parts.filter(({ storedAtMs }) => storedAtMs <= settledMs);
  const batches = [all, settled].map((some) => some.filter(isExpired).map(({ name }) => name));
  return batches.filter((names) => names.length > 0);
}

/** Returns the names of the objects that the restore of any of `points` reads. */
async function neededBy(history: ShardHistory, points: readonly RestorePoint[]): Promise<Set<string>> {
  const needed = new Set<string>();
  for (const point of points) {
    for await (const step of history.backwards(point)) {
      if ('name' in step && needed.has(step.name)) break;
      if ('name' in step) needed.add(step.name);
      if (isBase(step)) break;
    }
  }
  return needed;
}
