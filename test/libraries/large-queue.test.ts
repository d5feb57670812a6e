/** BullMQ's scripts that remove any number of jobs in one call, on a store with default options. */
import { Queue, Worker } from 'bullmq';
import { open } from 'holdfast';
import { redisOptions } from 'holdfast/ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { closing } from './library.ts';

/** Set `HOLDFAST_TEST_JOBS` to a multiple of `BATCH` to check the ceiling in the guide. */
const JOBS = Number(process.env.HOLDFAST_TEST_JOBS ?? 2_000_000);
const BATCH = 10_000;
const PATIENT = { timeout: 600_000, interval: 1_000 };
vi.setConfig({ testTimeout: 900_000 });

/** Copies a job that BullMQ has added, which is many times faster than adding each. The ids are as long as UUIDs. */
const COPY_JOBS = `local prefix, state = ARGV[1], ARGV[2]
  for n = ARGV[3] + 1, ARGV[3] + ${BATCH} do
    local id = ('job-%032d'):format(n)
    redis.call('COPY', prefix .. 'model', prefix .. id)
    if state == 'wait' then redis.call('LPUSH', prefix .. state, id) else redis.call('ZADD', prefix .. state, n, id) end
  end`;

async function largeQueue(state: 'wait' | 'completed') {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  const store = closing(await open({ dir: dir.path }));
  const connection = redisOptions(store);
  const queue = closing(new Queue('notifications', { connection }));
  const model = await queue.add('mail', { to: 'ann' }, { jobId: 'model' });
  for (let done = 0; done < JOBS; done += BATCH)
    await store.eval(COPY_JOBS, { args: [queue.toKey(''), state, done] });
  await model.remove();
  expect(await queue.getJobCountByTypes(state)).toBe(JOBS);
  /** Waits for the writes in flight, even if their callers have timed out. */
  const settled = () => vi.waitFor(() => store.del('nothing'), PATIENT);
  return { store, connection, queue, settled };
}

test('drain() removes all jobs, even if its caller times out', async () => {
  const { store, queue, settled } = await largeQueue('wait');
  await queue.drain().catch((error) => expect(error.message).toContain('TIMEOUT'));
  await settled();
  expect(await queue.getWaitingCount()).toBe(0);
  expect(await store.dbsize()).toBeLessThan(10);
});

test('obliterate() removes all keys', async () => {
  const { store, queue } = await largeQueue('wait');
  await queue.obliterate();
  expect(await store.dbsize()).toBe(0);
});

test('turning on removeOnComplete trims the completed jobs once, and the worker continues', async () => {
  const { store, connection, queue, settled } = await largeQueue('completed');
  const removeOnComplete = { count: 1000 };
  const worker = closing(new Worker(queue.name, async () => {}, { connection, removeOnComplete }));
  const finished = new Promise((resolve) => worker.on('completed', resolve).on('error', resolve));
  await queue.add('first', {});
  await finished;
  await settled();
  expect(await queue.getCompletedCount()).toBe(1000);
  expect(await store.dbsize()).toBeLessThan(1010);
  const next = await queue.add('next', {});
  await expect.poll(() => next.getState(), PATIENT).toBe('completed');
});
