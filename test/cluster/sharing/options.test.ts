/** Processes that share a directory, but not their options (rule I7). */
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type OpenOptions, open, type StoreEvents, type StoreStatus } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { processClock } from '../../../dist/cluster/clock.js';
import { OptionWatch } from '../../../dist/cluster/sharing/option-watch.js';
import { Presence } from '../../../dist/cluster/sharing/presence.js';
import { checkOpenOptions } from '../../../dist/options/open.js';
import { isCompared, shouldReplace } from '../../../dist/options/store-options.js';
import { OPTIONS } from '../../../dist/options/table.js';
import { temporaryDirectory } from '../../support/cluster.ts';
import { freePort } from '../../support/ports.ts';
import type { PeerProcess } from '../../support/processes.ts';
import { expectEachWriteOnce, SOON, startWriting, threeMembers, untilAllWrite, Workers } from './workers.ts';

// The lock handover test starts six processes, and restarts the application twice while two workers write constantly.
// That can take minutes if the CPUs are busy.
vi.setConfig({ testTimeout: 180_000 });

const warningsOf = (worker: PeerProcess) => worker.ask<StoreEvents['optionsDiffer'][0][]>('optionWarnings');
const problemsOf = async (worker: PeerProcess) =>
  (await worker.ask<{ name: string }[]>('problems')).map(({ name }) => name);
const untilLocked = (workers: Workers, worker: PeerProcess) =>
  vi.waitFor(async () => expect((await workers.withLock()).pid).toBe(worker.pid), SOON);

test('the lock returns to a restarted application, and no write of its queue workers fails', async () => {
  using archive = temporaryDirectory();
  const port = await freePort();
  const options = {
    resp: { port },
    maxMemory: '4mb',
    backup: { archive: archive.path, intervalMs: 100 },
  } as const;
  await using workers = new Workers({ shards: 2 });
  let app = await workers.start(options);
  const queues = await Promise.all([workers.start(), workers.start()]);
  await Promise.all(queues.map(startWriting));
  for (const how of ['close', 'kill'] as const) {
    await workers.end(app, how);
    const heir = await workers.withLock();
    const lost = `is now the active process of .*: only process ${app.pid} on .* sets resp, backup`;
    await vi.waitFor(
      async () => expect((await warningsOf(heir)).at(-1)?.message).toMatch(RegExp(lost)),
      SOON,
    );
    expect(await problemsOf(heir)).toContain('OptionsDiffer');
    app = await workers.start(options);
    await untilLocked(workers, app);
    await untilAllWrite(queues);
  }
  await expectEachWriteOnce(queues);
  await vi.waitFor(async () => expect(await app.ask('respPort')).toBe(port), SOON);
  await vi.waitFor(
    async () => expect((await app.ask<StoreStatus>('status')).backup?.lagMs).toBeDefined(),
    SOON,
  );
  const fill = async () => {
    for (let key = 0; key < 8; key++) await queues[0].ask('setLong', `k${key}`, 1_000_000);
  };
  await expect(fill()).rejects.toMatchObject({ code: 'OOM' });

  // The files that have passed through all these hands contain every write.
  const digest = await app.ask('digest');
  await Promise.all([app, ...queues].map((worker) => workers.end(worker, 'kill')));
  expect(await (await workers.start()).ask('digest')).toBe(digest);
});

test('a cluster leader hands over the lock, and keeps its Redis clients', async () => {
  await using cluster = await threeMembers();
  const { a, b, c } = cluster;
  const directory = vi.fn();
  const on = { directory, optionsDiffer() {} };
  const opening = open({ ...cluster.options, name: 'a', dir: a.dir, on });
  const others = await Promise.all([b.start(), c.start()]);
  await using store = await opening;
  await vi.waitFor(async () => {
    for (const other of others) await other.ask('transfer', 0, 'a');
    expect((await store.status()).shards[0]?.role).toBe('leader');
  }, SOON);
  await store.set('k', 'v');
  const redis = createRedis(store);
  const popped = redis.blpop('jobs', 0);
  await Promise.all(others.map(startWriting));
  const app = await a.start({ snapshotLogBytes: '1gb' });
  await vi.waitFor(async () => expect(await app.ask('hasLock')).toBe(true), SOON);
  expect(directory.mock.calls).toEqual([[{ hasLock: false }]]);
  await app.ask('call', 'RPUSH', 'jobs', 'one');
  expect(await popped).toEqual(['jobs', 'one']);
  await a.end(app, 'kill');
  await vi.waitFor(() => expect(directory).toHaveBeenLastCalledWith({ hasLock: true }), SOON);
  await untilAllWrite(others);
  await expectEachWriteOnce(others);
  expect(await store.get('k')).toBe('v');
  redis.disconnect();
});

