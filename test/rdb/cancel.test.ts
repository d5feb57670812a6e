/** Jobs that are cancelled before a thread has time for them. */
import { Keyspace } from 'holdfast';
import { afterAll, expect, test } from 'vitest';
import { checkRdb, closePool } from '../../dist/rdb/index.js';
import { threadsMax } from '../../dist/rdb/pool.js';
import { Temporary } from './temporary.ts';

const temporary = new Temporary();
afterAll(closePool);
afterAll(() => temporary[Symbol.dispose]());

test('an abort ends a check that waits for a thread', async () => {
  const path = temporary.path('long.rdb');
  using keyspace = new Keyspace();
  keyspace.set('k', 'v');
  await keyspace.save(path);
  const ended: string[] = [];
  const busy = Array.from({ length: threadsMax }, () => checkRdb(path).then(() => ended.push('busy')));
  const abort = new AbortController();
  const check = checkRdb(path, { signal: abort.signal });
  abort.abort(new Error('enough'));
  await expect(check).rejects.toThrow('enough');
  expect(ended).toEqual([]);
  await Promise.all(busy);
});
