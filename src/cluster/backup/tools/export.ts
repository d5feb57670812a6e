/** Exports an archive's state at a point in time as an RDB file. */
import { resolve } from 'node:path';
import { ioError } from '../../../base/errors.ts';
import { NewFile } from '../../../platform/new-file.ts';
import { joinFiles } from '../../../rdb/join.ts';
import { DEFAULT_RDB_VERSION, mayNeedNewerVersion, saveSnapshot, takeSnapshot } from '../../../rdb/save.ts';
import type { Watched } from '../../../rdb/watched.ts';
import { bytesOf } from '../replay.ts';
import type { Position } from './moments.ts';
import { type OfflineDeps, OfflineMachine } from './offline-machine.ts';

/** The first RDB version with hash fields that expire. */
const FIELD_EXPIRY_VERSION = 12;

/** The result of {@link exportFile}. */
export interface Exported {
  readonly keys: number;
  readonly bytes: number;
  /** The RDB version: that of Redis 7.0, unless a value needs a newer one. */
  readonly version: number;
}

/**
 * Replays the shards one at a time, and merges them into one RDB file. The file appears at `path` only once it is
 * complete and synced. A failure leaves no file.
 *
 * A replayed state machine's clocks stop at its last entry. So the file contains the keys that were alive at that time,
 * and their expiry times refer to that entry's wall clock (rule D3).
 */
export async function exportFile(
  positions: readonly Position[],
  path: string,
  { io, get }: Pick<OfflineDeps, 'io' | 'get'>,
  { signal, onProgress }: Required<Watched>,
): Promise<Exported> {
  const totalBytes = bytesOf(positions.flatMap(({ steps }) => steps));
  let doneBytes = 0;
  const count = (bytes: number) => {
    signal.throwIfAborted();
    doneBytes += bytes;
    onProgress(doneBytes, totalBytes);
  };
  const output = await NewFile.create(resolve(path));
  // The per-shard files are never committed. They are temporary files of `path`, so the next export removes them if
  // this process is killed.
  const parts: NewFile[] = [];
  try {
    let version = DEFAULT_RDB_VERSION;
    for (const position of positions) {
      const part = await NewFile.create(resolve(path));
      parts.push(part);
      const deps = { io, get, onProgress: count };
      version = Math.max(version, await saveShard(position, part.temporary, deps, signal));
    }
    const paths = parts.map(({ temporary }) => temporary);
    const joining = joinFiles(paths, [{ format: 'REDIS', version }], output.temporary, {
      areShards: true,
      signal,
    });
    const { keys, bytes } = await joining.catch((error) => Promise.reject(ioError(error, path)));
    signal.throwIfAborted();
    await output.commit();
    return { keys, bytes, version };
  } finally {
    await Promise.all([output, ...parts].map((file) => file.remove()));
  }
}

/** Replays one shard and saves it to `path`. Returns the RDB version of the file. */
async function saveShard(
  { shard, steps }: Position,
  path: string,
  deps: OfflineDeps,
  signal: AbortSignal,
): Promise<number> {
  const machine = new OfflineMachine(shard, deps);
  const save = async (version: number) => {
    const take = () => {
      const snapshot = takeSnapshot([machine.id], { version });
      return snapshot && { snapshot, path, inPlace: true };
    };
    await saveSnapshot([machine.id], take, { signal });
    return version;
  };
  try {
    await machine.replay(steps);
    return await save(DEFAULT_RDB_VERSION).catch((error) => {
      if (!mayNeedNewerVersion(error)) throw error;
      return save(FIELD_EXPIRY_VERSION);
    });
  } finally {
    machine.close();
  }
}
