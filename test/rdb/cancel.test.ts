/** Jobs that are cancelled before a thread has time for them. */
import { randomBytes } from 'node:crypto';
import { Keyspace } from 'holdfast';
import { afterAll, expect, test } from 'vitest';
import { checkRdb, closePool, requests } from '../../dist/rdb/index.js';
import { threadsMax } from '../../dist/rdb/pool.js';
import { Temporary } from './temporary.ts';

const temporary = new Temporary();
afterAll(closePool);
afterAll(() => temporary[Symbol.dispose]());

test('an abort ends a check that waits for a thread', async () => {
  const path = temporary.path('long.rdb');
  // More than a thread reads before its first pieces are taken.
  using keyspace = new Keyspace();
  for (let n = 0; n < 40; n++) keyspace.set(`k${n}`, randomBytes(100_000));
  await keyspace.save(path);
  const busy = Array.from({ length: threadsMax }, () => requests(path));
  await Promise.all(busy.map((reader) => reader.next()));
  const abort = new AbortController();
  const check = checkRdb(path, { signal: abort.signal });
  abort.abort(new Error('enough'));
  await expect(check).rejects.toThrow('enough');
  await Promise.all(busy.map((reader) => reader.return()));
});
