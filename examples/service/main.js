/** The life of a process: probes first, then the store and the application, and after SIGTERM the reverse order. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Health, open, optionsFromEnv } from 'holdfast';
import { createApp } from './app.js';

const { PORT = '3000', DRAIN_SECONDS = '0' } = process.env;
/** Together with DRAIN_SECONDS and `store.close()`, these limits fit into the grace period of the manifest. */
const REQUESTS_MS = 10_000;
const OTHER_MEMBERS_MS = 30_000;

const stopping = new AbortController();
const stopped = once(stopping.signal, 'abort');
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stopping.abort());

let service;
const health = new Health({ isStarted: () => service !== undefined });
const server = createServer((request, response) => {
  health.handler(request, response, () =>
    service ? service.app(request, response) : response.writeHead(503).end(),
  );
});
// In a pod, the port opens at once, because the liveness probe must succeed while `open()` waits for the other pods.
// Workers of PM2 share their port, and each one gets requests as soon as it listens. So they listen last.
if (cluster.isPrimary) server.listen(Number(PORT));

/** One line for each event. `console` itself would print each field on a line of its own. */
const logger = {};
for (const level of ['info', 'warn', 'error'])
  logger[level] = ({ store, event, ...fields }, title) =>
    console[level](`${store} ${title} ${JSON.stringify(fields)}`);

// Without any variable, the store is in the memory of this process. It has one shard, because the keys have no hash tags.
const options = optionsFromEnv({ health, logger, signal: stopping.signal });
const store = await open({ ...options, shards: 1 }).catch((error) => {
  // A process that is stopped while it waits for the other pods has had no requests.
  if (error === stopping.signal.reason) process.exit(0);
  throw error;
});

// PM2 has no liveness probe, and only replaces a worker that ends.
if (cluster.isWorker) store.on('fault', () => process.exit(1));

try {
  service = await createApp(store);
  if (cluster.isWorker) await once(server.listen(Number(PORT)), 'listening');
  console.log(`process ${process.pid} is ready`);
  await stopped;
  // Kubernetes sends SIGTERM and removes the pod from its Service at the same time, so requests still arrive for a while.
  health.drain();
  await sleep(Number(DRAIN_SECONDS) * 1_000);
  setTimeout(() => server.closeAllConnections(), REQUESTS_MS).unref();
  await once(server.close(), 'close');
  await service.close();
  // A rollout also stops this pod while another member is down. The third one then needs this vote until that one returns.
  if (!(await store.safeToStop())) {
    process.on('SIGINT', () => process.exit(130));
    console.log(
      `process ${process.pid} waits up to ${OTHER_MEMBERS_MS / 1_000} s for another one to start, because the cluster needs its vote. Ctrl-C (SIGINT) ends it now`,
    );
  }
  const deadline = Date.now() + OTHER_MEMBERS_MS;
  while (Date.now() < deadline && !(await store.safeToStop())) await sleep(100);
} finally {
  await store.close();
}
// PM2 may have sent a connection before it learned that the server is closed, and now takes it back for another worker.
if (cluster.isWorker) {
  if (cluster.worker.isConnected()) await once(cluster.worker.disconnect(), 'disconnect');
  process.exit();
}
