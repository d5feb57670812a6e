import { closeSync, ftruncateSync, openSync, readdirSync } from 'node:fs';
import { hostname } from 'node:os';
import { join, resolve } from 'node:path';
import { threadId } from 'node:worker_threads';
import { attempt, logBug, rethrowBug } from '../base/bugs.ts';
import { HoldfastError } from '../base/errors.ts';
import { codeOf } from '../base/kinds.ts';
import { shortageOf } from '../base/shortage.ts';
import { describeErrno } from '../base/system-error.ts';
import { native } from '../native/addon.ts';
import { isLockTaken, lockUnlessTaken } from '../native/file-lock.ts';
import { OPEN_OR_CREATE, sleepSync } from '../platform/files.ts';
import { accessError } from '../platform/ownership.ts';
import { openPrivateSync, readPrivateSync } from '../platform/private-files.ts';
import { mayBeOnOtherKernel, pidNamespace, processStart } from '../platform/system.ts';
import {
  enterDataDirectory,
  fileError,
  isStillThere,
  movedError,
  type OpenFile,
  replaceFile,
  writeAll,
} from './durable-file.ts';
import { refuseForeignFiles } from './foreign-files.ts';
import { shardDirectory } from './identity.ts';
import { keepHeadroom } from './log-headroom.ts';

const fileName = 'lock';
/** The last line of the lock file. `openShared` helps only if the same thread has the lock. */
const THREAD_NOTE = `thread ${threadId}\n`;
/** Appended to the note of a process that may still be running. That process answers by rewriting its note. */
const QUESTION = 'asked\n';
/** How long an answer may take. The active process checks its note twice a second. */
export const ANSWER_MS = 2_000;
const ANSWER_POLL_MS = 20;

/**
 * Prefix of a lock file line: why the active process is waiting for the archive, its options (rule I7), its RESP address,
 * why it cannot listen for standbys, or its run id.
 */
const TOPICS = ['wait', 'options', 'resp', 'socket', 'run'] as const;
type Topic = (typeof TOPICS)[number];

/**
 * An exclusive lock on a data directory (rule I8). The kernel holds it (`flock`), so it excludes other stores, processes and
 * containers, and ends with the process. It has three parts, because none of them works everywhere:
 *
 * 1. The directory itself, which nobody can delete without deleting the store. Windows cannot lock a directory, and NFS locks
 *    it only against the same host.
 * 2. The file `lock`, which covers those cases until somebody deletes it as "stale".
 * 3. Each log, which its writer locks before recovery. Where the first part does not work, a deleted lock file can admit a second
 *    process while the first is still starting. Only one of them can then open a log, and the other fails.
 *
 * A kernel does not see the locks of another one, as between gVisor sandboxes or on NFS with `nolock`. The note in the lock file
 * then serves as a last defence: see `#isAbandoned` and {@link DirectoryLock.restoreFile}.
 *
 * The lock file remains after a release. Another process may have opened it and be about to lock it.
 */
export class DirectoryLock {
  readonly #directory: OpenFile;
  #file: OpenFile;
  #state: 'open' | 'held' | 'released' = 'open';
  readonly #name = ownNote();
  readonly #messages = new Map<Topic, string>();
  /** The options that the previous active process left in the lock file (rule I7). */
  previousOptions: string | undefined;
  /** The run id that the previous holder left in the lock file. Each holder replaces it, and a release removes it. */
  previousRunId: string | undefined;
  /** Set once another running process is known to hold this lock too. This process must then stop writing. */
  secondWriter: HoldfastError | undefined;
  /** The note including our question, while its process has not answered. */
  #asked: { readonly note: string; readonly atMs: number } | undefined;
  /** The last process whose name has replaced ours in the lock file. */
  #intruder: { readonly name: string; readonly atMs: number } | undefined;
  /** Whether the last check found the lock file empty. */
  #wasEmpty = false;

