/** Keeps a shard in the memory of this process for a while, for work that needs all of its keys (rule H1). */

import { sleep } from '../../../base/timers.js';
import { untilAborted } from '../../../base/wait.js';
import type { ShardId } from '../../../engine/router.js';
import { TRANSFERS_PER_MOVE_MAX } from '../../../engine/spread/move-watch.js';
import { HoldfastError } from '../../../errors.js';
import type { SaveFormat } from '../../../rdb/spread-files.js';
import type { Watched } from '../../../rdb/watched.js';
import { decodeText } from '../../app/client.js';
import type { Peer } from '../../app/peer.js';
import { spreadClientOf } from './read-path.js';
import { saveShards } from './save-shards.js';

const ASK_EVERY_MS = 50;

/**
 * Returns a function that rejects when too many transfers of a shard have failed since now. The leader repeats them without
 * an end, for example while the disk of this process or its own is full. All later saves would wait for this one.
 */
async function attemptLimit(
  peer: Pick<Peer, 'standings' | 'nameOf'>,
  shard: ShardId,
): Promise<() => Promise<void>> {
  const attempts = async () => (await peer.standings())[shard]?.attempts ?? { count: 0, refusal: undefined };
  const before = await attempts();
  return async () => {
    const { count, refusal = 'the leader has ended the transfer' } = await attempts();
    if (count - before.count <= TRANSFERS_PER_MOVE_MAX) return;
    const leader = peer.nameOf((await peer.standings())[shard]?.leader ?? 0) ?? 'the leader';
    const advice = `Check the free space and memory of this machine and of ${leader}, or use a process that holds the shard`;
    throw new HoldfastError('IO', `cannot copy shard ${shard} to this process: ${refusal}. ${advice}`);
  };
}

/**
 * Gives the saves and digests of one store the shards that its process lacks. They take turns, because each borrowed shard
 * needs memory, and each save of all shards needs the only snapshot of their keyspaces.
 */
export class Borrower {
  readonly #peer: Peer;
  /** Resolves when all earlier calls have ended. */
  #idle: Promise<unknown> = Promise.resolve();

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /**
   * Writes each shard to the existing file at its position in `paths`, all as they were at one moment during this call
   * (rule H12). The leaders send their keys, so this process needs no memory for them. The progress is a fraction of 1.
   *
   * @throws HoldfastError `NO_QUORUM` if a shard has no leader; `TIMEOUT` if failures have interrupted each attempt; `IO`.
   */
  saveShards(paths: readonly string[], format: SaveFormat, watched: Watched): Promise<void> {
    return this.#inTurn(() => saveShards(this.#peer, { paths, format }, watched), watched.signal);
  }

  /**
   * Follows a shard without a vote until `work` has ended. Calls `work` when the keyspace of the shard contains all
   * writes that were acknowledged before this call. Rejects with `NO_QUORUM` if the shard has no leader.
   */
  borrow<T>(shard: ShardId, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const peer = this.#peer;
    return this.#inTurn(async () => {
      const client = spreadClientOf(peer.worker.mailbox.clients, shard);
      this.#count(shard, 1);
      try {
        const checkAttempts = await attemptLimit(peer, shard);
        // Copying can take minutes, so there is no time limit. Instead, the read fails if the shard has no leader or the store
        // closes. Its reply also follows all messages that the worker has sent before, so `isHeld` is not outdated.
        for (;;) {
          // A shard without a leader replies only after `timeoutMs`, and `close()` must not wait that long for a save.
          await untilAborted(client.reads.request(['PING'], decodeText), signal);
          if (client.isHeld) break;
          await checkAttempts();
          await sleep(ASK_EVERY_MS);
        }
        await untilAborted(client.barrier(), signal);
        return await work();
      } finally {
        this.#count(shard, -1);
      }
    }, signal);
  }

  /**
   * Keeps a shard that this process holds until `work` has ended. Needs no leader. Returns the greatest possible age of
   * its data in milliseconds, or `undefined` without calling `work` if this process lacks the shard.
   */
  async ifHeld(shard: ShardId, work: () => Promise<unknown>): Promise<number | undefined> {
    const peer = this.#peer;
    this.#count(shard, 1);
    try {
      // The worker handles this query after the line above, so it cannot drop the shard after its reply.
      const isHeld = (await peer.standings())[shard]?.isHeld;
      const stalenessMs = peer.shards.staleness([shard]);
      if (!isHeld) return undefined;
      await work();
      return stalenessMs;
    } finally {
      this.#count(shard, -1);
    }
  }

  /** Whether this process is connected to the leader of a shard, or to a majority of its voters. */
  async hasMajority(shard: ShardId): Promise<boolean> {
    return (await this.#peer.standings())[shard]?.hasMajority === true;
  }

  /** Changes the number of callers that need a shard, unless the worker has stopped. */
  #count(shard: ShardId, change: 1 | -1): void {
    if (!this.#peer.ended.aborted) this.#peer.worker.post({ type: 'borrow', shard, change });
  }

  #inTurn<T>(work: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const earlier = this.#idle;
    const result = untilAborted(earlier, signal).then(work);
    // A call that is aborted while it waits must not let the next one start early.
    this.#idle = Promise.allSettled([earlier, result]).then(() => {});
    return result;
  }
}
