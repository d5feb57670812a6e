/** Saves under partial replication: writes a temporary file per shard, then merges them into one RDB file. */

import { resolve } from 'node:path';
import { ioError } from '../../../base/errors.ts';
import { codeOf } from '../../../base/kinds.ts';
import type { LocalData } from '../../../engine/engine.ts';
import {
  type SaveServices,
  Saves,
  type StoreSaveOptions,
  type StoreSaveResult,
  takeCompleteSnapshot,
} from '../../../engine/saves.ts';
import { native } from '../../../native/addon.ts';
import { NewFile } from '../../../platform/new-file.ts';
import { consistencyOf, MISSING_SHARDS, PER_SHARD_FIELD } from '../../../rdb/consistency.ts';
import { digest, type SaveOptions } from '../../../rdb/index.ts';
import { joinFiles } from '../../../rdb/join.ts';
import { checkMayReplace } from '../../../rdb/partial-files.ts';
import { checkVersion, DEFAULT_RDB_VERSION, saveSnapshot } from '../../../rdb/save.ts';
import type { Borrower } from './borrow.ts';

/** Lets the RESP server's thread request the RDB file for `PSYNC`. */
export interface PartialModeSaveServices extends SaveServices {
  /** Without `version`, uses the oldest common RDB version that can represent all values. */
  saveForClient(path: string, options: Pick<StoreSaveOptions, 'version' | 'stale'>): Promise<StoreSaveResult>;
  /** Aborts the {@link saveForClient} call for `path`, because its client has disconnected. */
  abortSave(path: string): Promise<void>;
}

/** Saves and digests under partial replication. They need all shards, including those not hosted by this process. */
export class PartialModeSaves extends Saves {
  readonly #borrower: Borrower;
  /** Saves for Redis clients, keyed by path. An `AbortSignal` cannot be passed from the RESP server's thread. */
  readonly #forClients = new Map<string, AbortController>();

  constructor(data: () => LocalData, borrower: Borrower) {
    super(data);
    this.#borrower = borrower;
  }

  override save(path: string, options: StoreSaveOptions): Promise<StoreSaveResult> {
    const { keyspaces } = this.data();
    checkVersion(options.version);
    return this.jobs.run(options, (watched) => saveAllShards(this.#borrower, keyspaces, path, watched));
  }

  override services(): PartialModeSaveServices {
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
 * Writes all shards to one RDB file, which appears at `path` only when complete and synced. A failure leaves no file.
 * All shards are captured at the same point in time (rule H12). That requires their leaders, so a `stale` save captures
 * them one by one instead.
 *
 * @throws HoldfastError As `Store.save`; `NO_QUORUM` or `TIMEOUT`, naming the shard that cannot be copied. With
 *   `stale`, a shard without a majority is omitted instead, and listed as missing in the file.
 */
async function saveAllShards(
  borrower: Borrower,
  keyspaces: readonly number[],
  path: string,
  options: StoreSaveOptions,
): Promise<StoreSaveResult> {
  const { signal, onProgress, stale, version = DEFAULT_RDB_VERSION, compress = true } = options;
  const startMs = native.boottimeMs();
  const output = await NewFile.create(resolve(path));
  // The per-shard files are never committed. They are created as temporary files of `path`, so that the next save
  // cleans them up if this process is killed.
  const parts: NewFile[] = [];
  try {
    for (const _ of keyspaces) parts.push(await NewFile.create(resolve(path)));
    const all = parts.map(({ temporary }) => temporary);
    // For progress reporting, the final merge weighs as much as one shard.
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
    await checkMayReplace(resolve(path), consistencyOf(aux));
    signal?.throwIfAborted();
    await output.commit();
    const durationMs = native.boottimeMs() - startMs;
    return { bytes, keys, durationMs, ...consistencyOf(aux), ...staleness };
  } finally {
    await Promise.all([output, ...parts].map((file) => file.remove()));
  }
}

/**
 * Writes the shards to `paths` one at a time, for a save with the `stale` option. Returns the files written, the AUX
 * fields for the merged RDB file, and the maximum staleness of any shard.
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
 * Writes one shard of a stale save. Returns the data's maximum staleness in milliseconds, or undefined if the shard is
 * unavailable.
 */
async function saveShard(
  borrower: Borrower,
  part: Part,
  options: StoreSaveOptions,
): Promise<number | undefined> {
  const { shard, keyspace, path } = part;
  const { onProgress, signal, version = DEFAULT_RDB_VERSION, compress = true } = options;
  const take = () => {
    const snapshot = takeCompleteSnapshot([keyspace], { version, compress });
    return snapshot && { snapshot, path, inPlace: true };
  };
  const write = () =>
    saveSnapshot([keyspace], take, { ...(onProgress && { onProgress }), ...(signal && { signal }) });
  const ageMs = await borrower.ifHosted(shard, write);
  if (ageMs !== undefined) return Math.ceil(ageMs);
  // Skip a shard without a majority right away. Copying it to this process would fail only after `timeoutMs`, and many
  // shards can be down together.
  if (!(await borrower.hasMajority(shard))) return undefined;
  try {
    await borrower.borrow(shard, write, signal);
    return 0;
  } catch (error) {
    if (codeOf(error) === 'NO_QUORUM') return undefined;
    throw error;
  }
}
