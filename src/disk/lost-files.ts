/** The directories in which a repair or a recovery keeps the files that it replaces. */
import { join } from 'node:path';
import { renameSync } from '../platform/files.ts';
import { fileError, makeDirectory, syncDirectory } from './durable-file.ts';

/** Matches the name of such a directory. */
export const lostName = /^lost-[0-9TZ]+$/;

/** Returns a new directory inside a data directory, for the files that a repair or a recovery replaces. */
export function lostDirectory(dir: string, nowMs: number): string {
  return join(dir, `lost-${new Date(nowMs).toISOString().replaceAll(/[-:.]/g, '')}`);
}

/**
 * Moves identity and logs to a new directory inside `dir`, and returns its path. Sorting puts the identity
 * first, and each move is synced before the next. A crash meanwhile leaves logs without an identity, which
 * are always refused, so the next start repeats the repair (rule C10).
 */
export function moveLostFiles(dir: string, names: string[], nowMs: number): string {
  const lost = lostDirectory(dir, nowMs);
  try {
    makeDirectory(lost);
    for (const name of names.sort()) {
      renameSync(join(dir, name), join(lost, name));
      syncDirectory(lost);
      syncDirectory(dir);
    }
  } catch (error) {
    throw fileError('move the old files to', lost, error);
  }
  return lost;
}
