import { isDeepStrictEqual } from 'node:util';
import type { ShardId } from '../../engine/router.js';
import { type Configuration, revisionOf } from '../../raft/configuration.js';

/** Since which revision each row of the placement table is known to be the same (rule H5). */
export class RowRevisions {
  #last: Configuration | undefined;
  #revisions: readonly number[] = [];

  /** Takes a committed configuration of shard 0. After a revision that this process has missed, any row may have changed. */
  observe(next: Configuration): void {
    const last = this.#last;
    if (last === next) return;
    const revision = revisionOf(next);
    const isSuccessor = last !== undefined && [0, 1].includes(revision - revisionOf(last));
    this.#revisions = (next.placement ?? []).map((row, shard) => {
      const isSame = isSuccessor && isDeepStrictEqual(row, last.placement?.[shard]);
      return isSame ? (this.#revisions[shard] ?? revision) : revision;
    });
    this.#last = next;
  }

  /** Returns the oldest revision from which a shard has certainly had its row in `configuration`. */
  of(configuration: Configuration, shard: ShardId): number {
    this.observe(configuration);
    return this.#revisions[shard] ?? revisionOf(configuration);
  }
}
