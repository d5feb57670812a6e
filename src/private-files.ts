/**
 * Creates the files and directories that contain data. Only their owner can read them: a local user with a snapshot
 * needs no password, and a library cannot ask the application to change its umask. A file or directory that exists
 * keeps its mode, so an operator can share it on purpose. `test/tidy.test.ts` keeps other code from creating any.
 */
import { mkdirSync, openSync } from 'node:fs';
import { type FileHandle, mkdir, open } from 'node:fs/promises';

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

/** Opens a file with the flags of `fs.open`. If they create the file, it is private. */
export function openPrivate(path: string, flags: string): Promise<FileHandle> {
  return open(path, flags, FILE_MODE);
}

/** Like {@link openPrivate}. Returns the descriptor. */
export function openPrivateSync(path: string, flags: string | number): number {
  return openSync(path, flags, FILE_MODE);
}

/** Creates a private directory. Its parent must exist. */
export async function mkdirPrivate(path: string): Promise<void> {
  await mkdir(path, DIRECTORY_MODE);
}

/** Like {@link mkdirPrivate}. */
export function mkdirPrivateSync(path: string): void {
  mkdirSync(path, DIRECTORY_MODE);
}
