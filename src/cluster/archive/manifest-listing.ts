/**
 * Lists the manifests of a timeline. In a versioned bucket, every replaced manifest leaves a delete marker, which the server
 * has to skip in each later listing. So a listing starts where the previous one found its first manifest.
 */
import { folders, names, numbered } from './layout.ts';
import type { ObjectStorage } from './storage/storage.ts';

/** For each storage, the lowest manifest number in the last listing, keyed by archive id and timeline. */
const lowestNumbers = new WeakMap<ObjectStorage, Map<string, number>>();

/** Returns the manifests of `timeline` in the archive `id`, oldest first. */
export async function listManifests(
  { storage, id }: { readonly storage: ObjectStorage; readonly id: string },
  timeline: number,
): Promise<ReturnType<typeof numbered>> {
  const lowest = lowestNumbers.getOrInsertComputed(storage, () => new Map());
  const key = `${id}/${timeline}`;
  const folder = folders.manifest(timeline);
  const first = lowest.get(key) ?? 0;
  let listed = first === 0 ? [] : numbered(await storage.list(folder, names.manifest(timeline, first - 1)));
  // The archive may have lost its newest manifests, or may have been replaced by an older copy.
  if (listed.length === 0) listed = numbered(await storage.list(folder));
  lowest.set(key, listed[0]?.number ?? 0);
  return listed;
}

/** Makes the next listings complete. A delayed put can store a manifest below the first one, which must be deleted too. */
export function forgetListings(storage: ObjectStorage): void {
  lowestNumbers.delete(storage);
}
