/** Tests what a restore needs from the storage, besides the backups (rule B1). */
import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { folders } from './layout.ts';
import type { Objects } from './objects.ts';

/** The result of {@link probe}. */
export interface Probed {
  /** The storage's current time. */
  readonly nowMs: number;
  /** Why no cluster may begin a timeline on this server. */
  readonly refusal: string | undefined;
  /** Why the probe could not be deleted. That stops retention, but not a restore. */
  readonly deleteError: unknown;
}

/** Stores an object under the random `id`, tries to overwrite it, and deletes it. Rejects if it cannot be stored. */
export async function probe({ storage, location }: Objects, id: string): Promise<Probed> {
  const name = `${folders.probes}${id}`;
  await storage.put(name, Buffer.from('first'));
  const refusal = (await storage.put(name, Buffer.from('second')))
    ? `${location} ignores If-None-Match, so two clusters could overwrite each other's backups. Use another server`
    : undefined;
  const stored = (await storage.list(folders.probes)).find((object) => object.name === name);
  const deleteError = await storage.delete([name]).catch((error: unknown) => {
    rethrowBug(error);
    return error;
  });
  if (stored === undefined)
    throw new HoldfastError('IO', `${location} does not list an object that it has just stored`);
  return { nowMs: stored.storedAtMs, refusal, deleteError };
}
