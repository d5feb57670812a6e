/**
 * Web applications that were written for Redis, with sessions and a rate limit. They import their libraries lazily, so
 * that the processes of other applications use no memory for them.
 */
import { once } from 'node:events';
import { Agent, get } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Redis } from 'ioredis';
import type { Client } from '../systems/clients/client.ts';
import {
  type Application,
  dataTypesOf,
  expectEqual,
  type Instance,
  ioredisOf,
  type Listener,
  type Place,
  type Tally,
} from './application.ts';
import { checkValue, fill, randomFor, valueFor } from './data.ts';
import { serveHttp } from './http.ts';

declare module 'express-session' {
  interface SessionData {
    user: string;
  }
}

/** Few enough that nearly all users have logged in after the warm-up. */
const USERS = 100;
const SESSION_BYTES = 200;
const TTL_SECONDS = 3_600;
const CONNECTIONS_MAX = 64;
const COUNTER = 'page views';

const keyOf = (user: number): string => `session:${user}`;

const storeSessions = (client: Client) =>
  fill(USERS, (user) => [keyOf(user), valueFor(keyOf(user), SESSION_BYTES)], client.setMany);

/** Returns a rate limiter that counts every request, and whose limit no run reaches. */
async function limiterOn(storeClient: Redis) {
  const { RateLimiterRedis } = await import('rate-limiter-flexible');
  return new RateLimiterRedis({ storeClient, keyPrefix: 'limit', points: 1e9, duration: TTL_SECONDS });
}

async function checkLimiter(client: Client, { requests }: Tally): Promise<void> {
  const keys = Array.from({ length: USERS }, (_, user) => `limit:${user}`);
  const counts = await dataTypesOf(client).commands.mget(keys);
  const counted = counts.reduce((sum, count) => sum + Number(count), 0);
  expectEqual("the rate limiter's count", counted, requests);
}

async function startExpress(client: Client): Promise<Listener> {
  const { default: express } = await import('express');
  const { default: session } = await import('express-session');
  const { RedisStore } = await import('connect-redis');
  const { createClient } = await import('redis');
  const socket = await client.nodeRedisSocket?.();
  if (socket === undefined) throw new TypeError('connect-redis requires node-redis');
  const store = new RedisStore({ client: await createClient({ socket }).connect() });
  const limiter = await limiterOn(await ioredisOf(client));

  const app = express();
  app.use('/:user', async ({ params }, _response, next) => {
    await limiter.consume(params.user);
    next();
  });
  app.use(session({ store, secret: 'signs the cookies', resave: false, saveUninitialized: false }));
  app.get('/:user/login', (request, _response, next) => {
    request.session.user = request.params.user;
    next();
  });
  app.use((request, response) => void response.send(`Hello, ${request.session.user}`));
  return serveHttp(app);
}

function visit({ port }: Listener, place: Place): Instance {
  const agent = new Agent({ keepAlive: true, maxSockets: CONNECTIONS_MAX });
  const random = randomFor(place);
  const cookies = new Map<number, string>();
  const tally = { requests: 0 };
  const request = async (): Promise<void> => {
    const user = random.below(USERS);
    const cookie = cookies.get(user) ?? '';
    const path = `/${user}/${cookie === '' ? 'login' : 'home'}`;
    const sent = get({ agent, host: '127.0.0.1', port, path, headers: { cookie } });
    const [response] = await once(sent, 'response');
    expectEqual(`the response for ${path}`, await text(response), `Hello, ${user}`);
    if (cookie === '') cookies.set(user, response.headers['set-cookie'][0].split(';')[0]);
    tally.requests++;
  };
  return { request, tally };
}

/** Express with connect-redis and rate-limiter-flexible. Each response must name the user of its session. */
export const expressServer: Application = { start: startExpress, visit, check: checkLimiter };

/** The commands of an {@link expressServer} request, all through ioredis, and without the cost of HTTP. */
export const webRequests: Application = {
  prepare: storeSessions,
  async start(client) {
    const redis = await ioredisOf(client);
    const limiter = await limiterOn(redis);
    const tally = { requests: 0 };
    const request = async (): Promise<void> => {
      const user = tally.requests++ % USERS;
      await limiter.consume(user);
      checkValue(keyOf(user), await redis.get(keyOf(user)));
      await redis.expire(keyOf(user), TTL_SECONDS);
    };
    return { request, tally };
  },
  check: checkLimiter,
};

/** Each request reads a session and writes it back, through ioredis. */
export const sessionUpdates: Application = {
  prepare: storeSessions,
  async start(client, place) {
    const [redis, random] = [await ioredisOf(client), randomFor(place)];
    return {
      async request() {
        const key = keyOf(random.below(USERS));
        checkValue(key, await redis.get(key));
        await redis.set(key, valueFor(key, SESSION_BYTES));
      },
    };
  },
};

/** Each request reads a session, which nobody writes, through ioredis. */
export const sessionReads: Application = {
  prepare: storeSessions,
  async start(client, place) {
    const [redis, random] = [await ioredisOf(client), randomFor(place)];
    return {
      async request() {
        const key = keyOf(random.below(USERS));
        checkValue(key, await redis.get(key));
      },
    };
  },
};

/** Each request writes a key that nobody reads, through ioredis. */
export const draftWrites: Application = {
  async start(client, place) {
    const [redis, random] = [await ioredisOf(client), randomFor(place)];
    return {
      async request() {
        const key = `draft:${random.below(USERS)}`;
        await redis.set(key, valueFor(key, SESSION_BYTES));
      },
    };
  },
};

/** Each request increments the one counter that all processes share, through ioredis. */
export const counterWrites: Application = {
  async start(client) {
    const redis = await ioredisOf(client);
    const tally = { increments: 0 };
    const request = async (): Promise<void> => {
      await redis.incr(COUNTER);
      tally.increments++;
    };
    return { request, tally };
  },
  check: async (client, { increments }) =>
    expectEqual('the counter', await client.countOf(COUNTER), increments),
};

/** Each request reads the counter of {@link counterWrites}, which must never go back. */
export const counterReads: Application = {
  async start(client) {
    const redis = await ioredisOf(client);
    let highest = 0;
    return {
      async request() {
        const seen = highest;
        const count = Number(await redis.get(COUNTER));
        if (count < seen) throw new Error(`wrong result: the counter went back from ${seen} to ${count}`);
        highest = Math.max(highest, count);
      },
    };
  },
};
