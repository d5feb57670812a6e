/** `close()` while clients, feeds and scripts are active. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';

const PROGRAM = `
  const { open } = await import('holdfast');
  const { createRedis } = await import('holdfast/ioredis');
  const store = await open(JSON.parse(process.argv[1]));
  const [subscriber, blocked, watcher] = [1, 2, 3].map(() => createRedis(store).on('error', () => {}));
  await Promise.all([subscriber.subscribe('news'), blocked.ping(), watcher.watch('key')]);
  await store.lock('job', { ttlMs: 600_000 });
  const pending = Promise.allSettled([
    (await store.subscribe('news')).next(),
    (await store.changes('none')).next(),
    store.lock('job', { ttlMs: 1, waitMs: Infinity }),
    store.transaction(async (tx) => tx.set('key', String(await tx.get('key')))),
    blocked.blpop('jobs', 0),
    watcher.eval('for _ = 1, 1e7 do end', 0),
    store.eval('for _ = 1, 1e7 do end'),
  ]);
  await store.close();
  await pending;
  console.log('settled');`;

test.each([false, true])(
  'all calls settle, and the process ends; with a log: %s',
  { timeout: 60_000 },
  async (hasLog) => {
    using directory = temporaryDirectory();
    const options = JSON.stringify({ resp: { port: 0 }, ...(hasLog && { dir: directory.path }) });
    const args = ['-e', `(async () => {${PROGRAM}})()`, options];
    expect(await promisify(execFile)(process.execPath, args, { timeout: 50_000 })).toEqual({
      stdout: 'settled\n',
      stderr: '',
    });
  },
);
