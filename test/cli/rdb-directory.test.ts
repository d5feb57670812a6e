/** `holdfast rdb save --dir` and `holdfast rdb restore --dir` (rule W9). */
import { randomBytes } from 'node:crypto';
import {
  chownSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { Keyspace, type OpenOptions, open } from 'holdfast';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openAsVisitor } from '../../dist/store/open/open.js';
import { SOON, Workers } from '../cluster/sharing/workers.ts';
import { has } from '../support/capabilities.ts';
import { freePeers, temporaryDirectory } from '../support/cluster.ts';
import { IS_LONG } from '../support/effort.ts';
import { SmallDisk } from '../support/small-disk.ts';
import { until } from '../support/until.ts';
import { runThrough, startInTest } from './run-cli.ts';

vi.setConfig({ testTimeout: 120_000 });

const QUIET = { exitCode: 0, stderr: '' };

/** Creates `in.rdb`. The commands get relative paths in production, which must not cause a warning. */
async function project(keys = 100, bytes = 8) {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  using keyspace = new Keyspace();
  const value = randomBytes(bytes);
  for (let key = 0; key < keys; key++) keyspace.set(`key:${key}`, value);
  await keyspace.save(join(path, 'in.rdb'));
  const env = { NODE_ENV: 'production' };
  const start = (line: string, dir = 'data', more = {}) =>
    startInTest(['rdb', ...line.split(' '), '--dir', dir], { ...env, ...more }, path);
  return {
    path,
    dir: join(path, 'data'),
    start,
    rdb: (...args: Parameters<typeof start>) => start(...args).ended,
  };
}

const filesIn = (dir: string) =>
  readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((name) => [
    name,
    statSync(join(dir, name)).mtimeMs,
  ]);

test('restore creates a store with its filters and fixed options, and save finds none before', async () => {
  const { dir, rdb } = await project();
  expect((await rdb('save out.rdb')).stderr).toContain('contains no store');
  expect(existsSync(dir)).toBe(false);
  const created = await rdb('restore in.rdb --match key:? --shards 2 --limits hash-max-listpack-entries=7');
  expect(created).toMatchObject({
    ...QUIET,
    stdout: expect.stringMatching(/start the application now\.\n$/),
  });
  await using store = await open({ dir, name: 'shop', shards: 2, limits: { hashMaxListpackEntries: 7 } });
  expect(await store.dbsize()).toBe(10);
  expect((await rdb('restore in.rdb')).stderr).toMatch(/BUSYKEY.*empty store.*loses jobs/);
});

test.each(['running', 'stopped'])(
  'the commands need none of the options of a %s application, and change none',
  async (state) => {
    const { path, dir, rdb } = await project();
    const warned = vi.fn();
    const fixed = { shards: 2, limits: { hashMaxListpackEntries: 7 } };
    const backup = { archive: join(path, 'archive'), intervalMs: 200 };
    mkdirSync(backup.archive);
    const options: OpenOptions = {
      ...{ ...fixed, dir, backup, name: 'shop', secret: 'a secret of the test', maxMemory: '1gb' },
      resp: { port: 0, password: 'a password of the test' },
      timers: { leaseMs: 600, electionTimeoutMs: 700 },
      on: { optionsDiffer: warned, backupFailed: warned, unsafeClose: warned },
    };
    await using store = await open(options);
    await store.hset('cart', { sku: 1 });
    await store.call('HEXPIRE', 'cart', 1_000, 'FIELDS', 1, 'sku');
    if (state === 'stopped') await store.close();
    const recorded = readFileSync(join(dir, 'store-options'), 'utf8');

    const restored = await rdb('restore in.rdb');
    expect(restored).toMatchObject(QUIET);
    expect(restored.stdout.includes('at its next start')).toBe(state === 'stopped');
    expect(await rdb('save out.rdb')).toMatchObject({
      ...QUIET,
      stdout: expect.stringMatching(/keys\W+101/),
    });
    expect(readFileSync(join(dir, 'store-options'), 'utf8')).toBe(recorded);
    expect(JSON.parse(readFileSync(join(dir, 'identity'), 'utf8')).identity.name).toBe('shop');

    await (state === 'stopped' ? await open(options) : store).close();
    await using archived = await open({ ...fixed, backup: { ...backup, readOnly: true } });
    expect(await archived.dbsize()).toBe(101);
    expect(warned.mock.calls).toEqual([]);
  },
);

test('restore reports evictions', async () => {
  const { dir, rdb } = await project(30, 100_000);
  await using store = await open({ dir, maxMemory: '2mb', maxMemoryPolicy: 'allkeys-lru' });
  const { exitCode, stdout } = await rdb('restore in.rdb --json');
  expect({ exitCode, ...JSON.parse(stdout) }).toMatchObject({
    exitCode: 1,
    evicted: 30 - (await store.dbsize()),
  });
});

