/** Tracks each player's best score, with a rate limit shared by all processes. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import express from 'express';
import { createRedis } from 'holdfast/ioredis';
import { RateLimiterRedis, RateLimiterRes } from 'rate-limiter-flexible';
import { listenUntilSignal, openStore, status } from './peer.js';

const store = await openStore();
const limiter = new RateLimiterRedis({ storeClient: createRedis(store), points: 10, duration: 60 });

async function limitPlayer({ params }, response, next) {
  try {
    await limiter.consume(params.player);
  } catch (refusal) {
    if (!(refusal instanceof RateLimiterRes)) throw refusal;
    response.set('Retry-After', Math.ceil(refusal.msBeforeNext / 1000));
    return response.status(429).json({ error: 'too many scores' });
  }
  next();
}

const app = express().use(express.json());
app.get('/status', status(store));

app.put('/players/:player', limitPlayer, async ({ params, body: { score } = {} }, response) => {
  if (!Number.isFinite(score)) return response.status(400).json({ error: 'invalid score' });
  const changed = await store.zadd('scores', { [params.player]: score }, { gt: true, ch: true });
  response.json({ isBest: changed === 1 });
});

// This read sees every score that any process has acknowledged.
app.get('/players/:player', async ({ params }, response) => {
  const found = await store.zrevrank('scores', params.player, { withScore: true });
  if (found === null) return response.status(404).json({ error: 'unknown player' });
  response.json({ place: found.rank + 1, score: found.score });
});

// A local read may be stale, but it never waits, even during a failover.
app.get('/top', (_, response) => {
  response.json(store.local.zrange('scores', 0, 9, { rev: true, withScores: true }));
});

const server = createServer(app);
await listenUntilSignal(server);
await once(server.close(), 'close');
await store.close();
