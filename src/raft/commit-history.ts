import { STORE_WITHIN_MS } from './limits.ts';
import type { LogIndex, Milliseconds } from './types.ts';

const SAMPLE_EVERY_MS = 250;

/** Samples a leader's commit index, to tell which entries a healthy member has stored by now (rule C20). */
export class CommitHistory {
  /** Oldest first. */
  #samples: { readonly at: Milliseconds; readonly commit: LogIndex }[] = [];
  readonly #inherited: LogIndex;

  /** @param inherited - The last entry of earlier terms. A new leader cannot know how long ago those committed. */
  constructor(inherited: LogIndex) {
    this.#inherited = inherited;
  }

  record(now: Milliseconds, commit: LogIndex): void {
    if (now - (this.#samples.at(-1)?.at ?? Number.NEGATIVE_INFINITY) < SAMPLE_EVERY_MS) return;
    this.#samples = [...this.#samples.filter(({ at }) => now - at <= STORE_WITHIN_MS), { at: now, commit }];
  }

  /**
   * Returns an index that covers every entry committed more than `STORE_WITHIN_MS` ago. After a pause of this thread
   * there is no recent sample, and only the current `commit` is sure to cover them.
   */
  dueIndex(now: Milliseconds, commit: LogIndex): LogIndex {
    const oldest = this.#samples.find(({ at }) => now - at <= STORE_WITHIN_MS);
    return Math.max(this.#inherited, oldest?.commit ?? commit);
  }
}
