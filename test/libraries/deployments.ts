/** The servers that the libraries run on. redis-server shows that the tests expect the behaviour of Redis. */
import { join } from 'node:path';
import { type OpenOptions, open, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis-5';
import { expect, onTestFinished, vi } from 'vitest';
import { freePeers } from '../support/cluster.ts';
import { heldShards, openNonHost, openPartialMode, shardOf } from '../support/partial.ts';
import { redisVersion, startRedis } from '../support/redis.ts';
import type { ClientOptions, Instance } from './library.ts';

interface Server {
  readonly path: string;
  /** Missing for redis-server. */
  readonly store?: Store;
}

/** The servers of two instances of an application. */
export interface Running {
  readonly a: Server;
  readonly b: Server;
  /** Whether a test may use this hash tag. Default: all tags. */
  acceptsTag?(tag: string): boolean;
  close(): PromiseLike<unknown>;
}

interface Deployment {
  readonly name: string;
  /** Whether `.ci/run` uses it. `npm run test:long` uses all deployments. */
  readonly isShort?: true;
  readonly isMissing?: boolean;
  start(dir: string): Promise<Running>;
}

export const DEPLOYMENTS: readonly Deployment[] = [
  { name: 'redis-server', isMissing: redisVersion() === undefined, start: redisServer },
  { name: 'an in-memory store', start: (dir) => single(dir, {}) },
  {
    name: 'a persistent store with 4 shards',
    start: (dir) => single(dir, { dir: join(dir, 'data'), shards: 4 }),
  },
  { name: 'a light client', start: lightClient },
  { name: 'a cluster leader and a follower', isShort: true, start: cluster },
  { name: 'two processes that do not host the keys (partial replication)', start: nonHosts },
];

/** Returns an instance with clients of the major version `ioredis`. */
export function instanceOf({ path, store }: Server, ioredis: number): Instance {
  const options = store === undefined ? { path } : redisOptions(store);
  const create = (more?: ClientOptions): Redis => {
    if (ioredis === 5) return new (Redis5 as unknown as typeof Redis)({ ...options, ...more });
    return store === undefined ? new Redis({ path, ...more }) : createRedis(store, more);
  };
  return {
    path,
    options,
    socket: store === undefined ? { path, tls: false } : socketOptions(store),
    ioredis(more) {
      const client = create(more);
      onTestFinished(async () => {
        if (client.status !== 'end') await client.quit().catch(() => client.disconnect());
      });
      return client;
    },
  };
}

async function openServer(dir: string, options: OpenOptions): Promise<Required<Server>> {
  const path = join(dir, `${options.name ?? 'main'}.sock`);
  return { path, store: await open({ ...options, resp: { path } }) };
}

async function redisServer(dir: string): Promise<Running> {
  const path = join(dir, 'redis.sock');
  const redis = await startRedis(['--unixsocket', path]);
  return { a: { path }, b: { path }, close: () => redis[Symbol.asyncDispose]() };
}

async function single(dir: string, options: OpenOptions): Promise<Running> {
  const server = await openServer(dir, options);
  return { a: server, b: server, close: () => server.store.close() };
}

async function lightClient(dir: string): Promise<Running> {
  const { a, close } = await single(dir, {});
  const store = await open({ connect: a.path });
  return { a, b: { path: a.path, store }, close: () => store.close().then(close) };
}

async function cluster(dir: string): Promise<Running> {
  const peers = await freePeers(['a', 'b', 'c']);
  const start = (name: string) => openServer(dir, { name, peers });
  const servers = await Promise.all([start('a'), start('b'), start('c')]);
  const leader = (await servers[0].store.status()).shards[0]?.leader;
  const a = servers[Object.keys(peers).indexOf(leader ?? '')] ?? servers[0];
  const b = a === servers[0] ? servers[1] : servers[0];
  const digests = async () => new Set(await Promise.all(servers.map(({ store }) => store.digest())));
  return {
    a,
    b,
    async close() {
      try {
        // Each peer has run the scripts of all libraries by itself.
        await vi.waitFor(async () => expect((await digests()).size).toBe(1), 10_000);
      } finally {
        await Promise.all(servers.map(({ store }) => store.close()));
      }
    },
  };
}

async function nonHosts(dir: string): Promise<Running> {
  const members = await openPartialMode({ names: ['a', 'b', 'c'], copies: 2, timeoutMs: 60_000 });
  const start = async (name: string): Promise<Required<Server>> => {
    const path = join(dir, `${name}.sock`);
    return { path, store: await openNonHost(members, { name, resp: { path } }) };
  };
  const [a, b] = await Promise.all([start('x'), start('y')]);
  for (const { store } of [a, b]) expect(await heldShards(store)).toEqual([0]);
  return {
    a,
    b,
    // Every process holds shard 0.
    acceptsTag: (tag) => shardOf(tag) !== 0,
    async close() {
      await Promise.all([a.store.close(), b.store.close()]);
      await members[Symbol.asyncDispose]();
    },
  };
}
