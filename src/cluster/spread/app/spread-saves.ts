import type { LocalData } from '../../../engine/engine.js';
import { Saves, type StoreSaveResult } from '../../../engine/saves.js';
import { digest, type SaveOptions } from '../../../rdb/index.js';
import type { Borrower } from './borrow.js';
import { saveSpread } from './spread-save.js';

/** The saves and digests of a process with spread data. They need all shards, which it does not hold. */
export class SpreadSaves extends Saves {
  readonly #borrower: Borrower;

  constructor(data: () => LocalData, borrower: Borrower) {
    super(data);
    this.#borrower = borrower;
  }

  /** The save itself waits for each shard. */
  override async catchUp(): Promise<void> {}

  protected override write(
    keyspaces: readonly number[],
    path: string,
    options: SaveOptions,
    stale: boolean,
  ): Promise<StoreSaveResult> {
    return saveSpread(this.#borrower, keyspaces, path, { ...options, stale });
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
