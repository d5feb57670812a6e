/** Snapshots for replicas. They pass through a temporary file, so that a slow replica does not delay writers. */
import { closeSync, createReadStream, openSync, type ReadStream, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { openPrivateSync } from '../../files/private-files.js';
import { temporaryBackupPath } from '../../files/temporary-files.js';
import { type NativeSnapshot, native } from '../../native/addon.js';
import { saveSnapshot, takeSnapshot } from '../../rdb/save.js';
import type { ServerContext } from '../client.js';

const PIECE_BYTES = 512 * 1024;

/** An RDB file without a name. It exists until `content` is destroyed. */
export interface SnapshotFile {
  /** The offset of the first command after the snapshot. */
  readonly offset: number;
  readonly bytes: number;
  readonly content: ReadStream;
}

/** A backup omits nothing, so unless the client has chosen a version, expiring hash fields need that of Redis 7.4. */
function takeBackup(keyspaces: readonly number[], version: number | undefined): NativeSnapshot | undefined {
  if (version !== undefined) return takeSnapshot(keyspaces, { version });
  try {
    return takeSnapshot(keyspaces, {});
  } catch {
    return takeSnapshot(keyspaces, { version: 12 });
  }
}

/** Saves all shards at a single point in time, for the attached replicas or as a backup. */
export async function saveSnapshotFile(
  { keyspaces, settings }: ServerContext,
  { isBackup, rdbVersion }: { readonly isBackup?: boolean; readonly rdbVersion?: number },
  signal: AbortSignal,
): Promise<SnapshotFile> {
  const path = temporaryBackupPath(settings.get('dir') || tmpdir());
  let offset = 0;
  const take = () => {
    const snapshot = isBackup ? takeBackup(keyspaces, rdbVersion) : native.backlogSnapshot(keyspaces);
    if (!snapshot) return undefined;
    offset = snapshot.backlogOffset;
    return { snapshot, path, inPlace: true };
  };
  // The calls are synchronous, because this thread may end directly after its last connection.
  const fd = openPrivateSync(path, 'wx+');
  const unlink = (): void => {
    try {
      rmSync(path);
    } catch {
      // The next start removes a file that is left in the data directory.
    }
  };
  signal.addEventListener('abort', unlink);
  try {
    const { bytes } = await saveSnapshot(keyspaces, take, { signal });
    return { offset, bytes, content: createReadStream(path, { fd, highWaterMark: PIECE_BYTES }) };
  } catch (error) {
    closeSync(fd);
    throw error;
  } finally {
    signal.removeEventListener('abort', unlink);
    unlink();
  }
}

/**
 * Saves a cluster with spread data as a backup. The application's thread does it, so that this backup takes turns with
 * its others. With `stale`, the result has the greatest possible age of the data.
 */
export async function saveSpreadFile(
  { store, settings }: ServerContext,
  { rdbVersion, stale }: { readonly rdbVersion?: number; readonly stale: boolean },
  signal: AbortSignal,
): Promise<SnapshotFile & { readonly stalenessMs: number | undefined }> {
  const path = temporaryBackupPath(settings.get('dir') || tmpdir());
  const abort = (): void => void store.abortBackup(path).catch(() => {});
  signal.addEventListener('abort', abort);
  try {
    const options = { stale, ...(rdbVersion !== undefined && { version: rdbVersion }) };
    const { bytes, stalenessMs } = await store.saveBackup(path, options);
    const content = createReadStream(path, { fd: openSync(path, 'r'), highWaterMark: PIECE_BYTES });
    return { offset: 0, bytes, content, stalenessMs };
  } finally {
    signal.removeEventListener('abort', abort);
    // The call is synchronous, because this thread may end directly after its last connection.
    rmSync(path, { force: true });
  }
}
