/** Locks and rate limiters, which two instances share. */
import { createServer } from 'node:http';
import express from 'express';
import { rateLimit } from 'express-rate-limit';
import { type RedisReply, RedisStore, type SendCommandFn } from 'rate-limit-redis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { Mutex, Semaphore } from 'redis-semaphore';
import Redlock from 'redlock';
import { expect } from 'vitest';
import { type Instance, type Library, nodeRedis, serve } from '../library.ts';

const MINUTE_MS = 60_000;
const ONE_ATTEMPT = { acquireAttemptsLimit: 1, lockTimeout: MINUTE_MS, refreshInterval: 0 };

function redlockOf(instance: Instance, retryCount: number): Redlock {
  // The types of redlock describe the clients of ioredis 4.
  const client = instance.ioredis() as unknown as Redlock.CompatibleRedisClient;
  return new Redlock([client], { retryCount, retryDelay: 20, retryJitter: 10 });
}

const redlock: Library = {
  name: 'redlock',
  connection: 'new Redlock([redis])',
  differences: ['Pass a single client rather than one per peer, since all peers serve the same keys.'],
  takesIoredis: true,
  cases: {
    async 'lock and unlock'(a, b, name) {
      const lock = await redlockOf(a, 0).lock(name, MINUTE_MS);
      const other = redlockOf(b, 0);
      await expect(other.lock(name, MINUTE_MS)).rejects.toThrow('Exceeded 0 attempts');
      await (await lock.extend(MINUTE_MS)).unlock();
      await other.lock(name, MINUTE_MS);
    },
    async expiry(a, b, name) {
      const expired = await redlockOf(a, -1).lock(name, 500);
      await redlockOf(b, -1).lock(name, MINUTE_MS);
      await expect(expired.unlock()).rejects.toThrow('Unable to fully release');
    },
  },
};

const redisSemaphore: Library = {
  name: 'redis-semaphore',
  connection: 'new Mutex(redis, key)',
  takesIoredis: true,
  cases: {
    async mutex(a, b, name) {
      const first = new Mutex(a.ioredis(), name, ONE_ATTEMPT);
      const second = new Mutex(b.ioredis(), name, ONE_ATTEMPT);
      await first.acquire();
      expect(await second.tryAcquire()).toBe(false);
      await first.release();
      expect(await second.tryAcquire()).toBe(true);
    },
    async semaphore(a, b, name) {
      const semaphores = [a, b, a, b].map((at) => new Semaphore(at.ioredis(), name, 2, ONE_ATTEMPT));
      const acquired = await Promise.all(semaphores.map((semaphore) => semaphore.tryAcquire()));
      expect(acquired.filter(Boolean)).toHaveLength(2);
      await semaphores[acquired.indexOf(true)]?.release();
      expect(await semaphores[acquired.indexOf(false)]?.tryAcquire()).toBe(true);
    },
  },
};

const rateLimiterFlexible: Library = {
  name: 'rate-limiter-flexible',
  connection: 'new RateLimiterRedis({ storeClient: redis })',
  takesIoredis: true,
  cases: {
    async 'limit shared by ioredis and node-redis'(a, b, name) {
      const limit = { points: 3, duration: 60 };
      const first = new RateLimiterRedis({ ...limit, storeClient: a.ioredis() });
      const second = new RateLimiterRedis({
        ...limit,
        storeClient: await nodeRedis(b),
        useRedisPackage: true,
      });
      expect((await first.consume(name, 2)).remainingPoints).toBe(1);
      expect((await second.consume(name)).remainingPoints).toBe(0);
      await expect(first.consume(name)).rejects.toMatchObject({ consumedPoints: 4 });
      expect((await second.get(name))?.msBeforeNext).toBeGreaterThan(0);
    },
  },
};

function serveLimited(prefix: string, sendCommand: SendCommandFn): Promise<string> {
  const limiter = rateLimit({
    windowMs: MINUTE_MS,
    limit: 2,
    store: new RedisStore({ prefix, sendCommand }),
  });
  return serve(createServer(express().get('/', limiter, (_, response) => response.end())));
}

const rateLimitRedis: Library = {
  name: 'rate-limit-redis',
  connection: 'new RedisStore({ sendCommand: (...args) => redis.call(...args) })',
  takesIoredis: true,
  cases: {
    async 'limit shared by ioredis and node-redis'(a, b, name) {
      const [redis, client] = [a.ioredis(), await nodeRedis(b)];
      const first = await serveLimited(
        name,
        (command, ...args) => redis.call(command, ...args) as Promise<RedisReply>,
      );
      const second = await serveLimited(name, (...args) => client.sendCommand(args));
      const statuses = [];
      for (const url of [first, second, first, second]) statuses.push((await fetch(url)).status);
      expect(statuses).toEqual([200, 200, 429, 429]);
    },
  },
};

export const LIMITS = [redlock, redisSemaphore, rateLimiterFlexible, rateLimitRedis];
