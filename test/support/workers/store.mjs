// Opens a store with a log, and never closes it.
import { parentPort, workerData } from 'node:worker_threads';
import { open } from 'holdfast';

const store = await open({ dir: workerData });
await store.set('k', 'of a worker');
parentPort.postMessage('written');
