/** Temporary files that remain if a process is killed, and that the next start removes. */
import { randomUUID } from 'node:crypto';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { performance } from './timers.js';

const BACKUP = 'holdfast-backup-';

/** Returns a new path that {@link removeLeftBackups} recognizes. */
export function temporaryBackupPath(dir: string): string {
  return join(dir, `${BACKUP}${randomUUID()}.rdb`);
}

/** Removes the temporary files of backups that an earlier process has left. */
export function removeLeftBackups(dir: string): Promise<void> {
  return removeLeftFiles(dir, (name) => name.startsWith(BACKUP));
}

/** Removes the temporary files that an earlier process has left. Newer files belong to this process. */
export async function removeLeftFiles(dir: string, isTemporary: (name: string) => boolean): Promise<void> {
  for (const name of await readdir(dir)) {
    const path = join(dir, name);
    if (isTemporary(name) && (await stat(path)).mtimeMs < performance.timeOrigin)
      await rm(path, { force: true });
  }
}
