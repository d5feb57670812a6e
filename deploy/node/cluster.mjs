/** The primary has the store, and the workers are its light clients. See "node:cluster" in docs/operations/deployment.md. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { open, optionsFromEnv } from 'holdfast';

const WORKERS = 2;
const RESTART_MS = 1_000;

const store = await open(optionsFromEnv({ dir: 'data', resp: { path: './holdfast.sock' }, logger: console }));

let isStopping = false;
const fork = () => isStopping || cluster.fork();
cluster.setupPrimary({ exec: fileURLToPath(new URL('app.mjs', import.meta.url)) });
cluster.on('listening', ({ process }) => console.log(`worker ${process.pid} is ready`));
cluster.on('exit', () => setTimeout(fork, RESTART_MS).unref());
for (let i = 0; i < WORKERS; i++) fork();

// After a fault, the process ends with an error, so that its supervisor restarts it.
process.exitCode = await new Promise((resolve) => {
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => resolve(0));
  store.on('fault', () => resolve(1));
});

// The workers need the store to finish their requests.
isStopping = true;
const running = Object.values(cluster.workers).filter((worker) => worker.process.kill('SIGTERM'));
await Promise.all(running.map((worker) => once(worker, 'exit')));
await store.close();
