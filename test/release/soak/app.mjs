/** The soak test's application. A request starts a session, rewrites cached values and queues a job. */
import cluster from 'node:cluster';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { createServer } from 'node:http';
import { Server } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { PROFILES, randomProfile, randomValue, store } from './store.mjs';

const SESSION_SECONDS = 120;
const PAGES = 500;

const redis = createRedis(store);
const connection = redisOptions(store);
const queue = new Queue('mail', { connection, defaultJobOptions: { attempts: 2, removeOnComplete: 10_000 } });
const worker = new Worker('mail', runJob, { connection, concurrency: 10 });
worker.on('stalled', (id) => console.error(`job ${id} has stalled`));

async function runJob({ data: { id }, attemptsMade }) {
  if (id % 49 === 0 && attemptsMade === 0) throw new Error('this job needs a retry');
  await sleep(500); // so that every kill interrupts some jobs
  await redis.setbit('done', id, 1);
}

async function visit(id) {
  const profile = `profile:${randomInt(PROFILES)}`;
  if ((await redis.get(profile)) === null) throw new Error(`${profile} is lost`);
  await Promise.all([
    redis.set(`session:${id}`, randomValue(500), 'EX', SESSION_SECONDS),
    redis.set(profile, randomProfile()),
    redis.set(`page:${id % PAGES}`, randomValue(randomInt(60_000))),
    queue.add('welcome', { id }, { delay: id % 11 === 0 ? 5_000 : 0 }),
  ]);
  return 'ok';
}

/** The test asks each process through its own socket, because PM2 chooses who answers on the port. */
const QUESTIONS = {
  usage: () => ({ ...process.memoryUsage(), descriptors: readdirSync('/proc/self/fd').length }),
  status: () => store.status(),
  keyspace: async () => (await store.metrics()).keyspace,
  unfinished: () => queue.getJobCountByTypes('waiting', 'active', 'delayed'),
  failures: async () => (await queue.getFailed()).map(({ failedReason }) => failedReason),
  done: async () => [...(await redis.getBuffer('done'))],
  stopJobs: () => worker.close(),
  digest: () => store.digest(),
};

let responses = 0;

function serve(answer, address) {
  const server = createServer(async ({ url }, response) => {
    responses++;
    response.on('close', () => responses--);
    try {
      response.end(await answer(url.slice(1)));
    } catch (error) {
      response.writeHead(500).end(String(error));
    }
  });
  return server.listen(address);
}

const servers = [
  serve(async (name) => JSON.stringify((await QUESTIONS[name]()) ?? null), {
    path: `${process.pid}.sock`,
    exclusive: true,
  }),
  serve((id) => visit(Number(id)), { port: Number(process.env.PORT), host: '127.0.0.1' }),
];

await once(process, 'SIGINT');
// As in `deploy/node/app.mjs`: `server.close()` would reset the connections whose request has not arrived yet.
for (const server of servers)
  setInterval(() => responses === 0 && server.closeIdleConnections(), 1_000).unref();
await Promise.all(servers.map((server) => once(Server.prototype.close.call(server), 'close')));
await Promise.all([worker.close(), queue.close()]);
await store.close();
if (cluster.worker?.isConnected()) await once(cluster.worker.disconnect(), 'disconnect');
process.exit();