test('both processes report a difference while it lasts, and a script that syncs less does not get the lock', async () => {
  await using workers = new Workers();
  const app = await workers.start({ snapshotLogBytes: '1mb' });
  const risky = { fsync: 'everysec', secret: 's' } as const;
  const script = await workers.start({ snapshotLogBytes: '1mb', timeoutMs: 5_000, ...risky });
  const options = ['fsync', 'secret'];
  // A script may end right after `open()`.
  const message = expect.stringContaining('can lose data because of its fsync');
  expect(await warningsOf(script)).toMatchObject([{ options, message }]);
  await vi.waitFor(async () => expect(await warningsOf(app)).toEqual(await warningsOf(script)), SOON);
  for (const worker of [app, script]) expect(await problemsOf(worker)).toEqual(['OptionsDiffer']);
  const folder = join(workers.dir, 'processes');
  const published = () => readdirSync(folder).filter((name) => name.startsWith('options-'));
  await sleep(3_200);
  expect((await workers.withLock()).pid).toBe(app.pid);
  await workers.end(script, 'kill');
  await vi.waitFor(async () => expect([await problemsOf(app), published()]).toEqual([[], []]), SOON);
  expect(await warningsOf(app)).toHaveLength(1);
});

test('a process reports the options of a successor that exited right after the handover', () => {
  using dir = temporaryDirectory();
  const watchOf = (options: OpenOptions) => {
    const { storeOptions } = checkOpenOptions({ dir: dir.path, ...options });
    return new OptionWatch(
      new Presence(dir.path),
      storeOptions,
      {},
      { onDifferences() {}, onWarning() {} },
      processClock,
    );
  };
  const worker = watchOf({});
  worker.lockAcquired(undefined);
  worker.lockAcquired(watchOf({ zone: 'z' }).lockFileText());
  expect(worker.differences).toEqual([expect.stringMatching(/is now the active process of .* sets zone$/)]);
});

test.each([
  '{"options":{"maxMemory":null}}',
  '{"options":{"maxMemory":{"digest":"a"}},"isOpen":true,"process":{"toString":1}}',
])('a standby ignores the damaged options %s', (text) => {
  using dir = temporaryDirectory();
  const listener = { onDifferences() {}, onWarning() {} };
  const watch = new OptionWatch(new Presence(dir.path), {}, {}, listener, processClock);
  watch.checkAsWaiter(text);
  expect(watch.differences).toEqual([]);
});

test('a start that drops options warns, and a risky option gets the lock back after all have restarted', async () => {
  await using workers = new Workers();
  await (await open({ dir: workers.dir, ...everysec, maxMemory: '64mb' })).close();
  // After a reboot, the queue worker happens to start first.
  const worker = await workers.start();
  expect(await warningsOf(worker)).toMatchObject([{ options: ['fsync'] }]);
  await workers.end(worker, 'close');
  await workers.end(await workers.start(), 'kill');
  await workers.start();
  await untilLocked(workers, await workers.start(everysec));
});

test('a restart warns only if it drops an option or can lose data, even after the lock file is deleted', async () => {
  using dir = temporaryDirectory();
  const restart = async (options: OpenOptions) => {
    const warnings: StoreEvents['optionsDiffer'][0][] = [];
    const on = { optionsDiffer: (warning: (typeof warnings)[0]) => warnings.push(warning) };
    await (await open({ dir: dir.path, ...options, on })).close();
    return warnings;
  };
  const warning = (name: string, text: string) => [
    { options: [name], message: expect.stringContaining(`since its last run: the store now runs ${text}`) },
  ];
  await restart({});
  expect(await restart(cache)).toEqual([]);
  expect(await restart(everysec)).toEqual(warning('fsync', 'with a value that can lose data'));
  expect(await restart({ ...everysec, zone: 'z' })).toEqual([]);
  rmSync(join(dir.path, 'lock'));
  expect(await restart(everysec)).toEqual(warning('zone', 'without a value for zone'));
  const address = `127.0.0.1:${await freePort()}`;
  expect(await restart({ ...everysec, name: 'main', peers: { main: address }, listen: address })).toEqual([]);
  expect(await restart({ ...everysec, name: 'main', listen: address })).toEqual(
    warning('peers', 'with the members recorded in the directory'),
  );
});

test('running processes report mismatched passwords, and so does a promoted standby', async () => {
  await using workers = new Workers();
  const port = await freePort();
  const withPassword = (password: string) => ({ secret: 'same', resp: { port, password } });
  const app = await workers.start(withPassword('new'));
  const worker = await workers.start(withPassword('old'));
  for (const each of [app, worker])
    await vi.waitFor(async () => expect(await warningsOf(each)).toMatchObject([{ options: ['resp'] }]), SOON);
  await workers.end(app, 'kill');
  const promotion = {
    options: ['resp'],
    message: expect.stringMatching(/is now the active process of .* differ in resp/),
  };
  await vi.waitFor(async () => expect((await warningsOf(worker))[1]).toEqual(promotion), SOON);
});

