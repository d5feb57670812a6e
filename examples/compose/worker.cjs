/** Runs the jobs that web.cjs queues. */
const { Worker } = require('bullmq');
const { redis, bullmqOptions, close } = require('./redis.cjs');

const worker = new Worker('mail', (job) => redis.sadd('sent', job.id), bullmqOptions);

process.once('SIGTERM', async () => {
  await worker.close();
  await close();
});