test('a visitor hands the lock to any application, and takes it back only when that has stopped', async () => {
  await using workers = new Workers();
  await using visitor = await openAsVisitor({ dir: workers.dir, timeoutMs: SOON.timeout });
  // An ordinary process would keep the lock from both: the first adds no option, and the second a risky one.
  for (const options of [{}, { fsync: 'everysec' } as const]) {
    const worker = await workers.start(options);
    await workers.withLock();
    await workers.end(worker, 'kill');
    await visitor.incr('deploys');
  }
  expect(await visitor.get('deploys')).toBe('2');
});

test('a visitor leaves a free lock to an open standby', async () => {
  await using workers = new Workers();
  const [active, standby] = [await workers.start(), await workers.start()];
  standby.signal('SIGSTOP');
  await workers.end(active, 'kill');
  const directory = vi.fn(() => void standby.signal('SIGCONT'));
  await using _ = await openAsVisitor({ dir: workers.dir, on: { directory } });
  expect(directory.mock.calls[0]).toEqual([{ hasLock: false }]);
});

test('an interrupted restore says how to finish, and that survives a deploy', async () => {
  const keys = 60_000;
  const { dir, start } = await project(keys, 500);
  const interrupt = async (isDue: () => boolean | Promise<boolean>) => {
    const { child, ended } = start('restore in.rdb');
    await vi.waitUntil(isDue, SOON);
    child.kill('SIGINT');
    expect((await ended).exitCode).toBe(130);
    return (await ended).stderr;
  };
  expect(await interrupt(() => existsSync(join(dir, 'recovering')))).toContain('No store was created');
  await expect(open({ dir })).rejects.toThrow('holdfast rdb restore --dir');
  expect(await start('restore in.rdb --match none').ended).toMatchObject(QUIET);

  await using old = await open({ dir, maxMemory: '1gb' });
  expect(await interrupt(async () => (await old.dbsize()) > 0)).toMatch(
    /Restored \d+ of 60000 keys.*--on-conflict skip/,
  );
  const before = await old.dbsize();
  const { ended } = start('restore in.rdb --on-conflict skip');
  await until('the restore continues', async () => (await old.dbsize()) > before);
  await old.close();
  const optionsDiffer = vi.fn();
  await using next = await open({ dir, maxMemory: '1gb', on: { optionsDiffer } });
  expect(await ended).toMatchObject(QUIET);
  expect([await next.dbsize(), optionsDiffer.mock.calls]).toEqual([keys, []]);
});

test.runIf(has('mounts')).each(['new', 'running'])(
  'a restore into a %s store names a full disk',
  async (state) => {
    const { path } = await project(60, 100_000);
    await using disk = await SmallDisk.create();
    if (state === 'running') await disk.peer.ask('open', { dir: disk.dir });
    const args = ['rdb', 'restore', join(path, 'in.rdb'), '--dir', disk.dir, '--retry-ms', '5000'];
    const { exitCode, stderr } = await runThrough(disk.enter, args);
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining('the disk is full')]);
    expect(stderr).not.toContain('FLUSHALL');
  },
);

test.runIf(IS_LONG)('a file with millions of keys is verified without a temporary directory', async () => {
  const { path, rdb } = await project(2_500_000);
  expect(await rdb('restore in.rdb --match none', 'data', { TMPDIR: join(path, 'missing') })).toMatchObject({
    exitCode: 0,
  });
});

test('a damaged file, a damaged store and the store of another user are refused, and nothing changes', async () => {
  const { path, dir, rdb } = await project();
  const expectRefusal = async (line: string, text: string, target = dir) => {
    const before = filesIn(path).filter(([name]) => name !== 'data');
    expect(await rdb(line, target)).toMatchObject({ exitCode: 1, stderr: expect.stringContaining(text) });
    expect(filesIn(path).filter(([name]) => name !== 'data')).toEqual(before);
  };
  await (await open({ dir })).close();
  writeFileSync(join(path, 'cut.rdb'), readFileSync(join(path, 'in.rdb')));
  truncateSync(join(path, 'cut.rdb'), 500);
  for (const target of [dir, 'new']) await expectRefusal('restore cut.rdb', 'CORRUPT', target);
  rmSync(join(dir, 'identity'));
  await expectRefusal('restore in.rdb', 'identity is missing');
  writeFileSync(join(dir, 'rescue'), '');
  await expectRefusal('save out.rdb', 'stopped because of damaged files');
  if (!has('root')) return;
  chownSync(dir, 4321, 4321);
  for (const line of ['save out.rdb', 'restore in.rdb']) await expectRefusal(line, 'belongs to user 4321');
});

test('a member of a cluster is refused, with the command to use instead', async () => {
  const { dir, rdb } = await project();
  await (await open({ dir, name: 'a', peers: await freePeers(['a']) })).close();
  expect((await rdb('save out.rdb')).stderr).toContain('holdfast rdb save out.rdb --from');
  expect((await rdb('restore in.rdb')).stderr).toContain('holdfast rdb restore in.rdb --to');
});
