// Repeats a slow native call until it is terminated, and sets `madeUp` if a call returns a wrong reply.
import { parentPort, workerData } from 'node:worker_threads';
import { Keyspace } from 'holdfast';

const { id, madeUp } = workerData;
const keyspace = Keyspace.attach(id);

for (;;) {
  // The check calls no function, because V8 would stop the thread on entering it.
  if (keyspace.call('SORT', 'list', 'LIMIT', 0, 1)?.[0] !== '0') madeUp[0] = 1;
  parentPort.postMessage('working');
}
