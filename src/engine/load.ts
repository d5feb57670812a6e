/** Loads an RDB file into a store or a keyspace. Each key becomes a `RESTORE` request to its shard. */

import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { nextTurn, performance } from '../base/timers.js';
import { Waiters } from '../base/wait.js';
import { checkNames, checkPath } from '../commands/options.js';
import { HoldfastError } from '../errors.js';
import { limits } from '../limits.js';
import { native } from '../native/addon.js';
import { trueOrFalse } from '../option-checks.js';
import { type Consistency, consistencyOf, consistencyOfFile } from '../rdb/consistency.js';
import { checkRdb, LIBRARY_SLOT, type RequestStats, records, requests } from '../rdb/index.js';
import { resultOf, whenFree } from '../rdb/native-jobs.js';
import { readableTwice } from '../rdb/twice.js';
import type { SkipUnsupported, UnsupportedKeys } from '../rdb/unsupported.js';
import { type ShardId, shardOfSlot } from './router.js';

/** Size of the pending requests above which reading waits. */
const PENDING_BYTES_MAX = 4 * 1024 * 1024;
/** Number of requests after which the event loop gets a turn. Without a log, they run at once on the calling thread. */
const REQUESTS_PER_TURN = 1_000;

/** The progress of a load. */
export interface LoadProgress {
  /** Number of acknowledged keys. */
  readonly keys: number;
  /** Number of keys in the file. */
  readonly totalKeys: number;
}

/** Options of `load`. */
export interface LoadOptions extends SkipUnsupported {
  /** Called while keys are added, and at the end. An exception ends the load. */
  onProgress?: (progress: LoadProgress) => void;
  /** Stops the load. Acknowledged keys remain. */
  signal?: AbortSignal;
}

/** The result of a load. */
export interface LoadResult extends Consistency {
  /** Number of loaded keys. Existing keys with the same names were replaced. */
  readonly keys: number;
  /** Number of records that modules of Redis keep outside of values, such as search indexes. They are skipped. */
  readonly moduleData: number;
  /** The keys that `skipUnsupported` has left out. */
  readonly unsupported: UnsupportedKeys;
  /** Size of the file. */
  readonly bytes: number;
  /** Duration in milliseconds. */
  readonly durationMs: number;
}

/** Throws a `TypeError` for wrong arguments of the method `load`. Returns the absolute path. */
export function checkLoadArguments(path: string | URL, options: LoadOptions): string {
  const file = checkPath(path);
  checkNames('load', options, ['onProgress', 'signal', 'skipUnsupported']);
  trueOrFalse(options.skipUnsupported ?? false, 'skipUnsupported');
  return resolve(file);
}

/**
 * Loads a file into an empty keyspace on native threads, which is more than ten times faster than {@link loadKeys}.
 * Returns undefined, and has changed nothing, if the result would differ, as for a keyspace with keys, or if the file
 * is refused. The caller then uses `loadKeys`, so that both ways report the same errors.
 */
export async function fillKeyspace(
  path: string,
  keyspaceId: number,
  { onProgress, signal }: LoadOptions,
): Promise<LoadResult | undefined> {
  const startedMs = performance.now();
  await readableTwice(path);
  const fill = () => resultOf(native.fillJob(keyspaceId, path), path, signal && { signal });
  const loaded = await whenFree(signal, async () => fill()).catch(() => signal?.throwIfAborted());
  if (!loaded) return undefined;
  const { keys, moduleData, bytes, aux } = loaded;
  onProgress?.({ keys, totalKeys: keys + loaded.expired + loaded.empty });
  const skipped = { moduleData, unsupported: { count: 0, keys: [] } };
  return { keys, ...skipped, ...consistencyOf(aux), bytes, durationMs: performance.now() - startedMs };
}

/**
 * Loads all keys and libraries of a file. The whole file is verified first, so a damaged one changes nothing. Rejects with
 * the first error of a request. Keys that were acknowledged before it remain. Keys that have expired at `nowMs` are
 * skipped.
 */
export async function loadKeys(
  path: string,
  shards: number,
  send: (shard: ShardId, resp: Buffer) => Promise<unknown>,
  { onProgress, signal, skipUnsupported = false }: LoadOptions,
  nowMs = native.wallMs(),
): Promise<LoadResult> {
  const startedMs = performance.now();
  const watched = signal === undefined ? {} : { signal };
  await readableTwice(path);
  const { keys: totalKeys, lastDatabase, unsupported } = await checkRdb(path, watched);
  if (lastDatabase >= limits.databases) {
    const text = `${path} has keys in database ${lastDatabase}, but a store has only 0 to 15; select one with the option db of restoreRdb()`;
    throw new HoldfastError('NOT_SUPPORTED', text);
  }
  const reading = { ...watched, nowMs, skipUnsupported, withLibraries: true };
  // `requests` refuses such keys at the end of the file, when the other keys would already have been sent. So it reads
  // the file once without sending. The count alone cannot decide, because it includes keys that have expired.
  if (unsupported.count > 0 && !skipUnsupported) for await (const _ of requests(path, reading));
  const { size: bytes } = await stat(path);
  const consistency = await consistencyOfFile(path);
  const pending = new PendingRequests();
  let skipped = { moduleData: 0, unsupported };
  const onRead = (_done: number, _total: number, stats: RequestStats): void => {
    skipped = { moduleData: stats.moduleData, unsupported: stats.unsupported };
  };
  for await (const piece of requests(path, { ...reading, onProgress: onRead })) {
    let sent = 0;
    for (const { slot, resp } of records(piece)) {
      if (sent++ % REQUESTS_PER_TURN === 0) await nextTurn().then(() => signal?.throwIfAborted());
      if (slot === LIBRARY_SLOT)
        await Promise.all(Array.from({ length: shards }, (_, shard) => send(shard, resp)));
      else pending.add(() => send(shardOfSlot(slot, shards), resp), resp.length);
    }
    await pending.drainTo(PENDING_BYTES_MAX);
    onProgress?.({ keys: pending.done, totalKeys });
  }
  await pending.drainTo(0);
  onProgress?.({ keys: pending.done, totalKeys });
  return { keys: pending.done, ...skipped, ...consistency, bytes, durationMs: performance.now() - startedMs };
}

/**
 * Requests without a reply.
 *
 * The requests in a log entry share the margin above `maxMemory`, and compressed values can exceed it together although
 * each of them fits. So a request that fails with `OOM` is repeated, unless no other one has succeeded since it was sent.
 */
class PendingRequests {
  done = 0;
  #bytes = 0;
  #failure: { readonly error: unknown } | undefined;
  readonly #settled = new Waiters();

  add(send: () => Promise<unknown>, bytes: number): void {
    const doneBefore = this.done;
    this.#bytes += bytes;
    send().then(
      () => this.#onSettled(bytes, 1),
      (error: unknown) => {
        const lacksRoom = error instanceof HoldfastError && error.code === 'OOM';
        // With `async`, a store that has been closed meanwhile cannot throw in this callback.
        if (lacksRoom && this.done > doneBefore && this.#failure === undefined)
          this.add(async () => send(), bytes);
        else this.#failure ??= { error };
        this.#onSettled(bytes, 0);
      },
    );
  }

  /** Waits until at most `bytes` are pending. Rejects with the first error of a request. */
  async drainTo(bytes: number): Promise<void> {
    await this.#settled.until(() => this.#bytes <= bytes || this.#failure !== undefined);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  #onSettled(bytes: number, keys: number): void {
    this.#bytes -= bytes;
    this.done += keys;
    this.#settled.wake();
  }
}
