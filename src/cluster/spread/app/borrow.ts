/** Keeps a shard in the memory of this process for a while, for work that needs all of its keys (rule H1). */

import { sleep } from '../../../base/timers.js';
import { untilAborted } from '../../../base/wait.js';
import type { Spread } from '../../../engine/engine.js';
import { TRANSFERS_PER_MOVE_MAX } from '../../../engine/moves.js';
import type { ShardId } from '../../../engine/router.js';
import { HoldfastError } from '../../../errors.js';
import { decodeText } from '../../app/client.js';
import type { Peer } from '../../app/peer.js';
import { saveShards } from './save-shards.js';

const ASK_EVERY_MS = 50;

/**
 * Returns a function that rejects when too many transfers of a shard have failed since now. The leader repeats them without
 * an end, for example while the disk of this process or its own is full. All later backups would wait for this one.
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

/** Returns the part of a cluster for spread data. */
export function spreadOf(
  peer: Pick<Peer, 'client' | 'ended' | 'nameOf' | 'standings' | 'shards' | 'tell'>,
  copies: number,
): Spread {
  return {
    copies,
    saveShards: (paths, format, watched) => saveShards(peer, { paths, format }, watched),
    async borrow(shard, work, signal) {
      const client = peer.client(shard);
      peer.tell({ type: 'borrow', shard, change: 1 });
      try {
        const checkAttempts = await attemptLimit(peer, shard);
        // Copying can take minutes, so there is no time limit. Instead, the read fails if the shard has no leader or the store
        // closes. Its reply also follows all messages that the worker has sent before, so `isHeld` is not outdated.
        for (;;) {
          // A shard without a leader replies only after `timeoutMs`, and `close()` must not wait that long for a backup.
          await untilAborted(client.reads.request(['PING'], decodeText), signal);
          if (client.isHeld) break;
          await checkAttempts();
          await sleep(ASK_EVERY_MS);
        }
        await untilAborted(client.barrier(), signal);
        return await work();
      } finally {
        peer.tell({ type: 'borrow', shard, change: -1 });
      }
    },
    hasMajority: async (shard) => (await peer.standings())[shard]?.hasMajority === true,
    async ifHeld(shard, work) {
      peer.tell({ type: 'borrow', shard, change: 1 });
      try {
        // The worker handles this query after the line above, so it cannot drop the shard after its reply.
        const isHeld = (await peer.standings())[shard]?.isHeld;
        const stalenessMs = peer.shards.staleness([shard]);
        if (!isHeld) return undefined;
        await work();
        return stalenessMs;
      } finally {
        peer.tell({ type: 'borrow', shard, change: -1 });
      }
    },
  };
}
