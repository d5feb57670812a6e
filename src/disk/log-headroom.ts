/**
 * Keeps saves and other optional files from taking the last free space of a file system that has a log (rule S14). The
 * store's own snapshots and its rescue file are exempt, because they free or protect the log.
 */
import { type BigIntStats, statSync } from 'node:fs';
import { type FileHandle, stat, statfs } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { HoldfastError } from '../base/errors.ts';
import { codeOf } from '../base/kinds.ts';
import { limits } from '../base/limits.ts';
import { native } from '../native/addon.ts';
import { isDataDirectory } from '../platform/ownership.ts';
import { blockBytesIn, freeBytesIn } from './durable-file.ts';

/** The largest part of a file system that is kept free, so that a small volume still has room for saves. */
const SHARE_MAX = 1 / 8;

/** Protects the file system of the data directory `dir` from the saves of all threads, until the process exits. */
export function keepHeadroom(dir: string): void {
  native.addLogDevice(String(statSync(dir, { bigint: true }).dev));
}

/** The free space that one optional file must leave. */
export class Headroom {
  /** 0 if no log is known on the file system. */
  readonly bytes: number;
  /** An existing path on that file system. */
  readonly #place: string;

  private constructor(place: string, bytes: number) {
    this.#place = place;
    this.bytes = bytes;
  }

  /** `path` need not exist, but its folder must. Rejects with the errors of the system. */
  static async at(path: string): Promise<Headroom> {
    const { place, found } = await locate(resolve(path));
    if (!native.isLogDevice(String(found.dev)) && !(await isInDataDirectory(place, found.dev)))
      return new Headroom(place, 0);
    const stats = await statfs(place);
    const totalBytes = stats.blocks * blockBytesIn(stats);
    return new Headroom(place, Math.min(limits.logSegmentBytes, Math.floor(totalBytes * SHARE_MAX)));
  }

  /** Whether `bytes` more can be written now. */
  async allows(bytes: number): Promise<boolean> {
    return this.bytes === 0 || freeBytesIn(await statfs(this.#place)) - bytes >= this.bytes;
  }

  /** Returns the error for a file at `path` that was given up. */
  error(path: string): HoldfastError {
    const text = `${path} does not fit, because the last ${this.bytes} free bytes of its file system are kept for the store's log`;
    return new HoldfastError(
      'DISK_FULL',
      `${text}. Free or enlarge that file system, or write to another one`,
    );
  }
}

/**
 * Returns a function that appends to the optional `file` at `path`, and rejects with `DISK_FULL` at the headroom.
 *
 * @param finalPath - Where a temporary file will end up, for the error.
 */
export function writerWithHeadroom(
  file: FileHandle,
  path: string,
  finalPath = path,
): (bytes: Uint8Array) => Promise<void> {
  let headroom: Headroom | undefined;
  return async (bytes) => {
    headroom ??= await Headroom.at(path);
    if (!(await headroom.allows(bytes.length))) throw headroom.error(finalPath);
    await file.writeFile(bytes);
  };
}

/** An existing file may be a link to another file system. A new one will be on that of its folder. */
async function locate(path: string): Promise<{ place: string; found: BigIntStats }> {
  try {
    return { place: path, found: await stat(path, { bigint: true }) };
  } catch (error) {
    if (codeOf(error) !== 'ENOENT') throw error;
    return { place: dirname(path), found: await stat(dirname(path), { bigint: true }) };
  }
}

/** Lets a tool that opens no store find the log. A folder can be the mount point of another `device`. */
async function isInDataDirectory(path: string, device: bigint): Promise<boolean> {
  if (await isDataDirectory(path)) return (await stat(path, { bigint: true })).dev === device;
  return dirname(path) !== path && isInDataDirectory(dirname(path), device);
}
