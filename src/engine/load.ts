/** Loads an RDB file into an open store. Each key becomes a `RESTORE` request to its shard. */
import { stat } from 'node:fs/promises';
import { HoldfastError } from '../errors.js';
import { limits } from '../limits.js';
import { checkRdb, LIBRARY_SLOT, type RequestStats, requests } from '../rdb/index.js';
import { readableTwice } from '../rdb/twice.js';
import { performance } from '../timers.js';
import type { ShardId } from './router.js';
import { shardOfSlot } from './router.js';

/** Size of the pending requests above which reading waits. */
const PENDING_BYTES_MAX = 4 * 1024 * 1024;
const RECORD_HEADER_BYTES = 6;
const ARRAY = '*'.charCodeAt(0);

/** The progress of a load. */
export interface LoadProgress {
  /** Number of acknowledged keys. */
  readonly keys: number;
  /** Number of keys in the file. */
  readonly totalKeys: number;
}

/** Options of `Store.load`. */
export interface StoreLoadOptions {
  /** Called repeatedly and at the end. An exception ends the load. */
  onProgress?: (progress: LoadProgress) => void;
  /** Stops the load. Acknowledged keys remain. */
  signal?: AbortSignal;
}

/** The result of a load. */
export interface StoreLoadResult {
  /** Number of loaded keys. Existing keys with the same names were replaced. */
  readonly keys: number;
  /** Number of records that modules of Redis keep outside of values, such as search indexes. They are skipped. */
  readonly moduleData: number;
  /** Size of the file. */
  readonly bytes: number;
  /** Duration in milliseconds. */
  readonly durationMs: number;
}

/** The request for one key. */
interface KeyRequest {
  readonly slot: number;
  readonly resp: Buffer;
}

/**
 * Loads all keys and libraries of a file. The whole file is verified first, so a damaged one changes nothing. Rejects with
 * the first error of a request. Keys that were acknowledged before it remain.
 */
export async function loadKeys(
  path: string,
  shards: number,
  send: (shard: ShardId, resp: Buffer) => Promise<unknown>,
  { onProgress, signal }: StoreLoadOptions,
): Promise<StoreLoadResult> {
  const startedMs = performance.now();
  const watched = signal === undefined ? {} : { signal };
  await readableTwice(path);
  const { keys: totalKeys, lastDatabase } = await checkRdb(path, watched);
  if (lastDatabase >= limits.databases) {
    const text = `${path}: it has keys in database ${lastDatabase}, and a store has 0 to 15: select one with restoreRdb()`;
    throw new HoldfastError('ERR', text);
  }
  const { size: bytes } = await stat(path);
  const pending = new PendingRequests();
  let moduleData = 0;
  const onRead = (_done: number, _total: number, stats: RequestStats): void => {
    moduleData = stats.moduleData;
  };
  for await (const piece of requests(path, { ...watched, withLibraries: true, onProgress: onRead })) {
    for (const { slot, resp } of records(piece)) {
      if (slot === LIBRARY_SLOT)
        await Promise.all(Array.from({ length: shards }, (_, shard) => send(shard, resp)));
      else pending.add(() => send(shardOfSlot(slot, shards), resp), resp.length);
    }
    await pending.belowMax();
    onProgress?.({ keys: pending.done, totalKeys });
  }
  await pending.empty();
  onProgress?.({ keys: pending.done, totalKeys });
  return { keys: pending.done, moduleData, bytes, durationMs: performance.now() - startedMs };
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
  #wake: (() => void) | undefined;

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

  belowMax(): Promise<void> {
    return this.#waitUntil(PENDING_BYTES_MAX);
  }

  empty(): Promise<void> {
    return this.#waitUntil(0);
  }

  async #waitUntil(bytes: number): Promise<void> {
    while (this.#bytes > bytes && this.#failure === undefined) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  #onSettled(bytes: number, keys: number): void {
    this.#bytes -= bytes;
    this.done += keys;
    this.#wake?.();
  }
}

/** Returns the records in a chunk of `requests`. */
export function* records(piece: Buffer): Generator<KeyRequest> {
  let at = 0;
  while (at < piece.length) {
    const start = at + RECORD_HEADER_BYTES;
    const end = start + piece.readUInt32LE(at + 2);
    yield { slot: piece.readUInt16LE(at), resp: piece.subarray(start, end) };
    at = end;
  }
}

/** Returns the arguments of an encoded request. For a transaction, those of all its commands follow each other. */
export function argvOfRequest(resp: Buffer): Buffer[] {
  const argv: Buffer[] = [];
  let at = 0;
  while (at < resp.length) {
    if (resp[at] === ARRAY) at = resp.indexOf('\n', at) + 1;
    const start = resp.indexOf('\n', at) + 1;
    if (start <= at) break;
    const end = start + Number(resp.toString('latin1', at + 1, start - 2));
    argv.push(resp.subarray(start, end));
    at = end + 2;
  }
  return argv;
}
