/** Saves a cluster with spread data: writes a temporary file for each shard, and joins them. */
import { resolve } from 'node:path';
import { codeOf } from '../../../base/kinds.js';
import type { LocalData } from '../../../engine/engine.js';
import {
  type SaveServices,
  Saves,
  type StoreSaveOptions,
  type StoreSaveResult,
} from '../../../engine/saves.js';
import { checkCopyIsComplete } from '../../../engine/upstream-status.js';
import { ioError } from '../../../errors.js';
import { native } from '../../../native/addon.js';
import { consistencyOf, MISSING_SHARDS, PER_SHARD_FIELD } from '../../../rdb/consistency.js';
import { digest, type SaveOptions } from '../../../rdb/index.js';
import { joinFiles } from '../../../rdb/join.js';
import { NewFile } from '../../../rdb/new-file.js';
import { checkVersion, DEFAULT_RDB_VERSION, saveSnapshot, takeSnapshot } from '../../../rdb/save.js';
import { checkMayReplace } from '../../../rdb/spread-files.js';
import type { Borrower } from './borrow.js';

/** Lets the thread of the port write the file for `PSYNC`. */
export interface SpreadSaveServices extends SaveServices {
  /** Without `version`, it uses the oldest usual one that can store all values. */
  saveForClient(path: string, options: Pick<StoreSaveOptions, 'version' | 'stale'>): Promise<StoreSaveResult>;
  /** Aborts the {@link saveForClient} with this path, because its client has left. */
  abortSave(path: string): Promise<void>;
}

/** The saves and digests of a process with spread data. They need all shards, which it does not hold. */
export class SpreadSaves extends Saves {
  readonly #borrower: Borrower;
  /** The saves for Redis clients by their paths. A signal cannot be sent from the thread of the port. */
  readonly #forClients = new Map<string, AbortController>();

  constructor(data: () => LocalData, borrower: Borrower) {
    super(data);
    this.#borrower = borrower;
  }

  /** The save itself waits for each shard. */
  override async catchUp(): Promise<void> {}

