/** File operations with results that survive a power failure. */

import {
  closeSync,
  existsSync,
  fstatSync,
  fsyncSync,
  rmSync,
  type Stats,
  type StatsFs,
  statfsSync,
  statSync,
  writeSync,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isBug } from '../base/bugs.ts';
import { HoldfastError, internalError } from '../base/errors.ts';
import { codeOf, messageOf } from '../base/kinds.ts';
import { fsyncDirectorySync, isSameFile, renameSync, statIfPresent, userId } from '../platform/files.ts';
import { checkDataDirectory } from '../platform/ownership.ts';
import { mkdirPrivateSync, openPrivateSync } from '../platform/private-files.ts';

/** Writes all of `content` at `position`, or with null at the file's own position. A bare `writeSync` may write only a part. */
export function writeAll(fd: number, content: string | Uint8Array, position: number | null = null): void {
  const bytes = typeof content === 'string' ? Buffer.from(content) : content;
  for (let done = 0; done < bytes.length;)
    done += writeSync(fd, bytes, done, bytes.length - done, position === null ? null : position + done);
}

const REASONS: Readonly<Record<string, string>> = {
  ENOSPC: 'no space left on the device',
  ELOOP: 'it is a symbolic link, which holdfast does not follow inside a data directory',
};

/** Names the user by id, because `chown` for a bind mount runs on the host, which does not know the container's user names. */
function deniedReason(): string {
  const user = userId();
  const chown = user === undefined ? '' : `, or give the directory to user ${user} with chown -R ${user}`;
  return `permission denied. Run this process as the owner of the directory${chown}`;
}

/** Creates the error for a failed file operation: `IO`, or `INTERNAL` for a bug. `doing` is a verb, such as `write`. */
export function fileError(doing: string, path: string, cause: unknown): HoldfastError {
  if (isBug(cause)) return internalError(cause);
  const code = codeOf(cause) ?? '';
  const reason = code === 'EACCES' ? deniedReason() : (REASONS[code] ?? messageOf(cause));
  return new HoldfastError('IO', `cannot ${doing} ${path}: ${reason}`, { cause });
}

/** Like `existsSync`, but throws `IO` if the answer is unknown. A denied or failed lookup must not count as a lost file. */
export function isPresent(path: string): boolean {
  try {
    return statIfPresent(path) !== undefined;
  } catch (error) {
    throw fileError('read', path, error);
  }
}

const GO_ON =
  'let the other peers continue if they are a majority. Without peers, restore the archive or an RDB file into a new directory';
const SALVAGE =
  'or run `holdfast recover` with the path of the data directory, which keeps the writes before a damaged or missing part of the log. A copy of a running store is usually incomplete, so use the backup option instead';
/** Newer log files survive the unpacking, and `holdfast recover` would bring their writes back. */
const UNPACKED =
  'If you have unpacked a backup over existing files, unpack it into an empty directory instead';
/** The remedy for a directory with the files of two stores. */
export const COPY_AGAIN =
  'If you have copied a backup over existing files, stop all processes that use the directory, move its contents aside, and copy the backup again';
const ADVICE = `no file was changed. ${UNPACKED}. Otherwise restore this file, or ${GO_ON}`;

/** A file of a data directory is damaged or missing. */
export class DamageError extends HoldfastError {
  /** The message without the advice, which a rescue replaces by its own (rule S11). */
  readonly description: string;

  constructor(code: string, description: string, advice: string) {
    super(code, description + advice);
    this.description = description;
  }
}

/** Creates the error for a damaged or missing file of a data directory. Acknowledged data may be lost. */
export function corrupt(path: string, offset: number, reason: string): HoldfastError {
  return damaged(`${path}, offset ${offset}: ${reason}`);
}

/** Returns the free space of the disk of `dir`. */
export function freeBytesOf(dir: string): number {
  return freeBytesIn(statfsSync(dir));
}

/** Some file systems in user space report no size at all, and count as unlimited. */
export function freeBytesIn(stats: StatsFs): number {
  return stats.blocks === 0 ? Number.POSITIVE_INFINITY : stats.bavail * blockBytesIn(stats);
}

/**
 * Returns the unit of the block counts. `bsize` is the preferred size of a transfer, which is much larger on some network
 * and virtual file systems. It is only used if the runtime reports no `frsize`.
 */
export function blockBytesIn({ frsize, bsize }: StatsFs): number {
  return frsize || bsize;
}

/** As {@link corrupt}, with a description that contains the path. */
export function damaged(description: string): HoldfastError {
  return new DamageError('CORRUPT', description, `; ${ADVICE}, ${SALVAGE}`);
}

