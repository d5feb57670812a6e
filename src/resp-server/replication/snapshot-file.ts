/** Snapshots for replicas. They pass through a temporary file, so that a slow replica does not delay writers. */

import { closeSync, createReadStream, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { attempt } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { checkCopyIsComplete } from '../../engine/upstream-status.ts';
import { type NativeRdbSnapshot, native } from '../../native/addon.ts';
import { inspect } from '../../native/inspection.ts';
import { openPrivateSync } from '../../platform/private-files.ts';
import { temporaryRdbPath } from '../../platform/temporary-files.ts';
import { mayNeedNewerVersion, saveSnapshot, takeSnapshot } from '../../rdb/save.ts';
import type { ServerContext } from '../client.ts';
import type { SnapshotFile, SnapshotOptions } from '../distribution.ts';

export const PIECE_BYTES = 512 * 1024;

/** A saved file omits nothing, so unless the client has chosen a version, expiring hash fields need that of Redis 7.4. */
function takeForSave(
  keyspaces: readonly number[],
  version: number | undefined,
): NativeRdbSnapshot | undefined {
  if (version !== undefined) return takeSnapshot(keyspaces, { version });
  try {
    return takeSnapshot(keyspaces, {});
  } catch (error) {
    if (!mayNeedNewerVersion(error)) throw error;
    return takeSnapshot(keyspaces, { version: 12 });
  }
}

/**
 * Returns the greatest possible age of this peer's data in milliseconds. Refuses a peer that has never caught up,
 * because it has only a part of the keys, and its file would look complete.
 */
async function knownStaleness(server: ServerContext): Promise<number> {
  const stalenessMs = await server.store.staleness();
  if (!Number.isFinite(stalenessMs))
    throw new HoldfastError('NOT_READY', 'this peer has not caught up since its start; use another peer');
  checkCopyIsComplete(server.keyspaces);
  return Math.ceil(stalenessMs);
}

/** Saves all shards at a single point in time, for the attached replicas or for a client that wants only the file. */
export async function saveSnapshotFile(
  server: ServerContext,
  { isRdbOnly, freshness, rdbVersion, fieldExpiryVersion }: SnapshotOptions,
  signal: AbortSignal,
): Promise<SnapshotFile> {
  const { keyspaces, settings } = server;
  const stalenessMs = isRdbOnly && freshness === 'stale' ? await knownStaleness(server) : undefined;
  signal.throwIfAborted();
  const path = temporaryRdbPath(settings.get('dir') || tmpdir());
  let offset = 0;
  const take = () => {
    const snapshot = isRdbOnly
      ? takeForSave(keyspaces, rdbVersion)
      : native.backlogSnapshot(keyspaces, fieldExpiryVersion);
    if (!snapshot) return undefined;
    offset = snapshot.backlogOffset;
    return { snapshot, path, inPlace: true };
  };
  // The calls are synchronous, because this thread may end directly after its last connection.
  const fd = openPrivateSync(path, 'wx+');
  // The next start removes a file that is left in the data directory.
  const unlink = () => attempt(() => rmSync(path));
  signal.addEventListener('abort', unlink);
  try {
    const { bytes } = await saveSnapshot(keyspaces, () => inspect(take), { signal });
    return {
      offset,
      bytes,
      stalenessMs,
      content: createReadStream(path, { fd, highWaterMark: PIECE_BYTES }),
    };
  } catch (error) {
    closeSync(fd);
    throw error;
  } finally {
    signal.removeEventListener('abort', unlink);
    unlink();
  }
}
