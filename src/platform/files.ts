/** The operations on files that differ between Windows and the other systems. */
import {
  closeSync,
  constants,
  fsyncSync,
  openSync,
  renameSync as renameOnceSync,
  rmSync,
  type Stats,
  statSync,
} from 'node:fs';
import { open, readFile, rename as renameOnce, stat, unlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { codeOf } from '../base/kinds.ts';
import { sleep } from '../base/timers.ts';
import { isLinux, isWindows } from './system.ts';

/** The flags that open a pipe without waiting for its writer. Windows never waits, and lacks the second flag. */
export const READ_WITHOUT_WAITING = constants.O_RDONLY | (constants.O_NONBLOCK ?? 0);

/**
 * The flags that open or create a file, and keep its content. Unlike with `a+`, Windows also allows to truncate the file
 * through this descriptor.
 */
export const OPEN_OR_CREATE = constants.O_RDWR | constants.O_CREAT;

const { O_APPEND, O_CREAT, O_EXCL, O_RDONLY, O_RDWR, O_TRUNC, O_WRONLY } = constants;
const NUMERIC_FLAGS = {
  r: O_RDONLY,
  'r+': O_RDWR,
  a: O_WRONLY | O_CREAT | O_APPEND,
  w: O_WRONLY | O_CREAT | O_TRUNC,
  'w+': O_RDWR | O_CREAT | O_TRUNC,
  wx: O_WRONLY | O_CREAT | O_TRUNC | O_EXCL,
  'wx+': O_RDWR | O_CREAT | O_TRUNC | O_EXCL,
} as const;

/** The flags of `fs.open` that holdfast uses. */
export type OpenFlags = keyof typeof NUMERIC_FLAGS | number;

/** Makes `open` fail with `ELOOP` if its path is a symbolic link. Windows has no such flag, but restricts who creates links. */
export function withoutFollowing(flags: OpenFlags): number {
  return (typeof flags === 'number' ? flags : NUMERIC_FLAGS[flags]) | (constants.O_NOFOLLOW ?? 0);
}

/** File systems without hard links, such as FAT or a mounted bucket, report one of these for `link`. */
export const NO_LINKS = ['EPERM', 'ENOTSUP', 'ENOSYS', 'EMLINK', 'EXDEV', ...(isWindows ? ['EISDIR'] : [])];

/** The pauses between the attempts to use a busy file. They add up to about two seconds. */
const BUSY_PAUSES_MS = isWindows ? [1, 2, 5, 10, 20, 50, 100, 200, 400, 600, 600] : [];

const isBusy = (error: unknown): boolean => ['EPERM', 'EBUSY'].includes(codeOf(error) ?? '');

/**
 * Runs `operation`, which must be safe to repeat. Windows refuses to replace a file that another program has open, and
 * to open one that is being replaced. Virus scanners open each new file for a moment, and the processes that share a
 * directory read its identity. So on Windows, these errors count only if they last, or once `signal` has aborted.
 */
export async function retryWhileBusy<T>(operation: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  for (const pauseMs of BUSY_PAUSES_MS) {
    try {
      return await operation();
    } catch (error) {
      if (!isBusy(error) || signal?.aborted) throw error;
    }
    await sleep(pauseMs);
  }
  return operation();
}

/** Like {@link retryWhileBusy}. Blocks the thread during the pauses. */
export function retryWhileBusySync<T>(operation: () => T): T {
  for (const pauseMs of BUSY_PAUSES_MS) {
    try {
      return operation();
    } catch (error) {
      if (!isBusy(error)) throw error;
    }
    sleepSync(pauseMs);
  }
  return operation();
}

/** Blocks the thread. */
export function sleepSync(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Renames a file, which may be open. A file at `to` is replaced, but on Windows only once nobody has it open. */
export function rename(from: string, to: string): Promise<void> {
  return retryWhileBusy(() => renameOnce(from, to));
}

/** Like {@link rename}. */
export function renameSync(from: string, to: string): void {
  retryWhileBusySync(() => renameOnceSync(from, to));
}

/**
 * Removes a file that a reader may have open. Rejects with `ENOENT` if it does not exist.
 *
 * Windows can keep the name of such a file in its directory until the reader closes it, and fails each use of this name
 * meanwhile. So there, the file is first renamed to `aside`, a unique name that the caller's listings ignore. A killed
 * process can leave a file under that name.
 */
export async function unlinkOpenFile(path: string, aside: string): Promise<void> {
  if (!isWindows) return unlink(path);
  await rename(path, aside);
  await retryWhileBusy(() => unlink(aside));
}

/**
 * Reads a file that may be read again later. Follows symbolic links.
 *
 * @throws HoldfastError `IO` unless it is a regular file, because a second read of a pipe would hang or find nothing.
 */
export async function readConfigFile(path: string): Promise<Buffer> {
  if (!(await stat(path)).isFile())
    throw new HoldfastError('IO', `${path} must be a regular file, not a pipe, device or directory`);
  return readFile(path);
}

/** Removes a file that an earlier run has left. On Windows, it stays if another program still has it open. */
export function removeLeftover(path: string): void {
  try {
    rmSync(path, { force: true });
  } catch (error) {
    if (!isWindows || !isBusy(error)) throw error;
  }
}

/** Windows syncs only through a descriptor with write access, which the other systems refuse for a directory. */
const DIRECTORY_FLAGS = isWindows ? 'r+' : 'r';

/**
 * Whether Windows has declined to sync a directory. A network share cannot, and its server has stored the entries before it
 * replied. A user may also lack write access to a parent such as `C:\`. NTFS has one journal for all directories, so the
 * next sync of another one also covers that parent.
 */
function isSyncDeclined(error: unknown): boolean {
  return isWindows && ['EPERM', 'EISDIR', 'EINVAL', 'ENOTSUP'].includes(codeOf(error) ?? '');
}

/** Makes the entries of a directory durable. */
export async function fsyncDirectory(path: string): Promise<void> {
  try {
    const directory = await open(path, DIRECTORY_FLAGS);
    await directory.sync().finally(() => directory.close());
  } catch (error) {
    if (!isSyncDeclined(error)) throw error;
  }
}

/** Like {@link fsyncDirectory}. */
export function fsyncDirectorySync(path: string): void {
  let fd: number | undefined;
  try {
    fd = openSync(path, DIRECTORY_FLAGS);
    fsyncSync(fd);
  } catch (error) {
    if (!isSyncDeclined(error)) throw error;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/**
 * Opens a descriptor whose lock stands for the directory `dir`, and adds no file to it. Windows cannot lock a directory. There,
 * one file of the user stands for all directories, so the caller must keep the lock only for a moment.
 */
export function openForLocking(dir: string): number {
  return isWindows ? openSync(join(tmpdir(), 'holdfast-directory.lock'), OPEN_OR_CREATE) : openSync(dir, 'r');
}

/**
 * Whether the results of `stat` and `fstat` describe the same file. On Windows, some releases of Node.js report different
 * devices for the two calls.
 */
export function isSameFile(a: Stats, b: Stats): boolean {
  return a.ino === b.ino && (isWindows || a.dev === b.dev);
}

/** The result of {@link pinDirectory}. */
export interface PinnedDirectory {
  /** Valid until `close()`. */
  readonly path: string;
  close(): Promise<void>;
}

/**
 * Returns a path that keeps naming the directory at `path`, even if someone replaces it by a symbolic link. Rejects if it is
 * a link already. Node.js has no `openat`, so this needs `/proc` on Linux. Elsewhere, and under the permission model of
 * Node.js, the result is `path` itself, and the caller's earlier `lstat` is the only protection.
 */
export async function pinDirectory(path: string): Promise<PinnedDirectory> {
  if (!isLinux || process.permission !== undefined) return { path, close: async () => {} };
  const directory = await open(path, withoutFollowing(O_RDONLY | constants.O_DIRECTORY));
  const alias = `/proc/self/fd/${directory.fd}`;
  // One call at a time, because a hanging mount must not occupy further threads of the pool.
  const isUsable = await stat(alias)
    .then(async (byAlias) => isSameFile(byAlias, await directory.stat()))
    .catch(rethrowBug);
  return { path: isUsable ? alias : path, close: () => directory.close() };
}

/** Returns the id of the user of this process. Windows has neither owners nor modes of this kind. */
export const userId = (): number | undefined => process.geteuid?.();

/**
 * Returns `undefined` only if the file is missing. The option `throwIfNoEntry` also hides `ENOTDIR`, a path that leads
 * through a file.
 */
export function statIfPresent(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
  }
}
