/** Borrowing: temporarily replicates a shard to this process, for work that needs all of its keys (rule H1). */

import { detached } from '../../../base/async-context.ts';
import { HoldfastError } from '../../../base/errors.ts';
import { sleep } from '../../../base/timers.ts';
import { untilAborted } from '../../../base/wait.ts';
import { TRANSFERS_PER_MOVE_MAX } from '../../../engine/partial/move-watch.ts';
import type { SaveFormat } from '../../../rdb/partial-files.ts';
import type { Watched } from '../../../rdb/watched.ts';
import { decodeText } from '../../../requests/reply-format.ts';
import type { ShardId } from '../../../requests/route.ts';
import type { Peer } from '../../app/peer.ts';
import { partialModeClientOf } from './forwarding.ts';
import { saveShards } from './save-shards.ts';

const ASK_EVERY_MS = 50;

/**
 * Returns a check that rejects once too many snapshot transfers of `shard` have failed since this call. The leader
 * retries forever, for example while either side's disk is full, and all later saves would queue behind the stuck one.
 */
async function attemptLimit(
  peer: Pick<Peer, 'voteStates' | 'nameOf'>,
  shard: ShardId,
): Promise<() => Promise<void>> {
  const attempts = async () => (await peer.voteStates())[shard]?.attempts ?? { count: 0, refusal: undefined };
  const before = await attempts();
  return async () => {
    const { count, refusal = 'the leader has aborted the transfer' } = await attempts();
    if (count - before.count <= TRANSFERS_PER_MOVE_MAX) return;
    const leader = peer.nameOf((await peer.voteStates())[shard]?.leader ?? 0) ?? 'the leader';
    const advice = `Check the free space and memory of this machine and of ${leader}, or use a process that hosts the shard`;
    throw new HoldfastError('IO', `cannot copy shard ${shard} to this process: ${refusal}. ${advice}`);
  };
}

/**
 * Gives a store's saves and digests access to shards that this process does not host. Calls are serialized, because
 * each borrowed shard costs memory, and a save of all shards needs each keyspace's only snapshot slot.
 */
export class Borrower {
  readonly #peer: Peer;
  /** Resolves when all earlier calls have ended. */
  #idle: Promise<unknown> = Promise.resolve();

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /**
   * Writes each shard to the existing file `paths[shard]`, all as of a single point in time during this call (rule
   * H12). The leaders stream the data, so this process needs no memory for it. Progress is reported from 0 to 1.
   *
   * @throws HoldfastError `NO_QUORUM` if a shard has no leader; `TIMEOUT` if every attempt was interrupted; `IO`.
   */
  saveShards(paths: readonly string[], format: SaveFormat, watched: Watched): Promise<void> {
    return this.#inTurn(() => saveShards(this.#peer, { paths, format }, watched), watched.signal);
  }

  /**
   * Replicates a shard as a non-voter until `work` finishes. Calls `work` once the local keyspace contains every write
   * acknowledged before this call. Rejects with `NO_QUORUM` if the shard has no leader.
   */
  borrow<T>(shard: ShardId, work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    const peer = this.#peer;
    return this.#inTurn(async () => {
      const client = partialModeClientOf(peer.link.mailbox.clients, shard);
      this.#count(shard, 1);
      try {
        const checkAttempts = await attemptLimit(peer, shard);
        // Copying can take minutes, so there is no overall timeout. Instead, the `PING` fails if the shard has no
        // leader or the store closes. Its reply also arrives after all earlier messages from the worker, so `isHosted`
        // is current.
        for (;;) {
          // A shard without a leader replies only after `timeoutMs`, and `close()` must not wait that long for a save.
          await untilAborted(client.reads.request(['PING'], decodeText), signal);
          if (client.isHosted) break;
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
   * Runs `work` if this process hosts the shard, and prevents the shard from being dropped meanwhile. Needs no leader.
   * Returns the data's maximum staleness in milliseconds, or `undefined` if the shard is not hosted here.
   */
  async ifHosted(shard: ShardId, work: () => Promise<unknown>): Promise<number | undefined> {
    const peer = this.#peer;
    this.#count(shard, 1);
    try {
      // The worker handles messages in order, so the reference count above has pinned the shard before it replies.
      const isHosted = (await peer.voteStates())[shard]?.isHosted;
      const stalenessMs = peer.shards.staleness([shard]);
      if (!isHosted) return undefined;
      await work();
      return stalenessMs;
    } finally {
      this.#count(shard, -1);
    }
  }

  /** Whether this process is connected to the leader of a shard, or to a majority of its voters. */
  async hasMajority(shard: ShardId): Promise<boolean> {
    return (await this.#peer.voteStates())[shard]?.hasMajority === true;
  }

  /** Adjusts the reference count that makes the worker keep a local copy of `shard`, unless the worker has stopped. */
  #count(shard: ShardId, change: 1 | -1): void {
    if (!this.#peer.ended.aborted) this.#peer.link.post({ type: 'borrow', shard, change });
  }

  #inTurn<T>(work: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
    const earlier = this.#idle;
    const result = untilAborted(earlier, signal).then(work);
    // A call that is aborted while it waits must not let the next one start early.
    // Catch-all: each call's own caller gets its error.
    this.#idle = detached(() => Promise.allSettled([earlier, result]).then(() => {}));
    return result;
  }
}
