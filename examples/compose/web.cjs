/** Each request updates a session, reads a cache and queues a job. See docs/start/drop-redis.md. */
const { Queue } = require('bullmq');
const { RedisStore } = require('connect-redis');
const express = require('express');
const session = require('express-session');
const { createClient } = require('redis');
const { redis, bullmqOptions, nodeRedisOptions } = require('./redis.cjs');
const { onShutdown } = require('./shutdown.cjs');

const queue = new Queue('mail', bullmqOptions);
const client = createClient(nodeRedisOptions).on('error', console.error);
const app = express().use(
  session({
    store: new RedisStore({ client }),
    secret: 'only for this example',
    resave: false,
    saveUninitialized: false,
  }),
);

app.get('/', async ({ session }, response) => {
  session.visits = (session.visits ?? 0) + 1;
  await redis.set('cached-at', new Date().toISOString(), 'EX', 3_600, 'NX');
  await queue.add('welcome', {}, { removeOnComplete: true });
  response.json({ visits: session.visits, cachedAt: await redis.get('cached-at') });
});
app.get('/mails', async (_, response) => response.json(await redis.scard('sent')));

client.connect().then(() => {
  const server = app.listen(3000);
  onShutdown(async () => {
    await new Promise((resolve) => server.close(resolve));
    await Promise.all([queue.close(), client.close()]);
  });
});
