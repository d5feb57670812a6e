/** The client for holdfast: the methods of the `Store` in this process. All reads are linearizable. */
import { type OpenOptions, open, type Store } from 'holdfast';
import { type Client, type DataTypes, type Entry, ORDER_KEY } from './client.ts';

function dataTypesOf(store: Store): DataTypes {
  return {
    commands: store,
    addMembers: (key, members) => store.zadd(key, Object.fromEntries(members.map((member) => [member, 0]))),
    top: (key, count) => store.zrange(key, 0, count - 1, { rev: true, withScores: true }),
    async script(lua) {
      const sha = await store.scriptLoad(lua);
      return (keys, args) => store.evalsha(sha, { keys, args });
    },
    async subscribe(channel, receive) {
      const messages = await store.subscribe(channel);
      // A feed error crashes the process, which fails the measurement.
      void (async () => {
        for await (const { message } of messages) receive(message);
      })();
    },
    queueConnection: async () => (await import('holdfast/ioredis')).redisOptions(store),
  };
}

/** Replaces the calls of `peer` by those that the applications make on Redis. */
async function throughIoredis(store: Store, peer: Client): Promise<Client> {
  const [{ createRedis }, { clientOf }] = await Promise.all([
    import('holdfast/ioredis'),
    import('./redis.ts'),
  ]);
  const create = () => createRedis(store, { maxRetriesPerRequest: null });
  return { ...peer, ...clientOf(create(), create), isSettled: peer.isSettled, close: peer.close };
}

/** Opens a peer. */
export async function openPeer(options: OpenOptions, usesIoredis = false): Promise<Client> {
  // An empty archive is expected: every measurement with `backup` starts a new one.
  const store = await open({ ...options, on: { emptyArchive() {}, ...options.on } });
  const dataTypes = dataTypesOf(store);
  const setMany = (entries: readonly Entry[]) => store.mset(Object.fromEntries(entries));
  const peer: Client = {
    dataTypes,
    peer: store,
    ioredis: async () => (await import('holdfast/ioredis')).createRedis(store),
    nodeRedisSocket: async () => (await import('holdfast/node-redis')).socketOptions(store),
    get: (key) => store.get(key),
    set: (key, value, ex) => (ex === undefined ? store.set(key, value) : store.set(key, value, { ex })),
    delete: (key) => store.del(key),
    setMany,
    insertOrdered(entries) {
      const keys = entries.map(([key]) => key);
      return Promise.all([setMany(entries), dataTypes.addMembers(ORDER_KEY, keys)]);
    },
    async scan(from, count) {
      const keys = await store.zrange(ORDER_KEY, `[${from}`, '+', { by: 'lex', limit: { offset: 0, count } });
      return store.mget(keys);
    },
    count: (key) => store.incr(key),
    countOf: async (key) => Number(await store.get(key)),
    leads: async () => (await store.status()).shards[0]?.role === 'leader',
    // A single process never has a peer that could take over, so it is ready when `open()` has resolved.
    isSettled: async () => Object.keys(options.peers ?? {}).length <= 1 || store.safeToStop(),
    close: () => store.close(),
  };
  return usesIoredis ? throughIoredis(store, peer) : peer;
}
