/** `holdfast recover --before`: the escape hatch when a committed entry crashes every peer that applies it. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { shardDirectory } from '../../../dist/disk/identity.js';
import { run } from '../../cli/run-cli.ts';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';

const TIMEOUT = { timeout: 120_000 };

/** Returns `shard:index` of the row of a table that contains `text`. */
const entryWith = (table: string, text: string): string =>
  /\d+:\d+/.exec(table.split('\n').find((line) => line.includes(text)) ?? '')?.[0] ?? expect.fail(table);

test('a store reopens without the entry that was running when its process was killed', TIMEOUT, async () => {
  using dir = temporaryDirectory();
  // As in a container, the process is killed when its memory grows. The store has no `maxMemory`.
  const program = `import { open } from 'holdfast';
    const limit = process.memoryUsage.rss() + 150e6;
    setInterval(() => process.memoryUsage.rss() > limit && process.kill(process.pid, 'SIGKILL'), 1);
    const store = await open({ name: 'a', dir: ${JSON.stringify(dir.path)}, timeoutMs: 100_000, openTimeoutMs: 100_000 });
    await store.set('earlier', 'kept');
    await store.eval("for i = 1, 1000 do redis.call('SETRANGE', i, 1e6, 'x') end");
    process.exit(0);`;
  const start = () => spawnSync(process.execPath, ['--input-type=module', '-e', program], TIMEOUT).signal;
  expect([start(), start()]).toEqual(['SIGKILL', 'SIGKILL']);

  const identity = readFileSync(join(dir.path, 'identity'));
  // The list takes no lock, so a running peer could be about to rename this file.
  const draft = join(shardDirectory(dir.path, 0), '0000000000000009.wal.tmp');
  writeFileSync(draft, '');
  const { stdout } = await run(['recover', dir.path, '--name', 'a', '--list', '5']);
  expect(existsSync(draft)).toBe(true);
  expect(readFileSync(join(dir.path, 'identity'))).toEqual(identity);
  const index = entryWith(stdout, 'SETRANGE').slice('0:'.length);
  const recovered = await run(['recover', dir.path, '--before', index]);
  expect(recovered).toMatchObject({ exitCode: 0, stdout: expect.stringContaining('SETRANGE') });

  await using store = await open({ name: 'a', dir: dir.path });
  expect([await store.get('earlier'), await store.dbsize()]).toEqual(['kept', 1]);
});

test("drops one shard's log tail, reports it, and keeps the other shards", TIMEOUT, async () => {
  await using cluster = await TestCluster.open({ durable: true, shards: 2 });
  const a = cluster.store('a');
  // `{b}` is in shard 0, and `{a}` in shard 1.
  await a.set('{a}earlier', 1);
  await a.multi().set('{a}harmful', 1).incr('{a}earlier').exec();
  await a.set('{a}later', 1);
  await a.set('{b}other', 1);
  await cluster.settled();
  await Promise.all(cluster.names.map((name) => cluster.stop(name)));
  const recover = (...args: string[]) => run(['recover', cluster.dir('a'), '--name', 'a', ...args]);

  const entry = entryWith((await recover('--list', '9')).stdout, 'harmful');
  expect((await recover('--before', '2:5')).stderr).toContain('has no shard 2');
  expect((await recover('--before', '1:999')).stderr).toContain('does not contain entry 999');
  const { stdout } = await recover('--before', entry);
  expect([' {a}earlier 1', 'harmful', '{a}later', '{b}other'].filter((key) => stdout.includes(key))).toEqual([
    'harmful',
    '{a}later',
  ]);
  // An interrupted recovery is repeated.
  expect(await recover('--before', entry)).toMatchObject({ exitCode: 0 });

  for (const name of ['b', 'c']) rmSync(cluster.dir(name), { recursive: true });
  await cluster.start('a');
  const b = await cluster.start('b');
  const keys = ['{a}earlier', '{a}harmful', '{a}later', '{b}other'];
  expect(await Promise.all(keys.map((key) => b.get(key)))).toEqual(['1', null, null, '1']);
});

test('lists only the start of a long dropped tail', TIMEOUT, async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path, fsync: 'everysec' });
  for (let i = 0; i < 1_100; i++) await store.incr('counter');
  await store.close();
  const { stdout } = await run(['recover', dir.path, '--before', '10']);
  expect(stdout.match(/INCR/gi)).toHaveLength(1_000);
  expect(stdout).toMatch(/Later entries of shard 0 that were also dropped: \d{2,3}\n/);
});
