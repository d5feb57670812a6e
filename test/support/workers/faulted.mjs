/** Writes to a keyspace until it refuses, and reports the code of the error. */
import { parentPort, workerData } from 'node:worker_threads';
import { Keyspace } from 'holdfast';

const keyspace = Keyspace.attach(workerData);
keyspace.set('k', 0);
parentPort.postMessage('working');
try {
  for (;;) keyspace.incr('k');
} catch (error) {
  parentPort.postMessage(error.code);
}
