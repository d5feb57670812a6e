/** An application process for the `size-…` questions. It runs the same ioredis code on a store and on a Redis server. */
import { randomBytes, randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Keyspace, type OpenOptions, open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { serve } from '../../../test/support/script.ts';
import { quantile } from '../../harness/statistics.ts';

/** The number of hashes, of members in the sorted set, and of entries in the stream. */
const ITEMS = Number(process.argv[2]);
const SESSIONS = 4 * ITEMS;
const SESSION_SECONDS = 86_400;
const PIPELINE_LENGTH = 200;
const PROBE_EVERY_MS = 2;
/** Without a listener, these events would print warnings. */
const EXPECTED_EVENTS = { waiting() {}, restore() {}, emptyArchive() {}, optionsDiffer() {} };

/** Random text, so that snapshots can't be compressed. */
const NOISE = randomBytes(1 << 20).toString('base64');
function text(length: number): string {
  const start = randomInt(NOISE.length - length);
  return NOISE.slice(start, start + length);
}
const session = (at = randomInt(SESSIONS)) => [`session:${at}`, text(130), 'EX', SESSION_SECONDS] as const;

let store: Store;
let redis: Redis;
let stopProbe: () => Promise<{ p99Ms: number; longestMs: number; failed: number }>;

const functions = {
  /** Writes the data set as an RDB file, and returns the number of keys. */
  async generate(file: string): Promise<number> {
    const keyspace = new Keyspace();
    for (let at = 0; at < SESSIONS; at++) keyspace.call('SET', ...session(at));
    for (let at = 0; at < ITEMS; at++) {
      keyspace.call('HSET', `user:${at}`, 'name', text(16), 'email', text(28), 'visits', at);
      keyspace.call('ZADD', 'scores', randomInt(1e9), `user:${at}`);
      keyspace.call('XADD', 'events', '*', 'user', at, 'page', text(24));
    }
    return (await keyspace.save(file)).keys;
  },
  /** Returns how long `open()` took, and the CPU time of all threads meanwhile. */
  async open(options: OpenOptions): Promise<{ seconds: number; cpuSeconds: number }> {
    const [startMs, cpu] = [performance.now(), process.cpuUsage()];
    store = await open({ ...options, on: EXPECTED_EVENTS });
    const { user, system } = process.cpuUsage(cpu);
    const seconds = (performance.now() - startMs) / 1e3;
    redis = createRedis(store);
    return { seconds, cpuSeconds: (user + system) / 1e6 };
  },
  connect(address: { host: string; port: number }): void {
    // The client reconnects by itself while the server restarts.
    redis = new Redis({ ...address, maxRetriesPerRequest: null }).on('error', () => {});
  },
  async close(): Promise<void> {
    redis.disconnect();
    await store.close();
  },
  load: async (file: string) => void (await store.load(file)),
  shard: async () => (await store.status()).shards[0],
  command: (name: string, ...args: (string | number)[]) => redis.call(name, ...args),
  /** Returns a numeric field of `INFO`. */
  async info(section: string, field: string): Promise<number> {
    return Number(new RegExp(`^${field}:(\\d+)`, 'm').exec(await redis.info(section))?.[1]);
  },
  /** Overwrites random sessions. */
  async writeSessions(count: number): Promise<void> {
    for (let left = count; left > 0; left -= PIPELINE_LENGTH) {
      const pipeline = redis.pipeline();
      for (let at = 0; at < Math.min(left, PIPELINE_LENGTH); at++) pipeline.set(...session());
      for (const [error] of (await pipeline.exec()) ?? []) if (error) throw error;
    }
  },
  /** Adds about this many megabytes to the log, and nothing to the data. */
  async lengthenLog(megabytes: number): Promise<void> {
    for (let at = 0; at < megabytes; at++) await redis.set('filler', text(1e6));
    await redis.del('filler');
  },
  /** Starts a steady stream of writes that do not wait for each other. A tenth go to the large sorted set. */
  startProbe(): void {
    const latenciesMs: Promise<number>[] = [];
    let failed = 0;
    const write = async (startMs: number): Promise<number> => {
      const isScore = latenciesMs.length % 10 === 0;
      const reply = isScore
        ? redis.zincrby('scores', 1, `user:${randomInt(ITEMS)}`)
        : redis.set(...session());
      await reply.catch(() => failed++);
      return performance.now() - startMs;
    };
    // Latency counts from the planned time, so that it includes any stall of this process's event loop.
    let dueMs = performance.now();
    const timer = setInterval(() => {
      for (; dueMs <= performance.now(); dueMs += PROBE_EVERY_MS) latenciesMs.push(write(dueMs));
    }, 1);
    stopProbe = async () => {
      await sleep(10 * PROBE_EVERY_MS);
      clearInterval(timer);
      const all = await Promise.all(latenciesMs);
      return { p99Ms: quantile(all, 0.99), longestMs: quantile(all, 1), failed };
    };
  },
  stopProbe: () => stopProbe(),
};

/** What the questions can call. */
export type WorkerFunctions = typeof functions;

serve(functions);
