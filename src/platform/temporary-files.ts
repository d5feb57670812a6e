/** Temporary files that remain if a process is killed, and that the next start removes. */
import { randomUUID } from 'node:crypto';
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { performance } from '../base/timers.ts';

const RDB_PREFIX = 'holdfast-rdb-';

/** Returns a new path that {@link removeLeftRdbFiles} recognizes. */
export function temporaryRdbPath(dir: string): string {
  return join(dir, `${RDB_PREFIX}${process.pid}-${randomUUID()}.rdb`);
}

/**
 * Removes the temporary RDB files that other processes have left.
 *
 * @param isRunning - Whether a process with this id shares `dir`, and may still write its files.
 */
export async function removeLeftRdbFiles(dir: string, isRunning: (pid: number) => boolean): Promise<void> {
  for (const name of await readdir(dir)) {
    if (!name.startsWith(RDB_PREFIX)) continue;
    const path = join(dir, name);
    const pid = Number.parseInt(name.slice(RDB_PREFIX.length), 10);
    // In a container, each start can have the same id, so only the time tells whether this process has written the file.
    const isLeft =
      pid === process.pid ? (await stat(path)).mtimeMs < performance.timeOrigin : !isRunning(pid);
    if (isLeft) await rm(path, { force: true });
  }
}

/** Removes the temporary files that an earlier process has left. Newer files belong to this process. */
export async function removeLeftFiles(dir: string, isTemporary: (name: string) => boolean): Promise<void> {
  for (const name of await readdir(dir)) {
    const path = join(dir, name);
    if (isTemporary(name) && (await stat(path)).mtimeMs < performance.timeOrigin)
      await rm(path, { force: true });
  }
}
