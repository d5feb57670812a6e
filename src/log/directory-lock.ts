import { closeSync, ftruncateSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { threadId } from 'node:worker_threads';
import { describeErrno } from '../base/system-error.js';
import { HoldfastError } from '../errors.js';
import { openPrivateSync } from '../files/private-files.js';
import { native } from '../native/addon.js';
import { isLockTaken } from '../native/file-lock.js';
import { OPEN_OR_CREATE } from '../platform/files.js';
import { pidNamespace } from '../platform/system.js';
import { checkStillThere, fileError, makeDirectory, type OpenFile, replaceFile } from './durable-file.js';

const fileName = 'lock';
/** The last line of the lock file. `openShared` helps only if the same thread has the lock. */
const THREAD_NOTE = `thread ${threadId}\n`;
/** Begins the line of the lock file that has the text of {@link DirectoryLock.setMessage}. */
const MESSAGE = 'message ';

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
  readonly #dir: string;
  #state: 'open' | 'held' | 'released' = 'open';

  private constructor(dir: string, file: OpenFile) {
    this.#dir = dir;
    this.file = file;
  }

  /**
   * Opens the lock file of `dir` without locking it, and creates `dir` if it does not exist.
   *
   * @throws HoldfastError `IO`
   */
  static open(dir: string): DirectoryLock {
    makeDirectory(dir);
    const path = lockPath(dir);
    return new DirectoryLock(dir, { path, fd: openLockFile(path) });
  }

  /**
   * Locks `dir`, and creates it if it does not exist.
   *
   * @throws HoldfastError `IO` if another store uses the directory, or if its file system does not support
   * locks.
   */
  static acquire(dir: string): DirectoryLock {
    const lock = DirectoryLock.open(dir);
    try {
      if (lock.tryAcquire()) return lock;
      throw new HoldfastError('IO', `${dir} is in use by ${lock.otherProcess()}; close that store first`);
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  get isHeld(): boolean {
    return this.#state === 'held';
  }

  /**
   * Locks the directory without waiting. Returns false if another store has the lock.
   *
   * @throws HoldfastError `IO` if the file system does not support locks.
   */
  tryAcquire(): boolean {
    if (this.#state !== 'open') return this.isHeld;
    const { fd, path } = this.file;
    const errno = native.lockFile(fd);
    if (isLockTaken(errno)) return false;
    if (errno !== 0) throw noLocks(path, errno);
    this.#state = 'held';
    writeNote(fd, ownNote() + THREAD_NOTE);
    hideFromGit(this.#dir);
    return true;
  }

  /** Leaves one line of text for the processes that wait for the lock, or removes it. Does nothing without the lock. */
  setMessage(text: string | undefined): void {
    const line = text === undefined ? '' : `${MESSAGE}${text}\n`;
    if (this.isHeld) writeNote(this.file.fd, ownNote() + line + THREAD_NOTE);
  }

  /**
   * Returns the text that the process with the lock has left with {@link setMessage}.
   *
   * @throws HoldfastError `IO`
   */
  message(): string | undefined {
    // The last line may be incomplete.
    const lines = readNote(this.file.path).split('\n').slice(0, -1);
    return lines.find((line) => line.startsWith(MESSAGE))?.slice(MESSAGE.length);
  }

  /**
   * Describes the process that has the lock, after {@link tryAcquire} has failed.
   *
   * @throws HoldfastError `IO` if that is this process.
   */
  otherProcess(): string {
    const note = readNote(this.file.path);
    if (note.startsWith(ownNote())) throw openedTwice(this.#dir, note.endsWith(THREAD_NOTE));
    return holderIn(note);
  }

  /**
   * Releases the lock, and returns the object with which to try it again. If the file cannot be opened once more, as during a
   * lack of descriptors, this object keeps the lock and is returned.
   */
  unlock(): DirectoryLock {
    const { path } = this.file;
    try {
      checkStillThere(this.file);
      const next = new DirectoryLock(this.#dir, { path, fd: openLockFile(path) });
      this.release();
      return next;
    } catch {
      return this;
    }
  }

  /** Releases the lock by closing its file. Further calls do nothing. */
  release(): void {
    if (this.#state === 'released') return;
    // The next process writes its note a moment after it has the lock. If this process opened the directory again in that
    // moment, it would find its own name.
    if (this.isHeld) writeNote(this.file.fd, '');
    this.#state = 'released';
    closeSync(this.file.fd);
  }
}

/** Describes the process that has the lock of `dir`, for the text of an error. Never throws. */
export function lockHolder(dir: string): string {
  try {
    return holderIn(readNote(lockPath(dir)));
  } catch {
    return holderIn('');
  }
}

function holderIn(note: string): string {
  return note.split('\n')[0] || 'another process';
}

/** Returns the path of the lock file of a data directory. */
export function lockPath(dir: string): string {
  return join(dir, fileName);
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
    return openPrivateSync(path, OPEN_OR_CREATE);
  } catch (error) {
    throw fileError('open', path, error);
  }
}

/**
 * Writes the name of this process to the lock file, for the error message of other stores. The lock works
 * without it, so errors are ignored.
 */
function writeNote(fd: number, note: string): void {
  try {
    ftruncateSync(fd);
    writeSync(fd, note, 0);
  } catch {}
}

/**
 * Returns the name of this process. Two containers can have the same pid and host name. So on Linux, a second line contains
 * the namespace of the pid.
 */
export function ownNote(): string {
  const holder = `process ${process.pid} on ${hostname()}\n`;
  const namespace = pidNamespace();
  return namespace === undefined ? holder : `${holder}${namespace}\n`;
}

function readNote(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    throw fileError('read', path, error);
  }
}

/** Returns the error for a second store of this process in `dir`. */
export function openedTwice(dir: string, isSameThread = true): HoldfastError {
  const advice = isSameThread
    ? "this process; close that store first, or, if a development server loads the module again, use openShared('app', options) instead of open()"
    : 'another thread of this process; close that store first, or open it with resp: { path } and use open({ connect: path }) in other threads';
  return new HoldfastError('IO', `${dir} is in use by ${advice}`);
}

function noLocks(path: string, errno: number): HoldfastError {
  const [code, reason] = describeErrno(errno);
  const text = `cannot lock ${path} (${code}: ${reason}); use a directory on a file system with locks`;
  return new HoldfastError('IO', text);
}
