/**
 * Tracks which processes are waiting for a data directory's lock. Each one locks its own presence file in the
 * `processes` folder. The kernel releases that lock on exit, so killed processes are detected.
 */
import { closeSync, existsSync, fstatSync, ftruncateSync, lstatSync, readdirSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { attempt, rethrowBug } from '../../base/bugs.ts';
import { digestOf } from '../../base/digest.ts';
import { HoldfastError } from '../../base/errors.ts';
import { codeOf } from '../../base/kinds.ts';
import { systemError } from '../../base/system-error.ts';
import { openedTwice, ownNote } from '../../disk/directory-lock.ts';
import { fileError, isStillThere, makeDirectory } from '../../disk/durable-file.ts';
import { shardDirectory } from '../../disk/identity.ts';
import { native } from '../../native/addon.ts';
import { lockUnlessTaken } from '../../native/file-lock.ts';
import { OPEN_OR_CREATE, userId } from '../../platform/files.ts';
import { FolderSocket, socketsAreFiles } from '../../platform/local-sockets.ts';
import { checkDataDirectory, isGranted, mayWriteBeside, restrictToOwner } from '../../platform/ownership.ts';
import { openPrivateSync } from '../../platform/private-files.ts';

const PREFIX = 'process-';
/** A process's state is its file's size. Extending a sparse file works even on a full disk, unlike a write. */
const State = { created: 0, opening: 1, closing: 2, open: 3 } as const;
/**
 * Marker file: the process with the lock has closed, so the directory's last process must transfer the member's vote to
 * its replacement (rule W7).
 */
const VOTE_DUE = 'vote-due';

/** A variable of this module would not do, because a development server can evaluate holdfast itself again. */
const THREAD_FILES = Symbol.for('holdfast.presenceFiles');

/** Returns the descriptors of the presence files that this thread has locked. All threads of a process use the same path. */
function threadFiles(): Set<number> {
  const global = globalThis as { [THREAD_FILES]?: Set<number> };
  global[THREAD_FILES] ??= new Set();
  return global[THREAD_FILES];
}

function unlock(fd: number): void {
  threadFiles().delete(fd);
  closeSync(fd);
}

/**
 * Returns the folder with the files of the waiting processes and the socket. Only the owner of the files can enter it.
 */
export function processesFolder(dir: string): string {
  return join(dir, 'processes');
}

/**
 * Ensures that only the data's owner can reach the socket (W2). Looser permissions are tightened rather than rejected,
 * because Kubernetes adds group permissions to all files of a volume with `fsGroup`.
 *
 * @throws HoldfastError `IO`
 */
export function protectProcessesFolder(dir: string): void {
  const user = userId();
  const folder = processesFolder(dir);
  try {
    const found = lstatSync(folder);
    if (!found.isDirectory()) throw unsafeFolder(folder, 'is a link or a file');
    if (user === undefined) return;
    if (!mayWriteBeside(found, user)) checkDataDirectory(dir);
    if ((found.mode & 0o077) === 0) return;
    // Only its owner can tighten a folder that the store's previous user has left.
    if (!isGranted(found, user)) restrictToOwner(folder);
    else if ((found.mode & 0o007) !== 0) throw unsafeFolder(folder, 'is open to all users');
    else if (!sharesDataWith(dir, found.gid))
      throw unsafeFolder(folder, 'is open to a group that cannot use the data');
  } catch (error) {
    throw error instanceof HoldfastError ? error : fileError('restrict access to', folder, error);
  }
}

/** Whether the group `gid` has full access to the logs. If not, one of its members may have planted the folder of the socket. */
function sharesDataWith(dir: string, gid: number): boolean {
  const logs = lstatSync(shardDirectory(dir, 0), { throwIfNoEntry: false });
  return logs?.gid === gid && (logs.mode & 0o070) === 0o070;
}

/**
 * On Windows, makes the folder and its secret private, and checks that no other user has planted them (W2). This
 * rewrites the ACLs, so unlike {@link protectProcessesFolder} it is called only before the secret is read.
 *
 * @throws HoldfastError `IO`
 */
export function protectSecret(dir: string): void {
  if (socketsAreFiles) return;
  const folder = processesFolder(dir);
  // Protect the folder first, so that no other user can create the secret after it has been checked.
  for (const path of [folder, FolderSocket.fileIn(folder)]) {
    const errno = native.makePrivate(path);
    if (errno === 0) continue;
    const error = systemError(errno, 'chmod', path);
    if (codeOf(error) === 'EPERM')
      throw unsafeFolder(folder, `${path === folder ? '' : 'the secret in it '}belongs to another user`);
    if (path === folder || codeOf(error) !== 'ENOENT') throw fileError('restrict access to', path, error);
  }
}

function unsafeFolder(folder: string, reason: string): HoldfastError {
  return new HoldfastError('IO', `${folder} must be a private directory, but ${reason}; remove it`);
}

/** Whether the last process to close in `dir` must transfer the directory's Raft vote to a replacement peer (W7). */
export function isVoteDue(dir: string): boolean {
  return existsSync(join(processesFolder(dir), VOTE_DUE));
}

/**
 * Creates or removes the file that tells the directory's last process to transfer the member's vote when it closes. The
 * caller must have the directory lock.
 */
export function setVoteDue(dir: string, isDue: boolean): void {
  const path = join(processesFolder(dir), VOTE_DUE);
  // The folder exists only if the directory was ever shared. After any other error, the vote is still safe on the disk.
  attempt(() => (isDue ? closeSync(openPrivateSync(path, 'a')) : rmSync(path, { force: true })));
}

/** Whether `pid` has a presence file in `dir`. */
export function isWaiting(dir: string, pid: number): boolean {
  return presenceFiles(dir).some((path) => pidOf(path) === pid);
}

/** Returns the pids of the processes that have found `dir` locked, and whose `open()` has not resolved yet. */
export function openingPids(dir: string): number[] {
  return presenceFiles(dir)
    .filter((path) => stateOf(path) === State.opening)
    .map(pidOf);
}

const pidOf = (path: string): number => Number.parseInt(basename(path).slice(PREFIX.length), 10);

/** Returns the paths of all presence files, including those of killed processes. */
export function presenceFiles(dir: string): string[] {
  const folder = processesFolder(dir);
  try {
    if (!lstatSync(folder).isDirectory()) return [];
    return readdirSync(folder).flatMap((name) => (name.startsWith(PREFIX) ? join(folder, name) : []));
  } catch (error) {
    rethrowBug(error);
    // The folder exists only if the directory was ever shared.
    return [];
  }
}

function stateOf(path: string): number | undefined {
  let fd: number | undefined;
  try {
    fd = openPrivateSync(path, 'r');
    const state = fstatSync(fd).size;
    // A process extends its file only after locking it. An empty file may be about to be locked, so leave it alone.
    if (state === State.created || native.lockFile(fd) !== 0) return state;
    rmSync(path, { force: true });
  } catch (error) {
    // The process may just have removed its file.
    rethrowBug(error);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
  return undefined;
}

/** This process's presence file, and its view of the other processes of a directory. */
export class Presence {
  readonly dir: string;
  readonly path: string;
  /** This process in messages, such as `process 12 on web-1`. */
  readonly label: string;
  /** A visitor's file is always marked as closing, so that no other process expects it to acquire the lock (rule W9). */
  isVisitor = false;
  /** Undefined while this process is not announced. */
  #fd: number | undefined;
  /** The state that the file has until this process closes. */
  #state: number = State.opening;

  constructor(dir: string, pid = process.pid) {
    const note = ownNote(pid);
    this.dir = dir;
    this.path = join(processesFolder(dir), `${PREFIX}${pid}-${digestOf(note).slice(0, 8)}`);
    this.label = note.split('\n')[0] ?? '';
  }

  /** Returns the files of the other processes that are opening the directory or have it open, and are not closing. */
  others(): string[] {
    return this.#othersIn(State.opening, State.open);
  }

  /** Whether another process has finished opening, and so could be promoted without loading the data. */
  hasOpenOthers(): boolean {
    return this.countOpenOthers() > 0;
  }

  countOpenOthers(): number {
    return this.#othersIn(State.open).length;
  }

  /** Unlike {@link others}, includes the processes that are closing. */
  countLiveOthers(): number {
    return this.#othersIn(State.opening, State.closing, State.open).length;
  }

  #othersIn(...states: (number | undefined)[]): string[] {
    return presenceFiles(this.dir).filter((path) => path !== this.path && states.includes(stateOf(path)));
  }

  hasOthers(): boolean {
    return this.others().length > 0;
  }

  /** Removes the files of killed processes, as each call of {@link others} does. */
  removeStale(): void {
    this.others();
  }

  /**
   * Creates the file, unless this object already has.
   *
   * @throws HoldfastError `IO` if another store of this process has the directory open, or if the folder or file is unusable.
   */
  announce(): void {
    this.#fd ??= this.#create();
  }

  #create(): number {
    makeDirectory(processesFolder(this.dir));
    protectProcessesFolder(this.dir);
    protectSecret(this.dir);
    let fd: number;
    try {
      fd = openPrivateSync(this.path, OPEN_OR_CREATE);
    } catch (error) {
      throw fileError('open', this.path, error);
    }
    if (!lockUnlessTaken(fd)) {
      closeSync(fd);
      const isSameThread = [...threadFiles()].some((own) => isStillThere({ path: this.path, fd: own }));
      throw openedTwice(this.dir, isSameThread);
    }
    threadFiles().add(fd);
    setState(fd, this.isVisitor ? State.closing : this.#state);
    return fd;
  }

  /** Recreates the file if it was deleted. */
  restore(): void {
    const fd = this.#fd;
    if (fd === undefined || isStillThere({ path: this.path, fd })) return;
    this.#fd = this.#create();
    unlock(fd);
  }

  /** Marks this process as having the data. */
  opened(): void {
    this.#state = State.open;
    if (this.#fd !== undefined && !this.isVisitor) setState(this.#fd, this.#state);
  }

  /** Marks this process as closing, so that no other process expects it to acquire the directory lock. */
  beginClose(): void {
    if (this.#fd !== undefined) setState(this.#fd, State.closing);
  }

  remove(): void {
    if (this.#fd === undefined) return;
    // If this fails, the next process to lock the directory removes the file.
    attempt(() => rmSync(this.path, { force: true }));
    unlock(this.#fd);
    this.#fd = undefined;
  }
}

/** Can fail on a full file system without sparse files. The other processes then just do not count on this one. */
function setState(fd: number, state: number): void {
  attempt(() => ftruncateSync(fd, state));
}
