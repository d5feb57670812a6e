/**
 * Records which processes wait for the lock of a data directory. Each of them locks a file of its own in the folder
 * `processes`. The kernel releases that lock with its process, so a process that was killed no longer counts.
 */
import { closeSync, readdirSync, readFileSync, rmSync, writeSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { digestOf } from '../../digest.js';
import { openedTwice, ownNote } from '../../log/directory-lock.js';
import { fileError, makeDirectory } from '../../log/durable-file.js';
import { native } from '../../native/addon.js';
import { openPrivateSync } from '../../private-files.js';

const PREFIX = 'process-';
/** The content of a file. Both words have the same length, so that one overwrites the other even on a full disk. */
const State = { open: 'running\n', closing: 'closing\n' } as const;

/** Returns the folder with the files of the waiting processes and the socket. Only the owner of the files can enter it. */
export function processesFolder(dir: string): string {
  return join(dir, 'processes');
}

/** Returns the paths of the files of all processes, including those that were killed. */
export function presenceFiles(dir: string): string[] {
  const folder = processesFolder(dir);
  try {
    return readdirSync(folder).flatMap((name) => (name.startsWith(PREFIX) ? join(folder, name) : []));
  } catch {
    // The folder exists only if the directory was ever shared.
    return [];
  }
}

function ownFile(dir: string): string {
  return join(processesFolder(dir), `${PREFIX}${process.pid}-${digestOf(ownNote()).slice(0, 8)}`);
}

/** Whether another process has `dir` open and does not close. Removes the files of processes that were killed. */
export function hasOtherProcesses(dir: string): boolean {
  const own = ownFile(dir);
  return presenceFiles(dir).filter((path) => path !== own && stateOf(path) === State.open).length > 0;
}

function stateOf(path: string): string | undefined {
  let fd: number | undefined;
  try {
    fd = openPrivateSync(path, 'r');
    const state = readFileSync(fd, 'utf8');
    // A process writes its file only after it has locked it. An empty one may be about to be locked, so it is left alone.
    if (state === '' || native.lockFile(fd) !== 0) return state;
    rmSync(path, { force: true });
  } catch {
    // The process has just removed its file.
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
  return undefined;
}

/** The file of this process. */
export class Presence {
  readonly #path: string;
  readonly #fd: number;

  /** @throws HoldfastError `IO` if this process has opened `dir` already, or if the file cannot be created. */
  constructor(dir: string) {
    makeDirectory(processesFolder(dir));
    this.#path = ownFile(dir);
    try {
      closeSync(openPrivateSync(this.#path, 'a'));
      this.#fd = openPrivateSync(this.#path, 'r+');
    } catch (error) {
      throw fileError('open', this.#path, error);
    }
    if (native.lockFile(this.#fd) === -constants.errno.EWOULDBLOCK) {
      closeSync(this.#fd);
      throw openedTwice(dir);
    }
    this.#write(State.open);
  }

  /** From now on, the process with the lock does not count on this one to continue as the member. */
  beginClose(): void {
    this.#write(State.closing);
  }

  /** Removes the file. Must be called only once. */
  remove(): void {
    try {
      rmSync(this.#path, { force: true });
    } catch {
      // The next process with the lock removes it.
    }
    closeSync(this.#fd);
  }

  #write(state: string): void {
    try {
      writeSync(this.#fd, state, 0);
    } catch {
      // On a full disk, this process can still join and get the lock. The others only do not count on it.
    }
  }
}
