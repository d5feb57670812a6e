/** Creates and closes test stores, each with a subscriber that is never closed. Prints CPU times and the growth of the memory as JSON. */
import { once } from 'node:events';
import { connect } from 'node:net';

const WARM_UP_STORES = 300;
/** An optional second argument forces a garbage collection after so many stores. That distorts the CPU time. */
const COLLECT_EVERY = Number(process.argv[3] ?? Number.POSITIVE_INFINITY);

function cpuMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

const startMs = cpuMs();
const { testRedis } = await import('../../../dist/testing/index.js');
const importMs = cpuMs() - startMs;

/** Returns the memory and the CPU time after `count` further stores. */
async function useStores(count) {
  for (let i = 1; i <= count; i++) {
    const redis = await testRedis({ data: { a: 1 } });
    const socket = connect(redis.port, redis.host);
    socket.write('SUBSCRIBE news\r\n');
    await once(socket, 'data');
    await redis.close();
    if (i % COLLECT_EVERY === 0) globalThis.gc();
  }
  globalThis.gc();
  return { ...process.memoryUsage(), cpuMs: cpuMs() };
}

const before = await useStores(WARM_UP_STORES);
const stores = Number(process.argv[2]);
const after = await useStores(stores);
const growth = { residentBytes: after.rss - before.rss, heapBytes: after.heapUsed - before.heapUsed };
console.log(JSON.stringify({ importMs, storeMs: (after.cpuMs - before.cpuMs) / stores, ...growth }));
