/** Watched keys. The watches themselves are replicated state: see `native/src/keyspace/changes/watch.rs`. */

import { randomBytes } from 'node:crypto';
import { logBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import { keyId } from '../arguments.ts';
import { requestOf } from '../client-api.ts';
import type { Request, RequestRunner, Watch } from '../executor.ts';

/** The keys that a single transaction watches, and the requests for them. */
export class Watcher {
  readonly #id = randomBytes(8).readBigInt64LE().toString();
  readonly #known = new Set<string>();
  /** The keys of each request, as `keyId` returns them. Different requests may have gone to different shards. */
  readonly #batches: { database: number; keys: string[] }[] = [];
  #bytes = 0;

  /**
   * Returns the request that watches `keys`, or `undefined` if all are watched. A second watch of a key would
   * hide a change since the first.
   */
  add(keys: readonly Argument[], database = 0): Request | undefined {
    const added = [...new Set(keys.map(keyId))].filter((key) => !this.#known.has(`${database} ${key}`));
    if (added.length === 0) return undefined;
    this.#bytes += added.reduce((sum, key) => sum + key.length + limits.respArgumentBytes, 0);
    if (this.#bytes > limits.watchedBytesMax) {
      throw errorOfLine(`ERR watched keys are limited to ${limits.watchedBytesMax} bytes`);
    }
    for (const key of added) this.#known.add(`${database} ${key}`);
    this.#batches.push({ database, keys: added });
    return { ...watchRequest(this.#id, added.map(bytesOfKeyId)), database };
  }

  /** Returns a transaction that ends the watches. It fails with `CONFLICT`, or has the replies of `requests`. */
  guard(requests: readonly Request[]): readonly Request[] {
    return [...this.#unwatches(), ...requests];
  }

  /** Ends the watches without a transaction. Errors are ignored, because watches also end by time. */
  release(execute: (request: Request) => unknown): void {
    const unwatch = async (request: Request) => execute(request);
    for (const request of this.#unwatches()) unwatch(request).catch(logBug);
  }

  #unwatches(): Request[] {
    return this.#batches.map(({ database, keys }) => ({
      ...requestOf(['HOLDFAST.UNWATCH', this.#id, ...keys.map(bytesOfKeyId)]),
      database,
    }));
  }
}

function bytesOfKeyId(id: string): Buffer {
  return Buffer.from(id, 'latin1');
}

/** A watch in a keyspace or store. It belongs to no connection and no leader. */
export class StoredWatch implements Watch {
  readonly #watcher = new Watcher();
  readonly #runner: RequestRunner;

  constructor(runner: RequestRunner) {
    this.#runner = runner;
  }

  async add(keys: readonly Argument[]): Promise<void> {
    const request = this.#watcher.add(keys);
    if (request !== undefined) await this.#runner.execute(request);
  }

  async commit(requests: readonly Request[]): Promise<ReplyValue[] | null> {
    try {
      return await this.#runner.transaction(this.#watcher.guard(requests));
    } catch (error) {
      if (error instanceof HoldfastError && error.code === 'CONFLICT') return null;
      this.release();
      throw error;
    }
  }

  release(): void {
    this.#watcher.release((request) => this.#runner.execute(request));
  }
}

/** Returns the request with which the watcher `id` begins to watch `keys`. Its shard does not depend on `id`. */
export function watchRequest(id: string, keys: readonly Argument[]): Request {
  return requestOf(['HOLDFAST.WATCH', id, ...keys]);
}
