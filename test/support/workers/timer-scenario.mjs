// Uses each part of a store that schedules work on the caller's thread. The caller has installed fake timers.
import assert from 'node:assert/strict';
import { join } from 'node:path';

/** Resolves if nothing hangs. With `durable`, the store has a log in `folder`. */
export async function useStore({ open }, folder, durable) {
  const store = await open(durable ? { dir: join(folder, 'data') } : {});
  try {
    await store.flushall();
    assert.deepEqual(await Promise.all([store.incr('n'), store.incr('n')]), [1, 2]);

    const feed = await store.subscribe('news');
    await store.publish('news', 'hello');
    for await (const { message } of feed) {
      assert.equal(message, 'hello');
      break;
    }

    assert.equal(await store.call('BLPOP', 'empty', '0.02'), null);
    const popped = store.call('BLPOP', 'jobs', '0');
    await store.rpush('jobs', 'a');
    assert.deepEqual(await popped, ['jobs', 'a']);

    // The fake date is 1970. A token that started there would be lower than those of earlier owners.
    const lock = await store.lock('lock', { ttlMs: 60_000 });
    assert.ok(lock.token > Date.UTC(2020) * 1000);
    await assert.rejects(store.lock('lock', { ttlMs: 60_000, waitMs: 20 }), { code: 'LOCKED' });
    await lock.release();

    await store.save(join(folder, 'dump.rdb'));
  } finally {
    await store.close();
  }
}
