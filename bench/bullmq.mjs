/** BullMQ on a store in this process, and on a local redis-server. Neither writes to disk. They take turns. */
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { parseArgs } from 'node:util';
import { open } from 'holdfast';
import { redisOptions } from 'holdfast/ioredis';
import { RedisServer, redisDescription, redisUnavailable } from './drivers/redis-server.js';
import { load } from './machine.js';
import { quartiles } from './statistics.js';

const { Queue, Worker } = createRequire(new URL('../test/libraries/', import.meta.url))('bullmq');

const CONCURRENCIES = [1, 64];
const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '40' }, jobs: { type: 'string', default: '3000' } },
});
const [seconds, jobs] = [Number(values.seconds), Number(values.jobs)];
assert(seconds >= 0 && Number.isInteger(jobs) && jobs > 0, '--seconds and --jobs take positive numbers');
assert(redisUnavailable() === undefined, redisUnavailable());

async function jobsPerSecond(work) {
  const start = performance.now();
  await work();
  return (1000 * jobs) / (performance.now() - start);
}

function addAll(queue, concurrency) {
  let added = 0;
  const add = async () => {
    while (added < jobs) await queue.add('job', { n: added++ }, { removeOnComplete: true });
  };
  return Promise.all(Array.from({ length: concurrency }, add));
}

function processAll(worker) {
  let completed = 0;
  return new Promise((resolve, reject) => {
    worker.on('error', reject).on('completed', () => ++completed === jobs && resolve());
    worker.run().catch(reject);
  });
}

/** Fills a queue, and then empties it with jobs that do nothing. */
async function measure(connection, concurrency) {
  const queue = new Queue('bench', { connection });
  const worker = new Worker('bench', async () => {}, { connection, concurrency, autorun: false });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  const added = await jobsPerSecond(() => addAll(queue, concurrency));
  const processed = await jobsPerSecond(() => processAll(worker));
  assert.equal(await queue.count(), 0);
  await worker.close();
  await queue.obliterate();
  await queue.close();
  return { added, processed };
}

/** Returns the median and the quartiles as text. */
function describe(figures, digits = 0) {
  const { q1, median, q3 } = quartiles(figures);
  return `${median.toFixed(digits)} (${q1.toFixed(digits)} to ${q3.toFixed(digits)})`;
}

const store = await open();
const server = await RedisServer.start();
const measureBoth = async (concurrency) => ({
  holdfast: await measure(redisOptions(store), concurrency),
  redis: await measure({ host: '127.0.0.1', port: server.client.options.port }, concurrency),
});

const table = {};
for (const concurrency of CONCURRENCIES) {
  const deadline = performance.now() + (1000 * seconds) / CONCURRENCIES.length;
  await measureBoth(concurrency); // Warms up.
  const rounds = [];
  do rounds.push(await measureBoth(concurrency));
  while (performance.now() < deadline);
  for (const step of ['added', 'processed']) {
    table[`${step}, ${concurrency} at a time`] = {
      holdfast: describe(rounds.map(({ holdfast }) => holdfast[step])),
      'redis-server': describe(rounds.map(({ redis }) => redis[step])),
      ratio: describe(
        rounds.map(({ holdfast, redis }) => holdfast[step] / redis[step]),
        2,
      ),
      rounds: rounds.length,
    };
  }
}
console.log(`Jobs per second. Node.js ${process.version}, Redis ${redisDescription()}, load ${load()}`);
console.table(table);
await Promise.all([store.close(), server[Symbol.asyncDispose]()]);
