/** The client for Redis and Valkey: ioredis. Reads go to the primary, because a replica can have older data. */
import { Cluster, Redis } from 'ioredis';
import {
  type Client,
  type ClusterConnection,
  type DataTypes,
  type Entry,
  ORDER_KEY,
  type SentinelConnection,
  type ServerConnection,
} from './client.ts';

/** The retry delay. Clients keep retrying for as long as a failover takes. */
const RETRY_MS = 20;
/** During faults, a client waits this long for a silent Sentinel or node, and then asks the next one. */
const SILENCE_MS = 200;
/**
 * How often a cluster client refreshes its slot map during faults. A hung master never replies with MOVED.
 */
const SLOTS_REFRESH_MS = 200;

/** Swallows connection errors. The client reconnects, and commands report their own errors. */
function quiet<C extends Redis | Cluster>(client: C): C {
  client.on('error', () => {});
  return client;
}

/** ioredis offers no listener for its connections to Sentinels, and prints an error for each Sentinel that was killed. */
function hideErrorsOfSentinels(): void {
  console.error = (...parts: unknown[]) => {
    if (parts[0] !== '[ioredis] Unhandled error event:') console.warn(...parts);
  };
}

/**
 * Works around an ioredis race. After the primary is killed, the client polls the Sentinels for the new one
 * while its failover detector is still subscribed to them. If the announcement arrives mid-request, the
 * detector aborts the request and the client never reconnects. A disconnected client doesn't need the
 * detector, and creates a new one later.
 */
function stopDetectorOnClose(redis: Redis): void {
  const stop = () => Reflect.get(redis, 'connector').failoverDetector?.cleanup();
  // Failed connection attempts also emit `close`, and each extra cleanup would leak a socket listener.
  redis.on('connect', () => redis.once('close', stop));
}

function dataTypesOf(redis: Redis | Cluster, another: () => Redis | Cluster): DataTypes {
  let scripts = 0;
  return {
    commands: redis,
    addMembers: (key, members) => redis.zadd(key, ...members.flatMap((member) => [0, member])),
    async top(key, count) {
      const flat = await redis.zrevrange(key, 0, count - 1, 'WITHSCORES');
      return Array.from({ length: flat.length / 2 }, (_, at) => ({
        member: flat[2 * at] ?? '',
        score: Number(flat[2 * at + 1]),
      }));
    },
    async script(lua, numberOfKeys) {
      const name = `script${scripts++}`;
      redis.defineCommand(name, { lua, numberOfKeys });
      const run: (...args: unknown[]) => Promise<unknown> = Reflect.get(redis, name).bind(redis);
      return (keys, args) => run(...keys, ...args);
    },
    async subscribe(channel, receive) {
      const subscriber = another();
      subscriber.on('message', (_: string, message: string) => receive(message));
      await subscriber.subscribe(channel);
    },
    queueConnection: async () => another(),
  };
}

/** Returns the calls of the applications on `redis`. `another` opens a further connection. */
export function clientOf(redis: Redis | Cluster, another: () => Redis | Cluster): Client {
  const dataTypes = dataTypesOf(redis, another);
  // The keys of one command must have the same slot in a cluster.
  const setMany = (entries: readonly Entry[]): Promise<unknown> =>
    redis.isCluster
      ? Promise.all(entries.map(([key, value]) => redis.set(key, value)))
      : redis.mset(Object.fromEntries(entries));
  return {
    dataTypes,
    // Automatic pipelining makes dozens of concurrent calls cheaper, but a few calls more expensive.
    tuneFor(isBusy) {
      redis.options.enableAutoPipelining = isBusy;
    },
    get: (key) => redis.get(key),
    set: (key, value, ttl) => (ttl === undefined ? redis.set(key, value) : redis.set(key, value, 'EX', ttl)),
    delete: (key) => redis.del(key),
    setMany,
    async insertOrdered(entries) {
      const keys = entries.map(([key]) => key);
      // A single connection preserves order. With several masters, a scan could see a key before its value.
      const values = setMany(entries);
      if (redis.isCluster) await values;
      await Promise.all([values, dataTypes.addMembers(ORDER_KEY, keys)]);
    },
    async scan(from, count) {
      const keys = await redis.zrangebylex(ORDER_KEY, `[${from}`, '+', 'LIMIT', 0, count);
      return redis.isCluster ? Promise.all(keys.map((key) => redis.get(key))) : redis.mget(keys);
    },
    count: (key) => redis.incr(key),
    countOf: async (key) => Number(await redis.get(key)),
    isSettled: async () => (await redis.ping()) === 'PONG',
    close: async () => redis.disconnect(),
  };
}

function clientOfPrimary(redis: Redis, another: () => Redis): Client {
  return {
    ...clientOf(redis, another),
    ioredis: async () => another(),
    nodeRedisSocket: async () => ({
      host: redis.stream.remoteAddress,
      port: Number(redis.stream.remotePort),
    }),
  };
}

/** Connects to a single server. */
export function connectToServer({ address }: ServerConnection): Client {
  const create = () => quiet(new Redis({ ...address, maxRetriesPerRequest: null }));
  return clientOfPrimary(create(), create);
}

/** Connects to the primary that the Sentinels name, and follows their failovers. */
export function connectToPrimary(connection: SentinelConnection): Client {
  const { name, sentinels, replicasToWaitFor, needs } = connection;
  if (needs.faults) hideErrorsOfSentinels();
  const create = () =>
    quiet(
      new Redis({
        name,
        sentinels: [...sentinels],
        maxRetriesPerRequest: null,
        retryStrategy: () => RETRY_MS,
        sentinelRetryStrategy: () => RETRY_MS,
        // Without these two options, the client sticks with a hung primary until TCP times out.
        failoverDetector: true,
        disconnectTimeout: 1,
        ...(needs.faults && { connectTimeout: SILENCE_MS, sentinelCommandTimeout: SILENCE_MS }),
      }),
    );
  const redis = create();
  stopDetectorOnClose(redis);
  const client = clientOfPrimary(redis, create);
  if (replicasToWaitFor === 0) return client;
  return {
    ...client,
    // Both commands are in one packet, so the write costs one round trip to the primary.
    async set(key, value, ttl) {
      const pipeline = redis.pipeline();
      const write = ttl === undefined ? pipeline.set(key, value) : pipeline.set(key, value, 'EX', ttl);
      for (const [error] of (await write.wait(replicasToWaitFor, 0).exec()) ?? []) if (error) throw error;
    },
  };
}

/** Connects to all masters of a cluster. */
export function connectToCluster({ nodes, needs }: ClusterConnection): Client {
  const forFaults = {
    slotsRefreshInterval: SLOTS_REFRESH_MS,
    slotsRefreshTimeout: SILENCE_MS,
    maxRedirections: 100,
  };
  const create = () =>
    quiet(
      new Cluster([...nodes], {
        clusterRetryStrategy: () => RETRY_MS,
        redisOptions: { maxRetriesPerRequest: null, disconnectTimeout: 1 },
        ...(needs.faults && forFaults),
      }),
    );
  return clientOf(create(), create);
}
