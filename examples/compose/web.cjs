/** Each request updates a session, reads a cache and queues a job. See docs/start/drop-redis.md. */
const { Queue } = require('bullmq');
const express = require('express');
const session = require('express-session');
const { createClient } = require('redis');
const { redis, bullmqOptions, nodeRedisOptions } = require('./redis.cjs');
const { onShutdown } = require('./shutdown.cjs');

const queue = new Queue('mail', bullmqOptions);
const client = createClient(nodeRedisOptions).on('error', console.error);
const routes = express.Router();

routes.get('/', async ({ session }, response) => {
  session.visits = (session.visits ?? 0) + 1;
  await redis.set('cached-at', new Date().toISOString(), 'EX', 3_600, 'NX');
  await queue.add('welcome', {}, { removeOnComplete: true });
  response.json({ visits: session.visits, cachedAt: await redis.get('cached-at') });
});
routes.get('/mails', async (_, response) => response.json(await redis.scard('sent')));

async function main() {
  // connect-redis has no entry for require().
  const { RedisStore } = await import('connect-redis');
  const sessions = session({
    store: new RedisStore({ client }),
    secret: 'only for this example',
    resave: false,
    saveUninitialized: false,
  });
  await client.connect();
  const server = express().use(sessions, routes).listen(3000);
  onShutdown(async () => {
    await new Promise((resolve) => server.close(resolve));
    await Promise.all([queue.close(), client.close()]);
  });
}

main();
