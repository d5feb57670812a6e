/** Creates and closes test stores, each with a subscriber that is never closed. Prints the growth of the memory as JSON. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { testRedis } from '../../../dist/testing/index.js';

const WARM_UP_STORES = 300;

/** Returns the memory after `count` further stores. */
async function useStores(count) {
  for (let i = 0; i < count; i++) {
    const redis = await testRedis({ data: { a: 1 } });
    const socket = connect(redis.port, redis.host);
    socket.write('SUBSCRIBE news\r\n');
    await once(socket, 'data');
    await redis.close();
  }
  globalThis.gc();
  return process.memoryUsage();
}

const before = await useStores(WARM_UP_STORES);
const after = await useStores(Number(process.argv[2]));
console.log(
  JSON.stringify({ residentBytes: after.rss - before.rss, heapBytes: after.heapUsed - before.heapUsed }),
);
