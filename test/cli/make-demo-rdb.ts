/**
 * Makes `test/cli/demo.rdb`, the data set of a small ship chandler's shop, with a real redis-server. Run by hand:
 *
 *     npx tsx test/cli/make-demo-rdb.ts [FILE]
 *
 * The data is the same in every run (fixed seed); the bytes are not, because redis-server writes its own clock into the
 * file and orders hash tables by a seed of its own.
 */
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { type DemoRequest, demoData } from '../../examples/demo/data.js';
import { temporaryDirectory } from '../support/cluster.js';
import { startRedis } from '../support/redis.js';

const BATCH_REQUESTS = 2_000;

const target = process.argv[2] ?? new URL('./demo.rdb', import.meta.url).pathname;

async function fill(redis: Redis, requests: Iterable<DemoRequest>): Promise<void> {
  let batch: DemoRequest[] = [];
  const flush = async () => {
    const replies = await redis
      .pipeline(batch.map(([name = '', ...words]) => [name.toLowerCase(), ...words]))
      .exec();
    for (const [error] of replies ?? []) if (error) throw error;
    batch = [];
  };
  for (const request of requests) {
    batch.push(request);
    if (batch.length === BATCH_REQUESTS) await flush();
  }
  await flush();
}

using dir = temporaryDirectory();
await using server = await startRedis(['--dir', dir.path]);
const redis = new Redis(server.port, '127.0.0.1');
try {
  await fill(redis, demoData());
  await redis.save();
  console.log(`${await redis.dbsize()} keys`);
  await copyFile(join(dir.path, 'dump.rdb'), target);
} finally {
  redis.disconnect();
}
