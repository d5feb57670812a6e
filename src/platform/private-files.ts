/**
 * Creates the files and directories that contain data. Only their owner can read them: a local user with a snapshot
 * needs no password, and a library cannot ask the application to change its umask. A file or directory that exists
 * keeps its mode, so an operator can share it on purpose. A symbolic link is never opened (rule I8). `tools/lint/public-files.grit` keeps
 * other code from creating any file.
 */
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs';
import { type FileHandle, mkdir, open } from 'node:fs/promises';
import { native } from '../native/addon.ts';
import { type OpenFlags, withoutFollowing } from './files.ts';
import { isWindows } from './system.ts';

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

/** Whether `open` creates a missing file with these flags. */
const creates = (flags: OpenFlags): boolean => flags !== 'r' && flags !== 'r+';

/**
 * Windows ignores modes, and a folder such as `C:\data` passes on its access for all users. An error is ignored, because
 * a file system without access lists, such as FAT, also ignores modes on the other systems.
 */
function restrictAccess(path: string): void {
  if (isWindows) native.makePrivate(path);
}

/**
 * On Windows, creates the missing file that `flags` would create, and returns the flags that open it. Windows checks the
 * access list only when a file is opened. So if Node.js created the file, another user could open it before it has its
 * list, and read it later. After an error, such as an existing file, the flags stay the same and `open` decides.
 */
function createAhead(path: string, flags: OpenFlags): OpenFlags {
  if (!isWindows || !creates(flags) || native.createPrivate(path) !== 0) return flags;
  return typeof flags === 'string' ? (flags.replace('x', '') as OpenFlags) : flags;
}

/** Opens a file with the flags of `fs.open`. If they create the file, it is private. */
export async function openPrivate(path: string, flags: OpenFlags): Promise<FileHandle> {
  const file = await open(path, withoutFollowing(createAhead(path, flags)), FILE_MODE);
  if (creates(flags)) restrictAccess(path);
  return file;
}

/** Like {@link openPrivate}. Returns the descriptor. */
export function openPrivateSync(path: string, flags: OpenFlags): number {
  const fd = openSync(path, withoutFollowing(createAhead(path, flags)), FILE_MODE);
  if (creates(flags)) restrictAccess(path);
  return fd;
}

/** Returns the text of a file, unless it is a symbolic link. */
export function readPrivateSync(path: string): string {
  const fd = openPrivateSync(path, 'r');
  try {
    return readFileSync(fd, 'utf8');
  } finally {
    closeSync(fd);
  }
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

/** Creates a private file with this content, and syncs it. */
export async function writePrivate(path: string, bytes: Uint8Array): Promise<void> {
  const file = await openPrivate(path, 'wx');
  try {
    await file.writeFile(bytes);
    await file.sync();
  } finally {
    await file.close();
  }
}
