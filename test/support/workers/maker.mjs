// Makes a keyspace, and never closes it.
import { parentPort } from 'node:worker_threads';
import { Keyspace } from 'holdfast';

const keyspace = new Keyspace();
keyspace.set('k', 'of a worker');
parentPort.postMessage(keyspace.id);
parentPort.once('message', () => {});
