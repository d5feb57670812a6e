/** The Redis clients themselves. */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { WatchError } from 'redis';
import { expect } from 'vitest';
import { has, PYTHONPATH } from '../../support/capabilities.ts';
import { type Library, nodeRedis } from '../library.ts';
import { versionOf } from '../page.ts';

const ioredis: Library = {
  name: 'ioredis',
  version: `${versionOf('ioredis-5')}, ${versionOf('ioredis')}`,
  connection: 'redis = createRedis(store)',
  takesIoredis: true,
  cases: {
    async 'pipelines and databases'(a, b, key) {
      const replies = await a.ioredis({ db: 3 }).pipeline().hset(key, { n: 1 }).incr(key).exec();
      expect(replies).toMatchObject([[null, 1], [{ message: expect.stringMatching(/^WRONGTYPE/) }]]);
      expect(await b.ioredis({ db: 3 }).hgetall(key)).toEqual({ n: '1' });
      expect(await b.ioredis().exists(key)).toBe(0);
    },
    async 'subscriptions after a reconnect'(a, b, channel) {
      const subscriber = b.ioredis();
      await subscriber.subscribe(channel);
      subscriber.disconnect(true);
      await once(subscriber, 'ready');
      await subscriber.ping();
      const message = once(subscriber, 'message');
      await a.ioredis().publish(channel, 'hello');
      expect(await message).toEqual([channel, 'hello']);
    },
  },
};

const redis: Library = {
  name: 'node-redis',
  version: versionOf('redis'),
  connection: 'client = createClient({ socket: socketOptions(store) })',
  cases: {
    async transactions(a, b, key) {
      const [first, second] = [await nodeRedis(a), await nodeRedis(b)];
      await second.watch(key);
      expect(await first.multi().set(key, 1).incr(key).exec()).toEqual(['OK', 2]);
      await expect(second.multi().del(key).exec()).rejects.toThrow(WatchError);
    },
    async scans(a, b, name) {
      const keys = Array.from({ length: 100 }, (_, n) => `${name}:${n}`);
      await (await nodeRedis(a)).mSet(keys.flatMap((key) => [key, 'x']));
      const found: string[] = [];
      for await (const page of (await nodeRedis(b)).scanIterator({ MATCH: `${name}:*` })) found.push(...page);
      expect(new Set(found)).toEqual(new Set(keys));
    },
  },
};

const redisPy: Library = {
  name: 'redis-py',
  version: readFileSync(join(import.meta.dirname, '../requirements.txt'), 'utf8')
    .trim()
    .replace('redis==', ''),
  connection: 'redis.Redis(unix_socket_path=path)',
  isMissing: !has('redis-py'),
  cases: {
    async 'pipelines, transactions, pub/sub, locks and streams in RESP2 and RESP3'(a, b, name) {
      const args = [join(import.meta.dirname, 'redis_py.py'), a.path, b.path, name];
      const { stdout } = await promisify(execFile)('python3', args, { env: { ...process.env, PYTHONPATH } });
      expect(stdout).toBe('RESP2 passed\nRESP3 passed\n');
    },
  },
};

export const CLIENTS = [ioredis, redis, redisPy];
