/** Runs the jobs that web.cjs queues. */
const { Worker } = require('bullmq');
const { redis, bullmqOptions } = require('./redis.cjs');
const { onShutdown } = require('./shutdown.cjs');

const worker = new Worker('mail', (job) => redis.sadd('sent', job.id), bullmqOptions);

onShutdown(() => worker.close());
