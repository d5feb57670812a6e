/** Function libraries in restores over the network. */

import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'holdfast';
import { restoreRdb } from 'holdfast/rdb';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { HoldfastError } from '../../../../dist/base/errors.js';
import { afterAllShards } from '../../../../dist/requests/all-shards.js';
import { repliesOf } from '../../../resp-server/raw-client.ts';
import { TestCluster } from '../../../support/cluster.ts';
import { redisVersion, startRedis } from '../../../support/redis.ts';
import { Temporary } from '../../temporary.ts';

const library = (result: number) =>
  `#!lua name=numbers\nredis.register_function('number', function() return ${result} end)`;
const temporary = new Temporary();
const path = temporary.path('library.rdb');

beforeAll(async () => {
  await using store = await open();
  await store.functionLoad(library(1));
  await store.set('key', 'value');
  await store.save(path);
});
afterAll(() => temporary[Symbol.dispose]());

it('restores libraries on every shard, and replaces them only on request', { timeout: 60_000 }, async () => {
  await using cluster = await TestCluster.open({ names: ['a'], shards: 2, resp: { port: 0 } });
  const [store, to] = [cluster.store('a'), cluster.respAddress('a')];
  const results = () => Promise.all(['a', 'b'].map((key) => store.call('FCALL', 'number', 1, key)));
  expect(await restoreRdb(path, to)).toMatchObject({
    keys: 1,
    restored: 1,
    functions: 1,
    restoredFunctions: 1,
  });
  expect(await results()).toEqual([1, 1]);
  await store.call('FUNCTION', 'LOAD', 'REPLACE', library(2));
  expect(await restoreRdb(path, to, { onConflict: 'skip' })).toMatchObject({
    skipped: 1,
    restoredFunctions: 0,
  });
  await restoreRdb(path, to, { onConflict: 'replace', match: 'k*' });
  expect(await results()).toEqual([2, 2]);
  await restoreRdb(path, to, { onConflict: 'replace' });
  expect(await results()).toEqual([1, 1]);
});

it.skipIf(!redisVersion())(
  'sends no key to a Redis that refuses a library',
  { timeout: 60_000 },
  async () => {
    await using redis = await startRedis();
    const to = `redis://127.0.0.1:${redis.port}`;
    await repliesOf(redis.port, 'ACL SETUSER default -function');
    await expect(restoreRdb(path, to)).rejects.toMatchObject({
      code: 'NOPERM',
      message: expect.stringContaining('the function library numbers was refused'),
      report: { unsent: 1, refused: 0 },
    });
    await repliesOf(redis.port, 'ACL SETUSER default +function');
    expect(await restoreRdb(path, to)).toMatchObject({ restored: 1, restoredFunctions: 1 });
    expect(await restoreRdb(path, to, { onConflict: 'skip' })).toMatchObject({
      skipped: 1,
      restoredFunctions: 0,
    });
    expect(await repliesOf(redis.port, 'FCALL number 0')).toContain(':1');
  },
);

it('a library that one shard has does not hide the failure of another shard', async () => {
  const exists = Promise.reject(new HoldfastError('ERR', "ERR Library 'shop' already exists"));
  const late = sleep(1).then(() => Promise.reject(new HoldfastError('NO_QUORUM', 'no leader')));
  await expect(afterAllShards([exists, late])).rejects.toMatchObject({ code: 'NO_QUORUM' });
  await expect(afterAllShards([exists, Promise.resolve('shop')])).rejects.toMatchObject({ code: 'ERR' });
});