  private constructor(dir: string) {
    this.#directory = openFile(dir, dir, () => openSync(dir, 'r'));
    try {
      this.#file = openLockFile(dir);
    } catch (error) {
      closeSync(this.#directory.fd);
      throw error;
    }
  }

  /**
   * Prepares to lock `dir`, and creates it if it does not exist.
   *
   * @throws HoldfastError `IO`, also if the directory belongs to another user. `NOT_EMPTY` if a new store would
   * overwrite a user's file.
   */
  static open(dir: string): DirectoryLock {
    enterDataDirectory(dir);
    refuseForeignFiles(dir);
    keepHeadroom(dir);
    return new DirectoryLock(dir);
  }

  /**
   * Locks `dir`, and creates it if it does not exist. For the command line, because it can block for {@link ANSWER_MS}.
   *
   * @throws HoldfastError `IO` if another store uses the directory, or if its file system does not support
   * locks.
   */
  static acquire(dir: string): DirectoryLock {
    const lock = DirectoryLock.open(dir);
    try {
      while (!lock.tryAcquire() && lock.isAsking) sleepSync(ANSWER_POLL_MS);
      if (lock.isHeld) return lock;
      throw new HoldfastError('IO', `${dir} is in use by ${lock.otherProcess()}; close that store first`);
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  get isHeld(): boolean {
    return this.#state === 'held';
  }

  /** Whether {@link tryAcquire} has got the kernel's locks, and only waits for an answer from the last holder. */
  get isAsking(): boolean {
    return this.#asked !== undefined;
  }

  /**
   * Locks the directory without waiting. Returns false if another store has the lock. The parts that this call has got stay
   * locked. All processes take them in the same order, so they cannot block each other.
   *
   * @param answerMs - How long the calls return false while the last holder may still be running on another kernel.
   * @throws HoldfastError `IO` if the file system does not support locks, or if they do not exclude a running process.
   */
  tryAcquire(answerMs = ANSWER_MS): boolean {
    if (this.#state !== 'open') return this.isHeld;
    const dir = this.#directory.path;
    if (!lockUnlessTaken(this.#directory.fd)) return false;
    this.#reopenDeletedFile();
    const errno = native.lockFile(this.#file.fd);
    if (isLockTaken(errno)) return false;
    if (errno !== 0) throw noLocks(this.#file.path, errno);
    if (native.logIsOpen(shardDirectory(dir, 0))) return false;
    if (answerMs > 0 && !this.#isAbandoned(answerMs)) return false;
    this.#asked = undefined;
    this.#state = 'held';
    this.previousOptions = attempt(() => this.message('options'));
    this.previousRunId = attempt(() => this.message('run'));
    this.#writeNote();
    hideFromGit(dir);
    return true;
  }

  /**
   * Whether the process that the lock file names is gone. The free lock proves that only if it ran on this kernel. Otherwise
   * this process asks it before it touches any other file, so that a running holder keeps its data and goes on serving.
   */
  #isAbandoned(answerMs: number): boolean {
    const note = readNote(this.#file.path);
    if (this.#asked === undefined) {
      if (nameIn(note) === undefined || !mayBeOnOtherKernel(note)) return true;
      return !this.#ask(note);
    }
    const isAnswered = nameIn(note) !== undefined && !note.startsWith(this.#asked.note);
    if (isAnswered) throw lockNotShared(this.#directory.path, note);
    return native.awakeMs() - this.#asked.atMs >= answerMs;
  }

  /** Returns false on a full disk, where a store must still be able to start. */
  #ask(note: string): boolean {
    try {
      writeAll(this.#file.fd, QUESTION, Buffer.byteLength(note));
    } catch (error) {
      if (shortageOf(error) !== undefined) return false;
      throw fileError('write', this.#file.path, error);
    }
    this.#asked = { note: note + QUESTION, atMs: native.awakeMs() };
    return true;
  }

  /**
   * Checks that the path still leads to the directory that was opened.
   *
   * @throws HoldfastError `IO` if it was removed, moved or replaced. Another store may then have locked the new one.
   */
  checkDirectory(): void {
    if (!isStillThere(this.#directory)) throw movedError(this.#directory.path);
  }

  /**
   * Restores a deleted or changed lock file, so that other processes learn again who has the lock. Does nothing without the lock.
   *
   * @throws HoldfastError `IO` if the file cannot be read.
   */
  restoreFile(): void {
    if (!this.isHeld) return;
    // This fails if a waiting process has locked the new file first. The open log still keeps that process out.
    if (this.#reopenDeletedFile()) native.lockFile(this.#file.fd);
    const note = readNote(this.#file.path);
    const hasJustEmptied = note === '' && !this.#wasEmpty;
    this.#wasEmpty = note === '';
    if (note === this.#note) return;
    // The intruder may be in the middle of rewriting the file. If we overwrote that, it would be the first to see a name
    // twice, and would stop although it has the newer writes.
    if (hasJustEmptied && this.#recentIntruder !== undefined) return;
    this.#checkIntruder(note);
    this.#writeNote();
  }

  /**
   * Another name in the lock file may come from a restored backup. If it returns right after we have overwritten it, its
   * process is running: it got no answer because this process was paused or still starting, and may have newer writes.
   */
  #checkIntruder(note: string): void {
    const name = nameIn(note);
    if (name === undefined || name === this.#name) return;
    if (name === this.#recentIntruder) this.secondWriter = lockNotShared(this.#directory.path, note);
    this.#intruder = { name, atMs: native.awakeMs() };
  }

  /** The other name in the lock file that this process has just overwritten, if any. */
  get #recentIntruder(): string | undefined {
    const intruder = this.#intruder;
    return intruder && native.awakeMs() - intruder.atMs < ANSWER_MS ? intruder.name : undefined;
  }

  /** Returns whether a new file was opened. After an error, the old one stays, and the other two parts of the lock decide. */
  #reopenDeletedFile(): boolean {
    const old = this.#file;
    try {
      if (isStillThere(old)) return false;
      this.#file = openLockFile(this.#directory.path);
    } catch (error) {
      rethrowBug(error);
      return false;
    }
    closeSync(old.fd);
    return true;
  }

  /** Sets or removes a line of text, which the other processes can read whenever this one has the lock. */
  setMessage(topic: Topic, text: string | undefined): void {
    if (text === this.#messages.get(topic)) return;
    if (text === undefined) this.#messages.delete(topic);
    else this.#messages.set(topic, text);
    if (this.isHeld) this.#writeNote();
  }

  get #note(): string {
    return this.#name + TOPICS.map((topic) => this.#line(topic)).join('') + THREAD_NOTE;
  }

  /** Leaves the file to a second writer, which would otherwise stop too. */
  #writeNote(note = this.#note): void {
    if (this.secondWriter === undefined) writeNote(this.#file.fd, note);
  }

  /** The last active process's options stay until this process runs the store, which `holdfast recover` never does. */
  #line(topic: Topic): string {
    const text = this.#messages.get(topic) ?? (topic === 'options' ? this.previousOptions : undefined);
    return text === undefined ? '' : `${topic} ${text}\n`;
  }

  /**
   * Returns the text that the process with the lock has left with {@link setMessage}.
   *
   * @throws HoldfastError `IO`
   */
  message(topic: Topic): string | undefined {
    // The last line may be incomplete.
    const lines = readNote(this.#file.path).split('\n').slice(0, -1);
    return lines.find((line) => line.startsWith(`${topic} `))?.slice(topic.length + 1);
  }

  /**
   * Describes the process that has the lock, after {@link tryAcquire} has failed.
   *
   * @throws HoldfastError `IO` if that is this process.
   */
  otherProcess(): string {
    const note = readNote(this.#file.path);
    if (note.startsWith(ownNote())) throw openedTwice(this.#directory.path, note.endsWith(THREAD_NOTE));
    return processNamedIn(
      note,
      'another process (which may be a program such as flock that locks the directory)',
    );
  }

  /**
   * Releases the lock, and returns the object with which to try it again. If the files cannot be opened once more, as during a
   * lack of descriptors, this object keeps the lock and is returned.
   */
  unlock(): DirectoryLock {
    try {
      this.checkDirectory();
      const next = new DirectoryLock(this.#directory.path);
      this.release();
      return next;
    } catch (error) {
      rethrowBug(error);
      return this;
    }
  }

  /** Releases the lock by closing its files. Further calls do nothing. */
  release(): void {
    if (this.#state === 'released') return;
    // The next process writes its note a moment after it has the lock. If this process opened the directory again in that
    // moment, it would find its own name.
    if (this.isHeld) this.#writeNote(`\n${this.#line('options')}`);
    this.#state = 'released';
    closeSync(this.#file.fd);
    closeSync(this.#directory.fd);
  }
}

/** The interface of {@link DirectoryLock}. */
export interface Lock extends Omit<DirectoryLock, 'unlock'> {
  unlock(): Lock;
}

/** Describes the process that has the lock of `dir`, for the text of an error. Never throws. */
export function activeProcessOf(dir: string): string {
  return processNamedIn(attempt(() => readNote(lockPath(dir))) ?? '');
}

/** Returns the pid that {@link ownNote} has recorded in the lock file of `dir`, or NaN. */
export function activePidOf(dir: string): number {
  return Number(attempt(() => readNote(lockPath(dir)))?.split(' ')[1]);
}

/** Returns the {@link ownNote} with which a note begins, or undefined if its process has released the lock. */
function nameIn(note: string): string | undefined {
  return /^process .*\nstarted .*\n/.exec(note)?.[0];
}

function processNamedIn(note: string, unknown = 'another process'): string {
  return note.split('\n')[0] || unknown;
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
  attempt(() => {
    const isNew = readdirSync(dir).every((name) => name === fileName);
    if (isNew && resolve(dir) !== process.cwd()) replaceFile(join(dir, '.gitignore'), '*\n');
  });
}

function openLockFile(dir: string): OpenFile {
  const path = lockPath(dir);
  return openFile(dir, path, () => openPrivateSync(path, OPEN_OR_CREATE));
}

function openFile(dir: string, path: string, open: () => number): OpenFile {
  try {
    return { path, fd: open() };
  } catch (error) {
    throw codeOf(error) === 'EACCES' ? accessError(dir, error) : fileError('open', path, error);
  }
}

/**
 * Writes the name of this process to the lock file, for the error message of other stores. The lock works
 * without it, so errors are ignored.
 */
function writeNote(fd: number, note: string): void {
  try {
    ftruncateSync(fd);
    writeAll(fd, note, 0);
  } catch (error) {
    logBug(error);
  }
}

/**
 * Returns the name of this process. The second line makes it unique: two containers can have the same pid and host name, and
 * after a reboot, a worker often gets the pid of the process whose note is still in the lock file.
 */
export function ownNote(pid = process.pid): string {
  return `process ${pid} on ${hostname()}\nstarted ${processStart()} ${pidNamespace() ?? ''}\n`;
}

function readNote(path: string): string {
  try {
    return readPrivateSync(path);
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return '';
    throw fileError('read', path, error);
  }
}

/** Another thread of this process has the directory open. */
export class OtherThreadError extends HoldfastError {}

/** Returns the error for a second store of this process in `dir`. */
export function openedTwice(dir: string, isSameThread: boolean): HoldfastError {
  const advice = isSameThread
    ? "this process; close that store first, or, if a development server loads the module again, use openShared('app', options) instead of open()"
    : 'another thread of this process; open that store with resp: { path }, and use open({ connect: path }) in other threads, such as sandboxed BullMQ processors: see "Sandboxed processors" in docs/guides/light-clients.md';
  return new (isSameThread ? HoldfastError : OtherThreadError)('IO', `${dir} is in use by ${advice}`);
}

function lockNotShared(dir: string, note: string): HoldfastError {
  const text = `${dir} is in use by ${processNamedIn(note)}, and file locks do not work between that process and this one`;
  const advice =
    'as between gVisor sandboxes or on NFS with nolock. Two writers lose data, so run only one of them at a time';
  return new HoldfastError('IO', `${text}, ${advice}`);
}

function noLocks(path: string, errno: number): HoldfastError {
  const [code, reason] = describeErrno(errno);
  const text = `cannot lock ${path} (${code}: ${reason}); use a directory on a file system with locks`;
  return new HoldfastError('IO', text);
}
