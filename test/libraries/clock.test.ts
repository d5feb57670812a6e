/**
 * Libraries with long delays on a store with a `TestClock`. `HOLDFAST_TEST_CLOCK_ROUNDS=1000` repeats each case that
 * often, and then also requires that no round takes a second.
 *
 * The default run has no such limit, because it must pass on a slow machine. It still notices a lost wake-up: under a
 * frozen clock and under fake timers, no real time ends the wait.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Queue, Worker } from 'bullmq';
import { RedisStore } from 'connect-redis';
import express from 'express';
import session from 'express-session';
import { open, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { TestClock } from 'holdfast/testing';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { createClient } from 'redis';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { repetitions } from '../support/effort.ts';
import { closing, serve } from './library.ts';

const ROUNDS = Number(process.env.HOLDFAST_TEST_CLOCK_ROUNDS ?? repetitions(2, 10));
const IS_TIMED = process.env.HOLDFAST_TEST_CLOCK_ROUNDS !== undefined;
const WEEK_MS = 7 * 86_400_000;

/** Prepares a library, and returns one round of its test. */
type Case = (store: Store, clock: TestClock) => Promise<(round: number) => Promise<void>>;

const CASES: Record<string, Case> = {
  async 'a job of BullMQ runs after a week'(store, clock) {
    const connection = redisOptions(store);
    const queue = closing(new Queue('mail', { connection }));
    const worker = closing(new Worker('mail', async () => Date.now(), { connection }));
    return async (round) => {
      const completed = once(worker, 'completed');
      const { timestamp } = await queue.add('reminder', {}, { delay: WEEK_MS, removeOnComplete: true });
      // In the other rounds, the commands of the worker are still on their way when the test advances the time.
      if (round % 2 === 0) await clock.advance('6d');
      await clock.advance(round % 2 === 0 ? '1d' : '7d');
      const [, ranAtMs] = await completed;
      expect(ranAtMs - timestamp).toBeGreaterThanOrEqual(WEEK_MS);
    };
  },

  async 'a session of express-session ends after a week'(store, clock) {
    const client = closing(await createClient({ socket: { ...store.respAddress } }).connect());
    const sessions = new RedisStore({ client, disableTouch: true });
    const options = { secret: 's', resave: false, saveUninitialized: true, cookie: { maxAge: WEEK_MS } };
    const app = express().use(session({ ...options, store: sessions }));
    const url = await serve(
      createServer(app.get('/', (request, reply) => void reply.send(request.sessionID))),
    );
    return async () => {
      const first = await fetch(url);
      const headers = { cookie: first.headers.getSetCookie()[0]?.split(';')[0] ?? '' };
      const id = await first.text();
      await clock.advance('6d');
      expect(await (await fetch(url, { headers })).text()).toBe(id);
      await clock.advance('1d');
      expect(await store.exists(`sess:${id}`)).toBe(0);
      expect(await (await fetch(url, { headers })).text()).not.toBe(id);
    };
  },

  async 'a limit of rate-limiter-flexible ends after a day'(store, clock) {
    const limiter = new RateLimiterRedis({ storeClient: createRedis(store), points: 1, duration: 86_400 });
    return async () => {
      await limiter.consume('ann');
      await clock.advance('23h');
      await expect(limiter.consume('ann')).rejects.toMatchObject({ remainingPoints: 0 });
      await clock.advance('1h');
    };
  },
};

const MODES: Record<string, (clock: TestClock) => void> = {
  'a running clock': () => {},
  'a frozen clock': (clock) => clock.freeze(),
  'fake timers': () => vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] }),
};

describe.each(Object.entries(MODES))('with %s', (_, selectMode) => {
  test.each(Object.entries(CASES))('%s', { timeout: 30_000 + ROUNDS * 1000 }, async (_, prepare) => {
    const clock = new TestClock();
    onTestFinished(() => {
      vi.useRealTimers();
      clock.restore();
    });
    selectMode(clock);
    const run = await prepare(closing(await open({ clock, resp: { port: 0 } })), clock);
    for (let round = 0; round < ROUNDS; round++) {
      const startMs = performance.now();
      await run(round);
      if (IS_TIMED) expect(performance.now() - startMs).toBeLessThan(1000);
    }
  });
});
