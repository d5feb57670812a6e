/**
 * The writes to one shard during the life of one cluster, and the check of what a restore has made of them.
 *
 * Each write appends a unique id to one list, and its reply is the length of that list. So the replies give the order of the
 * history, and a restored list is a prefix of it only if each acknowledged id is at its place, or behind the end.
 */

/** One `RPUSH`. A write without `acknowledged` has failed or was pending at a kill, so it may take effect once. */
export interface Write {
  readonly id: string;
  acknowledged?: { readonly atMs: number; readonly length: number };
}

/** The history of one shard. All times are from the monotonic clock of the test process. */
export class Ledger {
  /** The list with which the cluster has started. */
  readonly #base: readonly string[];
  readonly #writes = new Map<string, Write>();
  /** The commit indexes of leaders with a lease. Each one covers all writes that were acknowledged before `askedMs`. */
  readonly #commits: { readonly askedMs: number; readonly index: number }[] = [];
  #archivedIndex = 0;
  #completeAtMs = Number.NEGATIVE_INFINITY;

  constructor(base: readonly string[]) {
    this.#base = base;
  }

  /** Records a write that is about to be sent. */
  begin(id: string): Write {
    const write = { id };
    this.#writes.set(id, write);
    return write;
  }

  /**
   * Records a status that was requested at `askedMs`.
   *
   * @param lagMs - `status.backup.lagMs`.
   */
  noteStatus(
    askedMs: number,
    lagMs: number | undefined,
    shard: { readonly hasLeaderLease: boolean; readonly commit: number; readonly archivedIndex?: number },
  ): void {
    if (shard.hasLeaderLease) this.#commits.push({ askedMs, index: shard.commit });
    this.#archivedIndex = Math.max(this.#archivedIndex, shard.archivedIndex ?? 0);
    if (lagMs !== undefined) this.#completeAtMs = Math.max(this.#completeAtMs, askedMs - lagMs);
  }

  /** By `lagMs` or `archivedIndex` of some status, the archive has all writes that were acknowledged before this time. */
  get reportedMs(): number {
    const archived = this.#commits.filter(({ index }) => index <= this.#archivedIndex);
    return Math.max(this.#completeAtMs, ...archived.map(({ askedMs }) => askedMs));
  }

  /** Returns the number of writes that were acknowledged before `atMs`. */
  countBefore(atMs: number): number {
    return this.#acknowledged.filter((write) => write.atMs < atMs).length;
  }

  /** Returns the acknowledged writes behind the end of `restored`, the earliest acknowledgement first. */
  lostBy(restored: readonly string[]): { readonly id: string; readonly atMs: number }[] {
    return this.#acknowledged
      .filter(({ length }) => length > restored.length)
      .sort((left, right) => left.atMs - right.atMs);
  }

  /** Returns undefined if `restored` is a prefix of the history, and has all that the cluster has started with. */
  whyNoPrefix(restored: readonly string[]): string | undefined {
    const changed = this.#base.findIndex((id, at) => restored[at] !== id);
    if (changed >= 0)
      return `the previous restore had ${this.#base[changed]} at place ${changed + 1}, but now there is ${restored[changed]}`;
    const seen = new Set<string>();
    for (const [at, id] of restored.entries()) {
      if (seen.has(id)) return `${id} is there twice`;
      seen.add(id);
      if (at >= this.#base.length && !this.#writes.has(id)) return `${id} is no write of this cluster`;
    }
    const misplaced = this.#acknowledged.find(({ id, length }) =>
      length <= restored.length ? restored[length - 1] !== id : seen.has(id),
    );
    if (misplaced === undefined) return undefined;
    const { id, length } = misplaced;
    return `${id} was acknowledged at place ${length}, but ${seen.has(id) ? `is at place ${restored.indexOf(id) + 1}` : 'is missing there'}`;
  }

  get #acknowledged() {
    return [...this.#writes.values()].flatMap(({ id, acknowledged }) =>
      acknowledged === undefined ? [] : { id, ...acknowledged },
    );
  }
}
