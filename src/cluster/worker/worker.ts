/** The entry point of the worker thread that runs all shards and the peer sockets. */

import { parentPort, workerData } from 'node:worker_threads';
import { listenForWakeUps } from '../../native/wake-up-socket.ts';
import { PeerWorker } from './peer-worker.ts';
import { workerPlatformOf } from './platform.ts';

if (parentPort === null) throw new Error('this file is the entry point of a worker thread');
const peer = new PeerWorker(workerData, parentPort, workerPlatformOf);
process.on('uncaughtException', faultOrExit).on('unhandledRejection', faultOrExit);
const stopListening = listenForWakeUps(
  () => peer.run.shards.logDriver.logs.listen(),
  () => peer.run.shards.logDriver.wake(),
  (error) => peer.run.fail(error),
);
void peer.stopped.promise.then(stopListening);

/**
 * An orderly fault revokes the leases and closes the connections, which an exit of this thread would skip. Once the run has
 * ended, the error may have interrupted the shutdown, so the thread exits rather than keep `close()` waiting.
 */
function faultOrExit(error: unknown): void {
  if (peer.run.hasEnded) throw error;
  peer.run.fail(error);
}