  override save(path: string, options: StoreSaveOptions): Promise<StoreSaveResult> {
    const { keyspaces } = this.data();
    checkVersion(options.version);
    return this.jobs.run(options, (watched) => saveSpread(this.#borrower, keyspaces, path, watched));
  }

  override services(): SpreadSaveServices {
    return {
      ...super.services(),
      saveForClient: (path, options) => {
        const ending = new AbortController();
        this.#forClients.set(path, ending);
        const saved = this.saveInAnyVersion(path, { ...options, signal: ending.signal });
        return saved.finally(() => this.#forClients.delete(path));
      },
      abortSave: async (path) => this.#forClients.get(path)?.abort(),
    };
  }

  protected override shardDigests(): Promise<string[]> {
    const { keyspaces } = this.data();
    return this.jobs.run({} as SaveOptions, async ({ signal }) => {
      const digests: string[] = [];
      for (const [shard, id] of keyspaces.entries())
        digests.push(await this.#borrower.borrow(shard, () => digest(id), signal));
      return digests;
    });
  }
}

/**
 * Writes all shards to one RDB file. It appears at `path` when it is complete and synced. A failure leaves no file.
 * All shards are from the same moment (rule H12). That needs their leaders, so a stale save visits them in turn instead.
 *
 * @throws HoldfastError as `Store.save`; `NO_QUORUM` or `TIMEOUT` with the shard that cannot be copied. With `stale`, the
 * file lacks a shard without a majority instead, and names it.
 */
async function saveSpread(
  borrower: Borrower,
  keyspaces: readonly number[],
  path: string,
  options: StoreSaveOptions,
): Promise<StoreSaveResult> {
  const { signal, onProgress, stale, version = DEFAULT_RDB_VERSION, compress = true } = options;
  const startMs = native.boottimeMs();
  const output = await NewFile.create(resolve(path));
  // These files are never committed. As temporary files of `path`, the next save removes them if this process is killed.
  const parts: NewFile[] = [];
  try {
    for (const _ of keyspaces) parts.push(await NewFile.create(resolve(path)));
    const all = parts.map(({ temporary }) => temporary);
    // The join counts as much as one shard.
    const share = keyspaces.length / (keyspaces.length + 1);
    const watched = {
      ...(signal && { signal }),
      onProgress: (done: number) => onProgress?.(done * share, 1),
    };
    const { paths, aux, ...staleness } = stale
      ? await saveInTurn(borrower, keyspaces, all, { ...options, ...watched })
      : await borrower.saveShards(all, { version, compress }, watched).then(() => ({ paths: all, aux: [] }));
    const formats = [{ format: 'REDIS', version }] as const;
    const joining = { aux, areShards: true, ...(signal && { signal }) };
    const { keys, bytes } = await joinFiles(paths, formats, output.temporary, joining).catch((error) => {
      signal?.throwIfAborted();
      throw ioError(error, path);
    });
    onProgress?.(1, 1);
    signal?.throwIfAborted();
    await checkMayReplace(resolve(path), consistencyOf(aux));
    await output.commit();
    const durationMs = native.boottimeMs() - startMs;
    return { bytes, keys, durationMs, ...consistencyOf(aux), ...staleness };
  } finally {
    await Promise.all([output, ...parts].map((file) => file.remove()));
  }
}

/**
 * Writes the shards of a stale save to `paths`, one after the other. Returns the files that were written, the AUX fields
 * for the joined file, and the greatest possible age of a shard.
 */
async function saveInTurn(
  borrower: Borrower,
  keyspaces: readonly number[],
  paths: readonly string[],
  options: StoreSaveOptions,
) {
  let stalenessMs = 0;
  const missing: number[] = [];
  for (const [shard, keyspace] of keyspaces.entries()) {
    const part = { shard, keyspace, path: paths[shard] ?? '' };
    const onProgress = (done: number) => options.onProgress?.((shard + done) / keyspaces.length, 1);
    const ageMs = await saveShard(borrower, part, { ...options, onProgress });
    if (ageMs === undefined) missing.push(shard);
    else stalenessMs = Math.max(stalenessMs, ageMs);
  }
  const aux = [PER_SHARD_FIELD, ...(missing.length > 0 ? [[MISSING_SHARDS, missing.join()] as const] : [])];
  return { paths: paths.filter((_, shard) => !missing.includes(shard)), aux, stalenessMs };
}

/** A shard, and the temporary file for its keys. */
interface Part {
  readonly shard: number;
  readonly keyspace: number;
  readonly path: string;
}

/**
 * Writes the file of one shard. Returns the greatest possible age of its data in milliseconds, or undefined if a stale save
 * cannot get the shard.
 */
async function saveShard(
  borrower: Borrower,
  part: Part,
  options: StoreSaveOptions,
): Promise<number | undefined> {
  const { shard, keyspace, path } = part;
  const { onProgress, signal, version = DEFAULT_RDB_VERSION, compress = true } = options;
  const take = () => {
    // A full copy from a followed server can begin or end at any time, because another thread applies the entries.
    checkCopyIsComplete([keyspace]);
    const snapshot = takeSnapshot([keyspace], { version, compress });
    try {
      checkCopyIsComplete([keyspace]);
    } catch (error) {
      snapshot?.drop();
      throw error;
    }
    return snapshot && { snapshot, path, inPlace: true };
  };
  const write = () =>
    saveSnapshot([keyspace], take, { ...(onProgress && { onProgress }), ...(signal && { signal }) });
  const ageMs = await borrower.ifHeld(shard, write);
  if (ageMs !== undefined) return Math.ceil(ageMs);
  // The attempt to borrow such a shard would fail only after `timeoutMs`, and many shards can be lost together.
  if (!(await borrower.hasMajority(shard))) return undefined;
  try {
    await borrower.borrow(shard, write, signal);
    return 0;
  } catch (error) {
    if (codeOf(error) === 'NO_QUORUM') return undefined;
    throw error;
  }
}
