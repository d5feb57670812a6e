/** Following with partial replication. Every process hosts shard 0 and reports its position as the store's, so it advances last. */

import { logBug } from '../../base/bugs.ts';
import { decodePosition, FAILED } from '../../engine/upstream-status.ts';
import { type ALL_AT_ONCE, release, type ShardWork, ShardWriter } from './shards.ts';

class PartialModeWriter extends ShardWriter {
  readonly #all = [...this.access.keyspaces.keys()];

  /** Shard 0 is the first one here, so that no process reports a complete copy while a shard is already empty. */
  protected override async emptyAll(work: ShardWork): Promise<void> {
    for (const shards of [[0], this.#all.slice(1)]) await this.onEach(work, shards);
  }

  protected override async advanceAll(work: ShardWork): Promise<void> {
    try {
      for (const shards of [this.#all.slice(1), [0]]) await this.onEach(work, shards);
    } catch (error) {
      // The first error has the reason, so one of this further step is dropped.
      if (!this.signal.aborted)
        await this.#shareFailure().catch((further) => {
          if (!this.signal.aborted) logBug(further);
        });
      throw error;
    }
  }

  /** A failed command marks only its own shard as incomplete. Shard 0 stands for the others, so it must show that, too. */
  async #shareFailure(): Promise<void> {
    const texts = await Promise.all(
      this.#all.map((shard) => this.access.writeShard(shard, ['HOLDFAST.FOLLOW'])),
    );
    const positions = texts.map((text) => decodePosition(String(text)));
    const [first] = positions;
    if (first?.isComplete && positions.some((each) => each?.isComplete === false))
      await this.move(0, FAILED + this.encode(first, true));
  }
}

export const SHARD_0_LAST: typeof ALL_AT_ONCE = {
  Writer: PartialModeWriter,
  release: (access, force) =>
    release(access, force, (all, work) => Promise.all(all.slice(1).map(work)).then(() => work(0))),
  reported: (all) => all.slice(0, 1),
};