const storeOptions = (options: OpenOptions) => checkOpenOptions({ dir: '/data', ...options }).storeOptions;
const backup = { archive: '/archive' };
const cache = { maxMemory: '64mb', maxMemoryPolicy: 'allkeys-lru' } as const;
const everysec = { fsync: 'everysec' } as const;

test.each<[string, active: OpenOptions, before: OpenOptions, waiter: OpenOptions, boolean]>([
  ['a first backup', {}, {}, { backup }, true],
  ['another archive', { backup }, { backup }, { backup: { archive: '/other' }, zone: 'z' }, false],
  ['no uploads', { backup }, { backup }, { backup: { ...backup, readOnly: true }, zone: 'z' }, false],
  ['a shorter retention', {}, { backup }, { backup: { ...backup, retentionMs: 1_000 } }, false],
  ['another interval', {}, { backup }, { backup: { ...backup, intervalMs: 500 } }, true],
  ['the end of the backups', {}, { backup }, { backup: false }, true],
  ['options that the store remembers', {}, {}, { ...cache, notifyKeyspaceEvents: 'Ex' }, false],
  ['a backup, whatever those options are', { notifyKeyspaceEvents: 'Ex' }, {}, { backup, ...cache }, true],
  ['no rollback window', {}, {}, { rollbackWindowMs: 0 }, false],
])('whether the lock is handed over for %s', (_, active, before, waiter, expected) => {
  expect(shouldReplace(storeOptions(active), storeOptions(waiter), storeOptions(before))).toBe(expected);
});

test('0.1.0 can still compare the options that the store remembers', () => {
  const published = {
    maxMemory: { digest: '2b3c03c5ccad', keeps: 64 * 1024 * 1024 },
    maxMemoryPolicy: { digest: '8e80bcf1205d' },
  };
  expect(storeOptions(cache)).toEqual(published);
});

test('what the directory records does not depend on any secret', () => {
  const recorded = (secret: string) => [
    storeOptions({ secret, resp: { port: 1, password: secret } }),
    storeOptions({ resp: { port: 1, users: { app: `on >${secret} +@all` } } }),
  ];
  expect(recorded('one')).toEqual(recorded('two'));
});

test('with copies, a process waiting in open() warns even without a listener', async () => {
  await using workers = new Workers({ shards: 2, copies: 1 });
  await workers.start({ zone: 'z' });
  const warned = new Promise((resolve) => process.once('warning', resolve));
  await expect(open({ dir: workers.dir, shards: 2, copies: 1, openTimeoutMs: 200 })).rejects.toThrow(
    'in use',
  );
  expect(await warned).toMatchObject({
    code: 'HOLDFAST_OPTIONS_DIFFER',
    message: expect.stringContaining('sets zone'),
  });
});

test('equivalent spellings of an option do not count as a difference', () => {
  const digests = (options: OpenOptions) =>
    checkOpenOptions({ dir: '/data', name: 'a', ...options }).storeOptions;
  const [a, b] = ['127.0.0.1:1', '127.0.0.1:2'];
  expect(digests({ maxMemory: '1kb', peers: { a, b }, fsync: 'always', replica: false })).toEqual(
    digests({ maxMemory: 1024, peers: `b=${b},a=${a}`, timeoutMs: 1 }),
  );
  const secret = 'a secret of the test';
  expect(digests({ peers: () => [], secret })).toEqual(digests({ peers: async () => [a], secret }));
});

test('the guide lists the store-wide options', () => {
  const names = Object.entries(OPTIONS).flatMap(([name, { scope }]) =>
    scope === 'store' && isCompared(name) ? `\`${name}\`` : [],
  );
  const guide = readFileSync(new URL('../../../docs/reference/deployment.md', import.meta.url), 'utf8');
  expect(guide).toContain(`\n${names.join(', ')}\n`);
});

test.for(['resp', 'backup'] as const)(
  'a release that adds an option to %s computes the same digests',
  (group) => {
    const options = {
      dir: 'data',
      resp: { port: 1, password: 'word' },
      backup: { archive: 's3://bucket/a' },
    };
    const published = (more = {}) => {
      const { storeOptions, storeSecrets } = checkOpenOptions({
        ...options,
        [group]: { ...options[group], ...more },
      });
      return { storeOptions, storeSecrets };
    };
    const before = published();
    const rows = OPTIONS[group].kind.rows ?? {};
    const added = { withDefault: OPTIONS.insecure, withoutDefault: OPTIONS.zone };
    Object.assign(rows, added);
    onTestFinished(() => {
      for (const name of Object.keys(added)) Reflect.deleteProperty(rows, name);
    });
    expect(published()).toEqual(before);
    expect(published({ withDefault: true }).storeOptions).not.toEqual(before.storeOptions);
  },
);
