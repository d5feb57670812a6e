/** The files of scheduled backups. Their names contain the peer and the time. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { HoldfastError } from '../errors.js';
import { codeOf, messageOf } from '../kinds.js';
import { directory } from '../option-checks.js';
import { checkRdb } from '../rdb/index.js';
import { PoolError } from '../rdb/pool.js';
import { shortageOf } from '../shortage.js';

const FILE = /^([\w.%~!*'()-]+)-(\d{8}T\d{9}Z)\.rdb$/;
const TEMPORARY = /^([\w.%~!*'()-]+)-\d{8}T\d{9}Z\.rdb\.[0-9a-zA-Z-]{36}\.tmp$/;

/** A backup file, described by its name. */
export interface BackupFile {
  readonly path: string;
  /** The peer that created it. */
  readonly name: string;
  /** Time of the backup, as Unix time in milliseconds. */
  readonly savedAtMs: number;
}

/** A backup that was checked and is intact. */
export interface GoodBackup extends BackupFile {
  readonly keys: number;
  readonly bytes: number;
}

/** A backup that cannot be used. */
export interface BadBackup {
  readonly path: string;
  readonly code: string;
  readonly message: string;
}

/** The result of {@link latestBackup}. */
export interface LatestBackup {
  /** The newest intact backup, or `undefined`. */
  readonly backup: GoodBackup | undefined;
  /** Newer backups that are damaged, the newest first. */
  readonly damaged: readonly BadBackup[];
}

/** Returns the path for a new backup of this peer. */
export function backupPath(dir: string, name: string, nowMs: number): string {
  const time = new Date(nowMs).toISOString().replaceAll(/[-:.]/g, '');
  return join(dir, `${encodeURIComponent(name)}-${time}.rdb`);
}

/** Returns all backups in a directory, the newest first. A missing directory has none. */
export async function listBackups(dir: string): Promise<BackupFile[]> {
  const files = await namesIn(dir);
  const found = files.flatMap((file) => {
    const [, encoded = '%', time = ''] = FILE.exec(file) ?? [];
    const name = decoded(encoded);
    const savedAtMs = timeOf(time);
    return name === undefined || Number.isNaN(savedAtMs) ? [] : [{ path: join(dir, file), name, savedAtMs }];
  });
  return found.sort((one, other) => other.savedAtMs - one.savedAtMs);
}

/** Returns the temporary files that interrupted backups of this peer have left. */
export async function listTemporaries(dir: string, name: string): Promise<string[]> {
  const files = await namesIn(dir);
  const own = (file: string): boolean => TEMPORARY.exec(file)?.[1] === encodeURIComponent(name);
  return files.filter(own).map((file) => join(dir, file));
}

/**
 * Finds the newest intact backup in a directory. It reads the files completely, and also reports newer
 * damaged ones. To restore the backup, use `store.load(path)` or `holdfast rdb restore`.
 *
 * @param dir - The directory of the option `backup`.
 * @param options - `name`: only backups of this peer. Default: all peers. `signal`: aborts the search, which
 * rejects with its reason.
 * @throws HoldfastError `IO` if the directory cannot be read, or if the process lacks descriptors or memory.
 */
export async function latestBackup(
  dir: string | URL,
  options: { readonly name?: string; readonly signal?: AbortSignal } = {},
): Promise<LatestBackup> {
  const { name, signal } = options;
  const damaged: BadBackup[] = [];
  for (const file of await listBackups(directory(dir, 'dir'))) {
    if (name !== undefined && file.name !== name) continue;
    try {
      const { keys, bytes } = await checkRdb(file.path, signal === undefined ? {} : { signal });
      return { backup: { ...file, keys, bytes }, damaged };
    } catch (error) {
      // The reason of the signal can be a HoldfastError, too.
      signal?.throwIfAborted();
      // A file that cannot be checked for the moment is not damaged. An older backup would lack its writes.
      if (error instanceof PoolError || shortageOf(error) !== undefined) throw error;
      if (!(error instanceof HoldfastError)) throw error;
      damaged.push({ path: file.path, code: error.code, message: error.message });
    }
  }
  return { backup: undefined, damaged };
}

function decoded(name: string): string | undefined {
  try {
    return decodeURIComponent(name);
  } catch {
    return undefined;
  }
}

function timeOf(text: string): number {
  const parts = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)(\d{3})Z$/.exec(text)?.slice(1) ?? [];
  const [year, month, day, hour, minute, second, ms] = parts;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}.${ms}Z`);
}

async function namesIn(dir: string): Promise<string[]> {
  try {
    return await readdir(dir);
  } catch (cause) {
    if (codeOf(cause) === 'ENOENT') return [];
    const text = messageOf(cause);
    throw new HoldfastError('IO', `the backup directory cannot be read: ${text}`, { cause });
  }
}
