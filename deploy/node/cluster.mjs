/** The primary only starts the workers, which share one store. See "node:cluster" in docs/reference/deployment.md. */
import cluster from 'node:cluster';
import { fileURLToPath } from 'node:url';

const WORKERS = 2;
const RESTART_MS = 1_000;

let isStopping = false;
const fork = () => isStopping || cluster.fork();
cluster.setupPrimary({ exec: fileURLToPath(new URL('app.mjs', import.meta.url)) });
cluster.on('listening', ({ process }) => console.log(`worker ${process.pid} is ready`));
cluster.on('exit', () => isStopping || setTimeout(fork, RESTART_MS));
for (let i = 0; i < WORKERS; i++) fork();

// The primary exits once its last worker has exited.
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    isStopping = true;
    for (const worker of Object.values(cluster.workers)) worker.process.kill('SIGTERM');
  });
}