/** As {@link damaged}, for damage that `holdfast recover` cannot repair. */
export function beyondRepair(description: string): HoldfastError {
  return new DamageError('CORRUPT', description, `; ${ADVICE}`);
}

/** Returns the result of `read`, or undefined if the file is damaged. */
export function unlessCorrupt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (codeOf(error) === 'CORRUPT') return undefined;
    throw error;
  }
}

/** Creates the error for a file of a later version. The caller has verified the checksum (rule V7). */
export function newerFormat(path: string, format: number): HoldfastError {
  const text = `${path} has format ${format}, which this version of holdfast cannot read; use a later version`;
  return new HoldfastError('VERSION', text);
}

/** Makes the entries of a directory durable. */
export function syncDirectory(path: string): void {
  fsyncDirectorySync(path);
}

/**
 * Creates a directory and its parents, and makes them durable. Does nothing if the directory exists.
 *
 * @throws HoldfastError `IO`
 */
export function makeDirectory(path: string): void {
  try {
    createMissing(resolve(path));
  } catch (error) {
    throw fileError('create', path, error);
  }
}

/**
 * Creates the data directory `dir`, or checks that this process may use the existing one (rule I8).
 *
 * @throws HoldfastError `IO`
 */
export function enterDataDirectory(dir: string): void {
  makeDirectory(dir);
  checkDataDirectory(dir);
}

/**
 * Creates `path` and its missing parents, one at a time. The option `recursive` of `mkdirSync` would never
 * return if a parent such as `/proc` exists but cannot contain directories.
 */
function createMissing(path: string): void {
  if (isDirectory(path)) return;
  const parent = dirname(path);
  if (parent !== path) createMissing(parent);
  try {
    mkdirPrivateSync(path);
  } catch (error) {
    // Another process may have created it.
    if (!isDirectory(path)) throw error;
  }
  syncDirectory(parent);
}

function isDirectory(path: string): boolean {
  return statIfPresent(path)?.isDirectory() ?? false;
}

/** An open file of a data directory. */
export interface OpenFile {
  readonly path: string;
  readonly fd: number;
}

/** Whether `path` still refers to the open file. */
export function isStillThere({ path, fd }: OpenFile): boolean {
  const current = statSync(path, { throwIfNoEntry: false });
  return current !== undefined && isSameFile(current, fstatSync(fd));
}

/** See {@link movedError}. */
export class MovedError extends DamageError {}

/** Creates the error for an open file that is no longer at `path`. Later writes would be lost when the file is closed. */
export function movedError(path: string): HoldfastError {
  let lost = path;
  while (!existsSync(dirname(lost))) lost = dirname(lost);
  const text = `${lost} was removed, moved or replaced while the store was open, so new writes would be lost`;
  return new MovedError(
    'IO',
    text,
    `. Close the store, bring back the directory and open it again, or ${GO_ON}`,
  );
}

/** Creates the error for a directory into which another store's files were copied while this store was open. */
export function overwrittenError(dir: string): HoldfastError {
  const text = `${dir} was removed, moved or replaced while the store was open, and now has another store's identity, so new writes would be lost`;
  return new MovedError('IO', text, `. ${COPY_AGAIN}`);
}

/**
 * Detects that a directory was moved, deleted or replaced (rule I8). This is reliable while a file in it is open, because a
 * new directory could otherwise get the same inode number.
 */
export class KnownDirectory {
  readonly #path: string;
  readonly #stats: Stats;

  constructor(path: string) {
    this.#path = path;
    this.#stats = this.#find();
  }

  /** Throws {@link movedError} unless the path still leads to the same directory, or `IO` if the lookup fails. */
  check(): void {
    if (!isSameFile(this.#find(), this.#stats)) throw movedError(this.#path);
  }

  #find(): Stats {
    try {
      return statSync(this.#path);
    } catch (error) {
      throw codeOf(error) === 'ENOENT' ? movedError(this.#path) : fileError('find', this.#path, error);
    }
  }
}

/**
 * Replaces a file. After a crash, the path contains either the old or the new file.
 *
 * @throws HoldfastError `IO`. The old file is unchanged, unless only the final sync of the directory has
 * failed.
 */
export function replaceFile(path: string, content: string | Uint8Array): void {
  const temporary = `${path}.tmp`;
  try {
    const fd = openPrivateSync(temporary, 'w');
    try {
      writeAll(fd, content);
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
    renameSync(temporary, path);
    syncDirectory(dirname(path));
  } catch (error) {
    rmSync(temporary, { force: true });
    throw fileError('write', path, error);
  }
}
