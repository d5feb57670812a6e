/**
 * Creates the files and directories that contain data. Only their owner can read them: a local user with a snapshot
 * needs no password, and a library cannot ask the application to change its umask. A file or directory that exists
 * keeps its mode, so an operator can share it on purpose. `test/tidy.test.ts` keeps other code from creating any.
 */
import { mkdirSync, openSync } from 'node:fs';
import { type FileHandle, mkdir, open } from 'node:fs/promises';
import { native } from './native/addon.js';
import { isWindows } from './platform/system.js';

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

/** Whether `open` creates a missing file with these flags. */
const creates = (flags: string | number): boolean => flags !== 'r' && flags !== 'r+';

/**
 * Windows ignores modes, and a folder such as `C:\data` passes on its access for all users. An error is ignored, because
 * a file system without access lists, such as FAT, also ignores modes on the other systems.
 */
export function restrictAccess(path: string): void {
  if (isWindows) native.makePrivate(path);
}

/** Opens a file with the flags of `fs.open`. If they create the file, it is private. */
export async function openPrivate(path: string, flags: string): Promise<FileHandle> {
  const file = await open(path, flags, FILE_MODE);
  if (creates(flags)) restrictAccess(path);
  return file;
}

/** Like {@link openPrivate}. Returns the descriptor. */
export function openPrivateSync(path: string, flags: string | number): number {
  const fd = openSync(path, flags, FILE_MODE);
  if (creates(flags)) restrictAccess(path);
  return fd;
}

/** Creates a private directory. Its parent must exist. */
export async function mkdirPrivate(path: string): Promise<void> {
  await mkdir(path, DIRECTORY_MODE);
  restrictAccess(path);
}

/** Like {@link mkdirPrivate}. */
export function mkdirPrivateSync(path: string): void {
  mkdirSync(path, DIRECTORY_MODE);
  restrictAccess(path);
}
