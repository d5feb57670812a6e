/** A process with a store and a BullMQ worker, for `outage.test.ts` and `workers.test.ts`. Its jobs wait for `finishJobs`. */
import { FlowProducer, Queue, Worker } from 'bullmq';
import { deferred } from '../../dist/base/wait.js';
import { redisOptions } from '../../dist/entries/ioredis.js';
import { open } from '../../dist/index.js';
import { serve } from '../support/script.ts';

const finish = deferred();
let store;
let queue;
let flows;
let started = 0;

async function run(job) {
  started++;
  await finish.promise;
  if (job.name === 'reads') await job.getChildrenValues();
  if (job.name === 'writes') await job.updateProgress(100);
}

const functions = {
  async open(options) {
    store = await open(options);
  },
  work(concurrency) {
    const connection = redisOptions(store);
    queue = new Queue('jobs', { connection });
    flows = new FlowProducer({ connection });
    // As on Redis, a worker reports the locks that have expired during a long outage.
    new Worker('jobs', run, { connection, concurrency }).on('error', () => {});
  },
  /** Adds four jobs. */
  async addFlow() {
    const children = ['returns', 'reads', 'writes'].map((name) => ({ name, queueName: 'jobs' }));
    await flows.add({ name: 'parent', queueName: 'jobs', children });
  },
  finishJobs: () => finish.resolve(),
  started: () => started,
  workers: () => queue.getWorkersCount(),
  leads: async () => (await store.status()).shards[0]?.hasLeaderLease,
  completed: () => queue.getCompletedCount(),
  failures: async () => (await queue.getFailed()).map(({ failedReason }) => failedReason),
};

serve(functions);
