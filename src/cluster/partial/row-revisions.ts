import { isDeepStrictEqual } from 'node:util';
import { type Configuration, revisionOf } from '../../raft/configuration.ts';
import type { ShardId } from '../../requests/route.ts';

/**
 * Tracks since which revision (shard 0's count of membership changes) each shard's assigned members, its row in the
 * placement table, are known to be unchanged (rule H5).
 */
export class RowRevisions {
  #last: Configuration | undefined;
  #revisions: readonly number[] = [];
  readonly #logged: () => readonly Configuration[];

  constructor(logged: () => readonly Configuration[]) {
    this.#logged = logged;
  }

  /**
   * Records a committed configuration of shard 0. A follower can commit several at once, so the skipped ones are read
   * from the log. If a revision is missing from the log, every shard's placement is assumed to have changed.
   */
  observe(committed: Configuration): void {
    if (this.#last === committed) return;
    const seen = this.#last === undefined ? -1 : revisionOf(this.#last);
    const newest = revisionOf(committed);
    const missed = this.#logged().filter((one) => revisionOf(one) > seen && revisionOf(one) < newest);
    for (const next of [...missed, committed]) {
      const last = this.#last;
      const revision = revisionOf(next);
      const isSuccessor = last !== undefined && [0, 1].includes(revision - revisionOf(last));
      this.#revisions = (next.placement ?? []).map((row, shard) => {
        const isSame = isSuccessor && isDeepStrictEqual(row, last.placement?.[shard]);
        return isSame ? (this.#revisions[shard] ?? revision) : revision;
      });
      this.#last = next;
    }
  }

  /** Returns the oldest membership revision since which `shard` has certainly been placed as in `configuration`. */
  of(configuration: Configuration, shard: ShardId): number {
    this.observe(configuration);
    return this.#revisions[shard] ?? revisionOf(configuration);
  }
}
