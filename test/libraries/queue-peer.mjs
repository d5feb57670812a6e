/** A peer that adds and processes jobs of BullMQ, for `failover.test.ts`. It reports each step to its parent. */
import { Queue, Worker } from 'bullmq';
import { redisOptions } from '../../dist/entries/ioredis.js';
import { open } from '../../dist/index.js';

const options = JSON.parse(process.argv[2]);
const report = (step, value) => new Promise((resolve) => process.send({ step, value }, resolve));
const orders = new Set();
process.on('message', (order) => orders.add(order)).on('disconnect', () => process.exit());

const store = await open({ ...options, on: { leader: ({ leader }) => report('leader', leader) } });
const connection = redisOptions(store);
const queue = new Queue('jobs', { connection });

async function run({ name }) {
  await report('started', name);
  if (orders.delete('die')) process.kill(process.pid, 'SIGKILL');
}

// A lock must outlast a failover. After its end, the jobs of a killed worker return to the queue.
const worker = new Worker('jobs', run, {
  connection,
  concurrency: 4,
  lockDuration: 5_000,
  stalledInterval: 250,
});
for (const emitter of [queue, worker]) emitter.on('error', (error) => report('error', error.stack));

for (let n = 0; !orders.has('stop'); n++) {
  const name = `${options.name}-${n}`;
  await queue.add(name, {}, { delay: n % 4 === 0 ? 100 : 0 });
  await report('added', name);
}
await report('stopped');
