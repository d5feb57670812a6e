/** The steps of `docs/guides/migration.md`, with a queue that has unfinished jobs. */
import { join } from 'node:path';
import { Queue, Worker } from 'bullmq';
import { open } from 'holdfast';
import { redisOptions } from 'holdfast/ioredis';
import { restoreRdb, saveRdb } from 'holdfast/rdb';
import { expect, onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { redisVersion, startRedis } from '../support/redis.ts';
import { closing } from './library.ts';

test.skipIf(redisVersion() === undefined)('a queue moves from Redis to holdfast, and back', async () => {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  const redis = await startRedis(['--dir', dir.path, '--repl-diskless-sync-delay', '0']);
  onTestFinished(async () => redis[Symbol.asyncDispose]());
  const [url, file] = [`redis://127.0.0.1:${redis.port}`, join(dir.path, 'data.rdb')];
  const before = closing(new Queue('mail', { connection: { port: redis.port } }));
  await before.addBulk(
    [{}, { priority: 1 }, { delay: 100 }].map((opts, data) => ({ name: 'send', data, opts })),
  );
  await saveRdb(url, file);
  await before.obliterate();

  const store = closing(await open({ dir: join(dir.path, 'data') }));
  await store.load(file);
  const connection = redisOptions(store);
  const after = closing(new Queue('mail', { connection }));
  closing(new Worker('mail', async ({ data }) => `sent ${data}`, { connection }));
  await expect.poll(() => after.getCompletedCount()).toBe(3);

  await store.save(file);
  await restoreRdb(file, url);
  const results = (await before.getCompleted()).map(({ returnvalue }) => returnvalue);
  expect(results.sort()).toEqual(['sent 0', 'sent 1', 'sent 2']);
});
