/** Process lifecycle: starts the probes, then the store and the app, and shuts down gracefully on SIGTERM. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Health, open, optionsFromEnv } from 'holdfast';
import { createApp } from './app.js';

const { PORT = '3000', DRAIN_SECONDS = '0' } = process.env;
/** These timeouts, plus DRAIN_SECONDS and `store.close()`, must fit the grace period in kubernetes.yaml. */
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
let responses = 0;
server.on('request', (_, response) => {
  responses++;
  response.on('close', () => responses--);
});
// In a pod, listen immediately: the liveness probe must pass while `open()` waits for the other pods.
// PM2 workers share a port and receive requests as soon as they listen, so they listen only once ready.
if (cluster.isPrimary) server.listen(Number(PORT));

// With no HOLDFAST_* variables, this is a local in-memory store, or an error in production.
// Use one shard, because the keys have no hash tags.
const options = optionsFromEnv({ health, logger: console, signal: stopping.signal });
const store = await open({ ...options, shards: 1 }).catch((error) => {
  // Stopped while waiting for the other pods, so there are no requests to drain.
  if (error === stopping.signal.reason) process.exit(0);
  console.error(error);
  process.exit(1); // PM2 would only log the rejection, and not restart this worker
});

let hasQuorum = true;
store.on('quorum', ({ isLost }) => {
  hasQuorum = !isLost;
});
async function untilQuorumIsLost() {
  while (hasQuorum) await sleep(100, undefined, { ref: false });
}

try {
  service = await createApp(store);
  if (cluster.isWorker) await once(server.listen(Number(PORT)), 'listening');
  console.log(`process ${process.pid} is ready`);
  await stopped;
  // Kubernetes sends SIGTERM and removes the pod from its Service at the same time, so requests still arrive for a while.
  health.drain();
  await sleep(Number(DRAIN_SECONDS) * 1_000);
  setTimeout(() => server.closeAllConnections(), REQUESTS_MS).unref();
  // server.close() would also reset new connections whose request has not arrived yet, so only stop
  // accepting. Node.js takes a connection that is still sending a long response for idle, too.
  setInterval(() => responses === 0 && server.closeIdleConnections(), 1_000).unref();
  await once(Server.prototype.close.call(server), 'close');
  // If the other pods have stopped too, an active job would wait for a majority forever.
  await Promise.race([service.close(), untilQuorumIsLost()]);
  // A rollout may stop this pod while another member is down. The cluster then needs this pod's vote for a
  // majority, so wait for the missing member to return.
  if (!(await store.safeToStop())) {
    process.on('SIGINT', () => process.exit(130));
    console.log(
      `process ${process.pid} is waiting up to ${OTHER_MEMBERS_MS / 1_000} s for a replacement, because the cluster needs its vote. Ctrl-C (SIGINT) stops it now`,
    );
  }
  const deadline = Date.now() + OTHER_MEMBERS_MS;
  while (Date.now() < deadline && !(await store.safeToStop())) await sleep(100);
} finally {
  await store.close();
}
// PM2 may have handed this worker a connection before learning that its server had closed. Disconnecting
// cleanly lets PM2 reassign that connection to another worker.
if (cluster.isWorker) {
  if (cluster.worker.isConnected()) await once(cluster.worker.disconnect(), 'disconnect');
  process.exit();
}
