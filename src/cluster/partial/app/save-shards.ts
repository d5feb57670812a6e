/** Asks the shard worker for a point-in-time save of all shards (rule H12), and waits for the result. */

import { MessageChannel } from 'node:worker_threads';
import { deferred, untilAborted } from '../../../base/wait.ts';
import { ThreadLink } from '../../../native/thread-link.ts';
import type { Watched } from '../../../rdb/watched.ts';
import type { Peer } from '../../app/peer.ts';
import type { SaveCalls, SaveJob } from '../../partial-protocol.ts';

/** Has the worker thread write a point-in-time save with one file per shard. See `Borrower.saveShards`. */
export async function saveShards(
  peer: Pick<Peer, 'ended'> & { readonly link: Pick<Peer['link'], 'post'> },
  job: SaveJob,
  { signal, onProgress }: Watched,
): Promise<void> {
  const { port1: here, port2: there } = new MessageChannel();
  const { promise, resolve, reject } = deferred();
  const progress = (done: number): void => {
    // An exception thrown in a `MessagePort` listener would crash the process.
    try {
      onProgress?.(done, 1);
    } catch (error) {
      reject(error);
    }
  };
  const link = ThreadLink.over<SaveCalls['application'], SaveCalls['worker']>(here, { progress });
  try {
    peer.ended.throwIfAborted();
    peer.link.post({ type: 'save', shard: 0, port: there }, [there]);
    link.call('save', job).then(resolve, reject);
    // A faulted worker does not reply on the port.
    await untilAborted(untilAborted(promise, peer.ended), signal);
  } finally {
    // Settle `promise`, or an abort by one signal would leak the listener on the other signal.
    resolve();
    here.close();
  }
}
