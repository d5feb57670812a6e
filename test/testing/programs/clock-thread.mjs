// Reports the id of a new stream entry while it is blocked for a day, and then the result of the wait.
import { parentPort, workerData } from 'node:worker_threads';
import { Keyspace } from '../../../dist/index.js';

const keyspace = Keyspace.attach(workerData);
const pop = keyspace.blpop('list', { timeoutMs: 86_400_000 });
parentPort.postMessage(keyspace.call('XADD', 'stream', '*', 'a', '1'));
parentPort.postMessage(await pop);
