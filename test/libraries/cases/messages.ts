/** Libraries that pass messages between the instances of an application. */
import { createServer } from 'node:http';
import { createAdapter, createShardedAdapter } from '@socket.io/redis-adapter';
import { createAdapter as createStreamsAdapter } from '@socket.io/redis-streams-adapter';
import { buildSchema, parse, subscribe } from 'graphql';
import { type PubSubRedisOptions, RedisPubSub } from 'graphql-redis-subscriptions';
import { Server, type ServerOptions } from 'socket.io';
import { io } from 'socket.io-client';
import { expect } from 'vitest';
import { type Case, closing, type Instance, type Library, nodeRedis, serve } from '../library.ts';

type AdapterOf = (instance: Instance, name: string) => Promise<ServerOptions['adapter']>;

/** Returns a test in which the server of `a` reaches a client of the server of `b`. */
function reachesOtherServer(adapterOf: AdapterOf): Case {
  return async (a, b, name) => {
    const http = createServer();
    const first = closing(new Server(createServer(), { adapter: await adapterOf(a, name) }));
    const second = closing(new Server(http, { adapter: await adapterOf(b, name) }));
    second.on('connection', (socket) => socket.join('news'));
    const client = closing(io(await serve(http), { transports: ['websocket'] }));
    let received: unknown;
    client.on('picture', (bytes) => {
      received = bytes;
    });
    client.on('double', (n, reply) => reply(2 * n));

    await expect.poll(() => first.sockets.adapter.serverCount()).toBe(2);
    await expect.poll(() => first.in('news').fetchSockets()).toHaveLength(1);
    expect(await first.timeout(10_000).emitWithAck('double', 21)).toEqual([42]);
    first.to('news').emit('picture', Buffer.from([0, 255]));
    await expect.poll(() => received).toEqual(Buffer.from([0, 255]));
  };
}

const redisAdapter: Library = {
  name: '@socket.io/redis-adapter',
  connection: 'createAdapter(redis, redis.duplicate())',
  differences: [
    '`fetchSockets` and acknowledgements include a new server on another peer only after one network delay, and can time out while one stops.',
  ],
  takesIoredis: true,
  cases: {
    'rooms and acknowledgements': reachesOtherServer(async (at, key) =>
      createAdapter(at.ioredis(), at.ioredis(), { key }),
    ),
    'sharded adapter on node-redis': reachesOtherServer(async (at, channelPrefix) =>
      createShardedAdapter(await nodeRedis(at), await nodeRedis(at), { channelPrefix }),
    ),
  },
};

const streamsAdapter: Library = {
  name: '@socket.io/redis-streams-adapter',
  connection: 'createAdapter(redis)',
  differences: [
    'New servers appear after the same delay. After `store.close()`, the adapter keeps retrying its read until you call `io.close()`.',
  ],
  takesIoredis: true,
  cases: {
    'rooms and acknowledgements': reachesOtherServer(async (at, name) =>
      createStreamsAdapter(at.ioredis(), { streamName: name, channelPrefix: name }),
    ),
  },
};

const graphqlSubscriptions: Library = {
  name: 'graphql-redis-subscriptions',
  connection: 'new RedisPubSub({ publisher: redis, subscriber: redis.duplicate() })',
  takesIoredis: true,
  cases: {
    async 'GraphQL subscriptions'(a, b, topic) {
      // The library has the types of its own copy of ioredis 5.
      const pubsubOf = (at: Instance) =>
        new RedisPubSub({
          publisher: at.ioredis(),
          subscriber: at.ioredis(),
        } as unknown as PubSubRedisOptions);
      const [first, second, redis] = [pubsubOf(a), pubsubOf(b), b.ioredis()];
      const results = await subscribe({
        schema: buildSchema('type Query { id: ID } type Subscription { changed: ID }'),
        document: parse('subscription { changed }'),
        rootValue: { changed: () => second.asyncIterator(topic) },
      });
      if (!('next' in results)) throw new Error(`the subscription failed: ${results.errors}`);
      const next = results.next();
      await expect.poll(() => redis.pubsub('NUMSUB', topic)).toEqual([topic, 1]);
      // The library drops messages that arrive together with the confirmation of the subscription.
      await second.getSubscriber().ping();
      await first.publish(topic, { changed: '123' });
      expect((await next).value).toEqual({ data: { changed: '123' } });
      await results.return();
    },
  },
};

export const MESSAGES = [redisAdapter, streamsAdapter, graphqlSubscriptions];
