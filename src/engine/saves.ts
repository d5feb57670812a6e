import { rethrowBug } from '../base/bugs.ts';
import { digestOf } from '../base/digest.ts';
import type { Consistency } from '../rdb/consistency.ts';
import { digest, Jobs, type SaveOptions, type SaveResult, saveFile } from '../rdb/index.ts';
import { checkVersion, mayNeedNewerVersion } from '../rdb/save.ts';
import type { LocalData } from './engine.ts';

/** Options for `Store.save`. */
export interface StoreSaveOptions extends SaveOptions {
  /**
   * Only with `copies`: save the shards this process hosts as they are, even without a majority, so the latest writes
   * may be missing. Other shards are fetched from their leaders, or skipped if they have no majority: see
   * `missingShards` in the result. A file with missing shards never overwrites an existing file; the call rejects with
   * `NOT_EMPTY`. Default: false.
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

  /** `data` throws if the store is faulted, or has no copy of the data. */
  constructor(data: () => LocalData) {
    this.data = data;
  }

  /** See `Store.save`. The memory of this process has all shards, so a stale save is like any other. */
  save(path: string, { stale: _, ...options }: StoreSaveOptions): Promise<StoreSaveResult> {
    const { keyspaces } = this.data();
    checkVersion(options.version);
    return this.jobs.run(options, (watched) => saveFile(keyspaces, path, watched));
  }

  /** Called before `SAVE`. After `read`, this peer has all acknowledged writes. Without a majority, it saves the data that it has. */
  async catchUp(read: () => Promise<unknown>): Promise<void> {
    await read().catch(rethrowBug);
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
