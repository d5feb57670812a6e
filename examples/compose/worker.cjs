/** Runs the jobs that web.cjs queues. */
const { Worker } = require('bullmq');
const { redis, bullmqOptions, close } = require('./redis.cjs');

const worker = new Worker('mail', (job) => redis.sadd('sent', job.id), bullmqOptions);

process.once('SIGTERM', async () => {
  // If the other peers have stopped, `worker.close()` waits forever for a majority. Closing the store ends that wait.
  setTimeout(close, 15_000).unref();
  await worker.close();
  await close();
});
