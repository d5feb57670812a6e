import { resolve } from 'node:path';
import { digestOf } from '../base/digest.ts';
import { HoldfastError } from '../base/errors.ts';
import { codeOf, messageOf } from '../base/kinds.ts';
import { untilAborted } from '../base/wait.ts';
import type { NativeRdbSnapshot, NativeSnapshotOptions } from '../native/addon.ts';
import { inspect } from '../native/inspection.ts';
import type { Consistency } from '../rdb/consistency.ts';
import { digest, Jobs, type SaveOptions, type SaveResult, saveSnapshot, takeSnapshot } from '../rdb/index.ts';
import { checkVersion, mayNeedNewerVersion } from '../rdb/save.ts';
import type { LocalData } from './engine.ts';
import { checkCopyIsComplete } from './upstream-status.ts';

/** Options for `Store.save`. */
export interface StoreSaveOptions extends SaveOptions {
  /**
   * Save the data that this process has, even without a majority, so the latest writes may be missing. Without `copies`,
   * this also saves an incomplete copy of a Redis server. With `copies`, other shards are fetched from their leaders, or
   * skipped if they have no majority: see `missingShards` in the result. A file with missing shards never overwrites an
   * existing file; the call rejects with `NOT_EMPTY`. Default: false.
   */
  stale?: boolean | undefined;
}

/** The result of `Store.save`. */
export interface StoreSaveResult extends SaveResult, Consistency {
  /** With `copies` and `stale`: an upper bound on how stale any shard was when it was saved, in milliseconds. */
  readonly stalenessMs?: number;
}

/** What the commands of Redis clients need of {@link Saves}. */
export interface SaveServices {
  /** Returns the digest of each shard. */
  shardDigests(): Promise<string[]>;
}

/** The running saves and digests of a store. */
export class Saves {
  protected readonly data: () => LocalData;
  protected readonly jobs = new Jobs();
  readonly #barrier: (() => Promise<unknown>) | undefined;

  /**
   * `data` throws if the store is faulted, or has no copy of the data. `barrier` resolves once this process has applied
   * all acknowledged writes. A store without a log needs none.
   */
  constructor(data: () => LocalData, barrier?: () => Promise<unknown>) {
    this.data = data;
    this.#barrier = barrier;
  }

  /** See `Store.save`. */
  save(path: string, { stale, ...options }: StoreSaveOptions): Promise<StoreSaveResult> {
    const { keyspaces } = this.data();
    checkVersion(options.version);
    const absolutePath = resolve(path);
    return this.jobs.run(options, async (watched) => {
      const { onProgress: _, signal, ...format } = watched;
      if (!stale && this.#barrier !== undefined) await untilAborted(catchUp(this.#barrier), signal);
      const take = () => {
        // An incomplete copy may be all that is left of the server, and a cutover needs a majority.
        const snapshot = stale
          ? inspect(() => takeSnapshot(keyspaces, format))
          : takeCompleteSnapshot(keyspaces, format);
        return snapshot && { snapshot, path: absolutePath };
      };
      return saveSnapshot(keyspaces, take, watched);
    });
  }

  /** More servers can load the default version, but only version 12 can store every value. */
  async saveInAnyVersion(path: string, options: StoreSaveOptions = {}): Promise<StoreSaveResult> {
    try {
      return await this.save(path, options);
    } catch (error) {
      if (!mayNeedNewerVersion(error) || options.version !== undefined) throw error;
      return this.save(path, { ...options, version: 12 });
    }
  }

  /** See `Store.digest`. */
  async digest(): Promise<string> {
    const digests = await this.shardDigests();
    const [only = ''] = digests;
    return digests.length === 1 ? only : digestOf(digests);
  }

  protected shardDigests(): Promise<string[]> {
    return Promise.all(this.data().keyspaces.map((id) => digest(id)));
  }

  services(): SaveServices {
    return { shardDigests: async () => this.shardDigests() };
  }

  /** Aborts all jobs with this reason. Resolves when they have ended, and their files are removed. */
  close(reason: unknown): Promise<void> {
    return this.jobs.close(reason);
  }
}

async function catchUp(barrier: () => Promise<unknown>): Promise<void> {
  try {
    await barrier();
  } catch (error) {
    const code = codeOf(error);
    if (code !== 'NO_QUORUM' && code !== 'TIMEOUT') throw error;
    const remedy = 'To save the data that this process has, which may be missing the latest writes, use';
    const ways = 'store.save(path, { stale: true }) or `holdfast rdb save --stale`';
    throw new HoldfastError(code, `${messageOf(error)}. ${remedy} ${ways}`, { cause: error });
  }
}

/**
 * Like `takeSnapshot`, but throws `NOT_ALLOWED` if the keyspaces have only a part of a Redis server's keys. That is checked
 * before and after, because another thread applies the entries that start and finish a full sync.
 */
export function takeCompleteSnapshot(
  keyspaces: readonly number[],
  options: NativeSnapshotOptions,
): NativeRdbSnapshot | undefined {
  checkCopyIsComplete(keyspaces);
  const snapshot = inspect(() => takeSnapshot(keyspaces, options));
  try {
    checkCopyIsComplete(keyspaces);
  } catch (error) {
    snapshot?.drop();
    throw error;
  }
  return snapshot;
}
