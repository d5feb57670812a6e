/** Opens and closes stores with a Redis client, and prints the greatest growth of the resident memory in bytes. */

import { createRedis } from '../../../dist/entries/ioredis.js';
import { open } from '../../../dist/index.js';

async function useStore() {
  const store = await open();
  await createRedis(store).config('SET', 'timeout', 5, 'requirepass', 'secret');
  await store.close();
}

await useStore();
const before = process.memoryUsage.rss();
let greatest = before;
for (let i = 0; i < 100; i++) {
  await useStore();
  greatest = Math.max(greatest, process.memoryUsage.rss());
}
console.log(greatest - before);
