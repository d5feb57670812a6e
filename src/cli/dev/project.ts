/** The directory in which `holdfast dev` keeps the data of a project. */
import { existsSync, readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { HoldfastError } from '../../base/errors.ts';
import { activePidOf, DirectoryLock } from '../../disk/directory-lock.ts';
import { enterDataDirectory, replaceFile } from '../../disk/durable-file.ts';

const DATA_DIR = '.holdfast';
/** A directory with one of these entries is the root of a project. */
const ROOT_MARKERS = [DATA_DIR, 'package.json', '.git'];
/** Contains the addresses of the last successful start, for the error message of a second one. */
const ADDRESSES_FILE = 'dev-addresses';

/**
 * Returns the data directory in the nearest root of a project, so that a start in a subfolder finds the same data.
 * The search ends below the home directory, because a stray `package.json` or `.git` there would join all projects.
 */
export function projectDataDir(cwd: string): string {
  for (let dir = cwd; dir !== homedir() && dir !== dirname(dir); dir = dirname(dir)) {
    if (ROOT_MARKERS.some((name) => existsSync(join(dir, name)))) return join(dir, DATA_DIR);
  }
  return join(cwd, DATA_DIR);
}

/** Whether `holdfast dev` has never been ready in `dir`. */
export function isFirstStart(dir: string): boolean {
  return !existsSync(join(dir, ADDRESSES_FILE));
}

/**
 * Throws `IO` if another process uses `dir`. That is the real reason if its ports are taken, too, and other ports would
 * not help. The kernel holds the lock, so a process that was killed does not count.
 */
export function refuseSecondProcess(dir: string): void {
  if (isFirstStart(dir)) return;
  // Outside the `try`: the pid of a killed process stays in the lock file, and must not hide a wrong owner.
  enterDataDirectory(dir);
  try {
    DirectoryLock.acquire(dir).release();
  } catch (cause) {
    const [pid, addresses] = readFileSync(join(dir, ADDRESSES_FILE), 'utf8').split('\n');
    // The file outlives its process, so a different process may hold the lock by now.
    if (activePidOf(dir) !== Number(pid)) throw cause;
    const text = `holdfast dev is already running for ${dir} as process ${pid}, with ${addresses}`;
    throw new HoldfastError('IO', `${text}; use it, or choose another directory with --dir`, { cause });
  }
}

/** Records the addresses of this process. */
export function noteAddresses(dir: string, addresses: string): void {
  replaceFile(join(dir, ADDRESSES_FILE), `${process.pid}\n${addresses}\n`);
}
