/** Lets the shard worker save all shards at the same moment (rule H12), and waits for it. */
import { MessageChannel } from 'node:worker_threads';
import { untilAborted } from '../../../base/wait.js';
import { HoldfastError } from '../../../errors.js';
import type { Watched } from '../../../rdb/watched.js';
import type { Peer } from '../../app/peer.js';
import { processClock, repeat } from '../../clock.js';
import type { SaveJob, SaveNotice } from '../../protocol.js';

const CHECK_EVERY_MS = 500;

/** See `Spread.saveShards`. */
export async function saveShards(
  peer: Pick<Peer, 'status' | 'tell'>,
  job: SaveJob,
  { signal, onProgress }: Watched,
): Promise<void> {
  const { port1: here, port2: there } = new MessageChannel();
  let stopChecking = (): void => {};
  const ended = new Promise<void>((resolve, reject) => {
    // A faulted worker does not reply on the port, but each query then rejects with the fault.
    stopChecking = repeat(processClock, CHECK_EVERY_MS, () => void peer.status().catch(reject));
    here.on('message', (notice: SaveNotice) => {
      // An exception in the listener of a port would end the process.
      try {
        if (notice.type === 'progress') onProgress?.(notice.done, 1);
        else if (notice.failure === undefined) resolve();
        else reject(new HoldfastError(notice.failure.code, notice.failure.message));
      } catch (error) {
        reject(error);
      }
    });
  });
  try {
    peer.tell({ type: 'save', shard: 0, job, port: there }, [there]);
    await untilAborted(ended, signal);
  } finally {
    stopChecking();
    here.close();
  }
}
