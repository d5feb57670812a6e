/** Keeps a shard in the memory of this process for a while, for work that needs all of its keys (rule H1). */
import type { Spread } from '../../engine/engine.js';
import { sleep } from '../../timers.js';
import { decodeText } from './client.js';
import type { Peer } from './peer.js';

const ASK_EVERY_MS = 20;

/** Returns the part of a cluster for spread data. */
export function spreadOf(peer: Pick<Peer, 'borrow' | 'client'>, copies: number): Spread {
  return {
    copies,
    async borrow(shard, work, signal) {
      const client = peer.client(shard);
      peer.borrow(shard, 1);
      try {
        // Copying can take minutes, so there is no time limit. Instead, the read fails if the shard has no leader or the store
        // closes. Its reply also follows all messages that the worker has sent before, so `isHeld` is not outdated.
        for (;;) {
          await client.reads.request(['PING'], decodeText);
          signal?.throwIfAborted();
          if (client.isHeld) break;
          await sleep(ASK_EVERY_MS);
        }
        await client.barrier();
        return await work();
      } finally {
        peer.borrow(shard, -1);
      }
    },
  };
}
