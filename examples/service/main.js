/** The life of a process: probes first, then the store and the application, and after SIGTERM the reverse order. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { Health, open, optionsFromEnv } from 'holdfast';
import { createApp } from './app.js';

const { PORT = '3000', DRAIN_SECONDS = '0' } = process.env;

const stopping = new AbortController();
const stopped = once(stopping.signal, 'abort');
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stopping.abort());

async function start(health) {
  try {
    // Without any variable, the store is in the memory of this process.
    const store = await open({ ...optionsFromEnv(), health, logger: console, signal: stopping.signal });
    return { store, ...(await createApp(store)) };
  } catch (error) {
    // A process that is stopped while it waits for the other peers has had no requests.
    if (error === stopping.signal.reason) process.exit(0);
    throw error;
  }
}

// The port opens at once, because the liveness probe must succeed while `open()` waits. The store is ready a moment
// before the application is, so other requests wait for `starting`.
const health = new Health();
const starting = start(health);
const server = createServer((request, response) => {
  health.handler(request, response, async () => (await starting).app(request, response));
});
server.listen(Number(PORT));
const { store, close } = await starting;

await stopped;
// Kubernetes sends SIGTERM and removes the pod from its Service at the same time, so requests still arrive for a while.
health.drain();
await sleep(Number(DRAIN_SECONDS) * 1_000);
await once(server.close(), 'close');
await close();
await store.close();
