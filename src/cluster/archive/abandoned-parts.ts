/** Deletes the parts of snapshots that will never be completed, for example after a crash (rule B9). */
import { isEarlierObject } from './earlier-layout.ts';
import { folders, type ListedTimeline, type Place, partsIn, snapshotsIn } from './layout.ts';
import { type Objects, unlessDamaged } from './objects.ts';

/**
 * An upload counts as abandoned when its newest part is this old. The uploader gives up after half of this time, which leaves
 * the other half for a request that is still in flight.
 */
export const ABANDONED_MS = 20 * 60_000;

/**
 * Limits the search for abandoned snapshot parts in timelines that a restore, rewind or takeover has superseded. Each
 * is searched for `forMs`, so that the hourly retention pass sees it. Only the newest `timelines` are searched, so that
 * a burst of restarts stays cheap. Missed parts are deleted when their whole timeline expires.
 */
const EARLIER = { forMs: 2 * 3_600_000, timelines: 8 } as const;

/**
 * When a timeline began, and when a restore, rewind or takeover began the next one, by the storage's clock. The current
 * timeline ends at infinity.
 */
export interface Lifetime extends ListedTimeline {
  readonly endedAtMs: number;
}

/**
 * Deletes the parts of abandoned snapshot uploads in the current timeline (the last of `lifetimes`) and in recently
 * superseded ones.
 */
export async function deleteAbandonedParts(
  objects: Objects,
  lifetimes: readonly Lifetime[],
  nowMs: number,
): Promise<void> {
  const beforeMs = nowMs - ABANDONED_MS;
  const earlier = lifetimes.filter(
    ({ endedAtMs }) => endedAtMs < beforeMs && endedAtMs >= beforeMs - EARLIER.forMs,
  );
  const present = lifetimes.slice(-1).filter(({ beganAtMs }) => beganAtMs < beforeMs);
  for (const { number: timeline } of [...present, ...earlier.slice(-EARLIER.timelines).reverse()]) {
    // If the `timelines/N` record is damaged, the shard count is unknown, so skip these backups. `prune` reports the
    // damage when it searches for expired objects.
    const { shards = 0 } = (await objects.timeline(timeline).catch(unlessDamaged)) ?? {};
    const places = Array.from({ length: shards }, (_, shard) => ({ timeline, shard }));
    await Promise.all(places.map((place) => deleteIn(objects, place, beforeMs)));
  }
}

async function deleteIn({ storage }: Objects, place: Place, beforeMs: number): Promise<void> {
  const parts = partsIn(await storage.list(folders.parts(place)));
  const running = new Set(parts.filter(({ storedAtMs }) => storedAtMs >= beforeMs).map(({ id }) => id));
  const stopped = parts.filter(({ id }) => !running.has(id));
  if (stopped.length === 0) return;
  const listing = await storage.list(folders.snapshots(place));
  // The parts of a snapshot whose name this release cannot parse would look abandoned (rule V8).
  if (listing.some(isEarlierObject)) return;
  const complete = new Set(snapshotsIn(listing, place).map(({ id }) => id));
  const abandoned = stopped.filter(({ id }) => !complete.has(id));
  if (abandoned.length > 0) await storage.delete(abandoned.map(({ name }) => name));
}
