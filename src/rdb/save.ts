/** Saves keyspaces as RDB files. Native threads encode a snapshot and write the file. */

import { resolve } from 'node:path';
import { codeOf } from '../base/kinds.ts';
import { Headroom } from '../disk/log-headroom.ts';
import {
  type NativeRdbSnapshot,
  type NativeSaved,
  type NativeSnapshotOptions,
  native,
} from '../native/addon.ts';
import { inspect } from '../native/inspection.ts';
import { ofFile } from '../platform/new-file.ts';
import { checkSavePath } from '../platform/ownership.ts';
import { pause, resultOf, translated, whenFree } from './native-jobs.ts';
import { threadsMax } from './pool.ts';
import type { Watched } from './watched.ts';

/** RDB versions that can be written. */
export const RDB_VERSIONS: readonly number[] = [9, 10, 11, 12];
/** The RDB version of Redis 7.0. */
export const DEFAULT_RDB_VERSION = 10;

/** Throws a RangeError for a version that cannot be written. */
export function checkVersion(version: number | undefined): void {
  if (version !== undefined && !RDB_VERSIONS.includes(version))
    throw new RangeError(`version ${version} cannot be written; choose one of ${RDB_VERSIONS.join(', ')}`);
}

/** Whether a save may have failed because its version cannot store a value. Any other refusal recurs in a newer version. */
export function mayNeedNewerVersion(error: unknown): boolean {
  return codeOf(error) === 'NOT_SUPPORTED';
}

/** Options for saving an RDB file. */
export interface SaveOptions extends Watched {
  /**
   * RDB version, 9 to 12. It determines which servers can load the file. Default: 10, for Redis 7.0 and
   * later.
   */
  version?: number;
  /** Compress long strings (LZF). Default: true. */
  compress?: boolean;
}

/** The result of saving an RDB file. */
export interface SaveResult {
  /** Size of the file in bytes. */
  bytes: number;
  /** Number of keys in the file. */
  keys: number;
  /** Duration in milliseconds. */
  durationMs: number;
}

/** A snapshot and the path of its file. */
export interface SnapshotToSave {
  readonly snapshot: NativeRdbSnapshot;
  readonly path: string;
  /** Overwrite the existing file instead of replacing it. Default: false. */
  readonly inPlace?: boolean;
  /** Whether the log needs the file, which may then use the last free space (rule S14). Default: false. */
  readonly isEssential?: boolean;
}

/**
 * Saves keyspaces as a single RDB file. It contains all keys at a single point in time. The file is written
 * under a temporary name, and renamed when it is synced.
 *
 * @param keyspaces - `keyspace.id` of each keyspace
 * @throws HoldfastError `IO`; `DISK_FULL` (rule S14); `CLOSED`; `NOT_SUPPORTED` for a hash with expiring fields, which needs version 12.
 * RangeError for an unknown version.
 */
export function saveFile(
  keyspaces: readonly number[],
  path: string,
  options: SaveOptions & NativeSnapshotOptions = {},
): Promise<SaveResult> {
  const { onProgress: _, signal: __, ...nativeOptions } = options;
  checkVersion(nativeOptions.version);
  const absolutePath = resolve(path);
  const take = () => {
    const snapshot = inspect(() => takeSnapshot(keyspaces, nativeOptions));
    return snapshot && { snapshot, path: absolutePath };
  };
  return saveSnapshot(keyspaces, take, options);
}

/**
 * Takes a snapshot of all keyspaces at a single point in time. Returns `undefined` if a snapshot of any of
 * them exists, or inside `inspect` if a slow command has locked keys.
 *
 * @throws HoldfastError as {@link saveFile}.
 */
export function takeSnapshot(
  keyspaces: readonly number[],
  nativeOptions: NativeSnapshotOptions,
): NativeRdbSnapshot | undefined {
  return translated(() => native.snapshotCut(keyspaces, nativeOptions)) ?? undefined;
}

/**
 * Like {@link saveFile}, but the caller takes the snapshot, so that it can read other state at the same time.
 *
 * @param take - Called on this thread, repeatedly while it returns `undefined`, because another snapshot
 * exists or a slow command has locked keys.
 */
export async function saveSnapshot(
  keyspaces: readonly number[],
  take: () => SnapshotToSave | undefined,
  watched: Watched = {},
): Promise<SaveResult> {
  const entry = [...keyspaces];
  const isFirst = () => queue.find((other) => other.some((id) => entry.includes(id))) === entry;
  const isBusy = () => translated(() => native.snapshotBusy(entry));
  queue.push(entry);
  try {
    return await whenFree(
      watched.signal,
      () => save(take, watched),
      () => isFirst() && !isBusy(),
    );
  } finally {
    queue.splice(queue.indexOf(entry), 1);
  }
}

/** The keyspaces of each pending save of this thread, in the order of the calls. */
const queue: (readonly number[])[] = [];

async function save(take: () => SnapshotToSave | undefined, watched: Watched): Promise<SaveResult> {
  let taken = take();
  while (taken === undefined) {
    await pause(watched.signal);
    taken = take();
  }
  const startMs = native.boottimeMs();
  try {
    await checkSavePath(taken.path);
    const saved = await writeSnapshot(taken, threadsMax - 1, watched);
    return { ...saved, durationMs: native.boottimeMs() - startMs };
  } finally {
    taken.snapshot.drop();
  }
}

/** Writes a snapshot with `helpers` further threads, without waiting for other jobs. The caller must drop the snapshot. */
export async function writeSnapshot(
  { snapshot, path, inPlace = false, isEssential = false }: SnapshotToSave,
  helpers: number,
  watched: Watched,
): Promise<NativeSaved> {
  const headroom = isEssential ? undefined : await ofFile(path, () => Headroom.at(path));
  // A small save can finish before `resultOf` first checks the signal, and would then replace the file despite the abort.
  watched.signal?.throwIfAborted();
  const job = translated(() => snapshot.save(path, helpers, inPlace, headroom?.bytes ?? 0), path);
  return resultOf(job, path, watched).catch((error) => {
    throw headroom?.bytes && codeOf(error?.cause) === 'ENOSPC' ? headroom.error(path) : error;
  });
}
