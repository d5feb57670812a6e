import { closeSync, ftruncateSync, readdirSync, readFileSync, readlinkSync, writeSync } from 'node:fs';
import { constants, hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { threadId } from 'node:worker_threads';
import { HoldfastError } from '../errors.js';
import { native } from '../native/addon.js';
import { openPrivateSync } from '../private-files.js';
import { describeErrno } from '../system-error.js';
import { fileError, makeDirectory, type OpenFile, replaceFile } from './durable-file.js';

const fileName = 'lock';
/** The last line of the lock file. `openShared` helps only if the same thread has the lock. */
const THREAD_NOTE = `thread ${threadId}\n`;

/**
 * An exclusive lock on a data directory. The kernel holds it (`flock`), so it excludes other stores,
 * processes and containers, and ends with the process.
 *
 * The lock file remains after a release. Another process may have opened it and be about to lock it. If the
 * file were removed, a third process could lock a new file of the same name, and both would use the
 * directory.
 */
export class DirectoryLock {
  /** The open lock file. The disk thread checks regularly that it is still in the directory. */
  readonly file: OpenFile;
  #held = true;

  private constructor(file: OpenFile) {
    this.file = file;
  }

  /**
   * Locks `dir`, and creates it if it does not exist.
   *
   * @throws HoldfastError `IO` if another store uses the directory, or if its file system does not support
   * locks.
   */
  static acquire(dir: string): DirectoryLock {
    makeDirectory(dir);
    const path = join(dir, fileName);
    const fd = openLockFile(path);
    const errno = native.lockFile(fd);
    if (errno !== 0) {
      closeSync(fd);
      throw errno === -constants.errno.EWOULDBLOCK ? inUse(dir, path) : noLocks(path, errno);
    }
    noteHolder(fd);
    hideFromGit(dir);
    return new DirectoryLock({ path, fd });
  }

  /** Releases the lock by closing its file. Further calls do nothing. */
  release(): void {
    if (!this.#held) return;
    this.#held = false;
    closeSync(this.file.fd);
  }
}

/**
 * Gives a new data directory its own `.gitignore`, which hides it from git, `npm pack` and the watchers that read this file.
 * The working directory and one with content get none, because it would hide the files of the project. The store works
 * without the file, so errors are ignored.
 */
export function hideFromGit(dir: string): void {
  try {
    const isNew = readdirSync(dir).every((name) => name === fileName);
    if (isNew && resolve(dir) !== process.cwd()) replaceFile(join(dir, '.gitignore'), '*\n');
  } catch {}
}

function openLockFile(path: string): number {
  try {
    return openPrivateSync(path, 'a+');
  } catch (error) {
    throw fileError('open', path, error);
  }
}

/**
 * Writes the name of this process to the lock file, for the error message of other stores. The lock works
 * without it, so errors are ignored.
 */
function noteHolder(fd: number): void {
  try {
    ftruncateSync(fd);
    writeSync(fd, ownNote() + THREAD_NOTE);
  } catch {}
}

/** Two containers can have the same pid and host name. So on Linux, a second line contains the namespace of the pid. */
function ownNote(): string {
  const holder = `process ${process.pid} on ${hostname()}\n`;
  try {
    return `${holder}${readlinkSync('/proc/self/ns/pid')}\n`;
  } catch {
    return holder;
  }
}

function inUse(dir: string, path: string): HoldfastError {
  const note = readFileSync(path, 'utf8');
  if (note.startsWith(ownNote())) {
    const advice = note.endsWith(THREAD_NOTE)
      ? "this process; close that store first, or, if a development server loads the module again, use openShared('app', options) instead of open()"
      : 'another thread of this process; close that store first, or open it with resp: { path } and use open({ connect: path }) in other threads';
    return new HoldfastError('IO', `${dir} is in use by ${advice}`);
  }
  const holder = note.split('\n')[0] || 'another process';
  return new HoldfastError('IO', `${dir} is in use by ${holder}; close that store first`);
}

function noLocks(path: string, errno: number): HoldfastError {
  const [code, reason] = describeErrno(errno);
  const text = `cannot lock ${path} (${code}: ${reason}); use a directory on a file system with locks`;
  return new HoldfastError('IO', text);
}
