/** Loads an RDB file into a store or a keyspace. Native threads do it if there is no log, and `RESTORE` requests otherwise. */

import { stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { HoldfastError } from '../base/errors.ts';
import { limits } from '../base/limits.ts';
import { trueOrFalse } from '../base/option-checks.ts';
import { nextTurn, performance } from '../base/timers.ts';
import { Waiters } from '../base/wait.ts';
import { checkNames, checkPath } from '../commands/options.ts';
import { native } from '../native/addon.ts';
import { type Consistency, consistencyOf, consistencyOfFile } from '../rdb/consistency.ts';
import { checkRdb, LIBRARY_SLOT, type RequestStats, records, requests } from '../rdb/index.ts';
import { resultOf, translated, whenFree } from '../rdb/native-jobs.ts';
import { readableTwice } from '../rdb/twice.ts';
import type { SkipUnsupported, UnsupportedKeys } from '../rdb/unsupported.ts';
import { type ShardId, shardOfSlot } from '../requests/route.ts';

/** Size of the pending requests above which reading waits. */
const PENDING_BYTES_MAX = 4 * 1024 * 1024;
/** Number of requests after which the event loop gets a turn, because the next chunk of the file is always ready. */
const REQUESTS_PER_TURN = 1_000;

/** The progress of a load. */
export interface LoadProgress {
  /** Number of acknowledged keys. */
  readonly keys: number;
  /** Number of keys in the file. */
  readonly totalKeys: number;
}

/** Options for `load`. */
export interface LoadOptions extends SkipUnsupported {
  /** Called as keys are added and on completion. Throwing aborts the load. */
  onProgress?: (progress: LoadProgress) => void;
  /** Stops the load. Acknowledged keys remain. */
  signal?: AbortSignal;
}

/** The result of a load. */
export interface LoadResult extends Consistency {
  /** Number of loaded keys. Existing keys with the same names were replaced. */
  readonly keys: number;
  /** Number of auxiliary Redis module records, such as search indexes, that were skipped. */
  readonly moduleData: number;
  /** The keys skipped by `skipUnsupported`. */
  readonly unsupported: UnsupportedKeys;
  /** Size of the file in bytes. */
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
 * Adds all keys and libraries of a file to a keyspace without a log, on native threads. The result is the same as that of
 * {@link loadKeys}, which is more than ten times slower.
 */
export async function mergeFile(path: string, keyspaceId: number, options: LoadOptions): Promise<LoadResult> {
  const { onProgress, signal, skipUnsupported = false } = options;
  const startedMs = performance.now();
  await readableTwice(path);
  const start = () => translated(() => native.mergeJob(keyspaceId, path, skipUnsupported));
  const report = (keys: number, totalKeys: number) => keys > 0 && onProgress?.({ keys, totalKeys });
  const watched = { onProgress: report, ...(signal && { signal }) };
  const merge = async () => resultOf(start(), path, watched);
  const { expired, empty, aux, ...loaded } = await whenFree(signal, merge);
  onProgress?.({ keys: loaded.keys, totalKeys: loaded.keys + expired + empty + loaded.unsupported.count });
  return { ...loaded, ...consistencyOf(aux), durationMs: performance.now() - startedMs };
}

/**
 * Sends all keys and libraries of a file to their shards, and skips expired keys. The whole file is verified first, so a
 * damaged one changes nothing. Rejects with the first error of a request. Keys that were acknowledged before it remain.
 */
export async function loadKeys(
  path: string,
  shards: number,
  send: (shard: ShardId, resp: Buffer) => Promise<unknown>,
  { onProgress, signal, skipUnsupported = false }: LoadOptions,
): Promise<LoadResult> {
  const startedMs = performance.now();
  const watched = signal === undefined ? {} : { signal };
  await readableTwice(path);
  const { keys: totalKeys, lastDatabase, unsupported } = await checkRdb(path, watched);
  const reading = { ...watched, nowMs: native.wallMs(), skipUnsupported, withLibraries: true };
  // `requests` refuses unsupported keys and databases at the end of the file, when the other keys would already have been
  // sent. So it reads the file once without sending. The count alone cannot decide, because it includes expired keys.
  const mayBeRefused = lastDatabase >= limits.databases || (unsupported.count > 0 && !skipUnsupported);
  if (mayBeRefused) for await (const _ of requests(path, reading));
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
      // Catch-all: `drainTo` throws it.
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
