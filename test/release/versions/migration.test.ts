/** The directories of earlier releases open whole in every mode and tool, and no other file is touched (rule V8). */
import fs, {
  copyFileSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { constants } from 'node:os';
import { join } from 'node:path';
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { checkStartable, Identity, shardFolders } from '../../../dist/disk/identity.js';
import { LogFile } from '../../../dist/disk/log-file.js';
import { migrateSegments } from '../../../dist/disk/migration.js';
import { printed, run, startInTest } from '../../cli/run-cli.ts';
import { ONE_SNAPSHOT, SOON, Workers, writeUntilSnapshot } from '../../cluster/sharing/workers.ts';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { filesOf } from '../../support/files.ts';
import { LOG_OPTIONS, readLog } from './formats/log.ts';
import { load, type Recording, unpack } from './formats/recording.ts';
import { readValues } from './formats/stores.ts';

const FORMAT_1 = load('9306dad0');
const FORMAT_2 = load('1e56ce6b');
const SEGMENT = '0000000000000001';
const SNAPSHOT = 'snapshot-1000000000-34';

const shardOf = (dir: string) => join(dir, 'shard-0');
const namesIn = (dir: string) => readdirSync(shardOf(dir)).filter((name) => /^(\d|snapshot)/.test(name));

async function expectValues(dir: string, { contents }: Recording): Promise<void> {
  await using store = await open({ dir, on: { optionsDiffer() {} } });
  expect(contents.meaning).toHaveProperty('values', await readValues(store));
}

/** Turns a current directory into one of an earlier format. The recordings prove that only the names differ. */
function downgrade(dir: string, format: 1 | 2): void {
  for (const folder of shardFolders(dir))
    for (const name of readdirSync(folder)) {
      const earlier = name.replace(/\.state$/, '.rdb').replace(/\.wal$/, format === 1 ? '.log' : '.wal');
      renameSync(join(folder, name), join(folder, earlier));
    }
}

/** Lets a function of `node:fs` fail after `count` calls. */
function failing(name: 'readdirSync' | 'renameSync', count: number, code: 'EIO' | 'EMFILE'): Disposable {
  const real = fs[name] as (...args: unknown[]) => never;
  const spy = vi.spyOn(fs, name).mockImplementation((...args: unknown[]) => {
    if (spy.mock.calls.length <= count) return real(...args);
    throw Object.assign(new Error(code), { code, errno: -constants.errno[code] });
  });
  syncBuiltinESMExports();
  return {
    [Symbol.dispose]() {
      spy.mockRestore();
      syncBuiltinESMExports();
    },
  };
}

describe.each([
  { format: 1, recording: FORMAT_1 },
  { format: 2, recording: FORMAT_2 },
])('format $format', ({ recording }) => {
  it('is not changed by a process without the lock, which may join the active one', () => {
    using dir = unpack(recording, 'directory');
    const before = filesOf(dir.path);
    checkStartable(dir.path);
    expect(filesOf(dir.path)).toEqual(before);
  });

  it('opens in workers that start together', async () => {
    await using workers = new Workers();
    using dir = unpack(recording, 'directory');
    renameSync(dir.path, workers.dir);
    for (const worker of await workers.startTogether(3))
      expect(recording.contents.meaning).toHaveProperty('digest', await worker.ask('digest'));
    expect(namesIn(workers.dir)).toEqual([`${SEGMENT}.wal`, `${SNAPSHOT}.state`]);
  });

  it('opens in holdfast dev', async () => {
    using dir = unpack(recording, 'directory');
    const dev = startInTest(['dev', '--dir', dir.path, '--resp-port', '0', '--console', '0']);
    const redis = new Redis(Number(await printed(dev, /redis:\/\/127\.0\.0\.1:(\d+)\n/)));
    onTestFinished(() => redis.disconnect());
    expect(await redis.get('counter')).toBe('3');
  });

  it('is recovered without a loss', async () => {
    using dir = unpack(recording, 'directory');
    const { stdout } = await run(['recover', dir.path, '--ignore-archive']);
    expect(stdout).toContain('it is the only voter');
    expect(stdout).not.toContain('damaged');
    await expectValues(dir.path, recording);
  });

  it('is saved by holdfast rdb', async () => {
    using dir = unpack(recording, 'directory');
    const file = join(dir.path, 'saved.rdb');
    expect(await run(['rdb', 'save', file, '--dir', dir.path])).toMatchObject({ exitCode: 0 });
    await using store = await open();
    await store.load(file);
    expect(recording.contents.meaning).toHaveProperty('values', await readValues(store));
  });
});

it.each([
  { title: 'full copies', options: {} },
  { title: 'the copies option', options: { copies: 3, names: ['a', 'b', 'c', 'd'] } },
])('peers with $title open their own files, and need no repair', async ({ options }) => {
  await using cluster = await TestCluster.open({
    ...options,
    durable: true,
    shards: 2,
    snapshotLogBytes: 8_192,
  });
  const keys = ['{a}long', '{b}long'];
  for (const key of keys) await cluster.store('a').set(key, 'x'.repeat(16_384));
  await vi.waitFor(async () => {
    for (const store of cluster.stores)
      for (const { isHosted, snapshotIndex } of (await store.status()).shards)
        expect(isHosted === false || snapshotIndex > 0).toBe(true);
  }, SOON);
  await cluster.store('a').set('late', 'v');
  await Promise.all(cluster.names.map((name) => cluster.stop(name)));
  for (const name of cluster.names) downgrade(cluster.dir(name), 1);

  await Promise.all(cluster.names.map((name) => cluster.start(name)));
  const store = cluster.store('b');
  expect(await Promise.all([...keys, 'late'].map((key) => store.strlen(key)))).toEqual([16_384, 16_384, 1]);
  for (const name of cluster.names)
    expect(Object.keys(filesOf(cluster.dir(name))).filter((path) => /^lost|\.(log|rdb)$/.test(path))).toEqual(
      [],
    );
});

it('a promotion takes over the snapshot that a worker of format 2 has written meanwhile', async () => {
  await using workers = new Workers({ snapshotLogBytes: ONE_SNAPSHOT.logBytes });
  const [active, standby] = [await workers.start(), await workers.start()];
  await writeUntilSnapshot(active);
  const digest = await active.ask('digest');
  standby.signal('SIGSTOP');
  await workers.end(active, 'close');
  downgrade(workers.dir, 2);
  standby.signal('SIGCONT');
  await workers.withLock();
  expect(namesIn(workers.dir).filter((name) => name.endsWith('.rdb'))).toEqual([]);
  await workers.end(standby, 'kill');
  expect(await (await workers.start()).ask('digest')).toBe(digest);
});

it('after a rollback, the snapshot that the log continues wins over a stale one', async () => {
  await using workers = new Workers({ snapshotLogBytes: ONE_SNAPSHOT.logBytes });
  const snapshots = () => namesIn(workers.dir).filter((name) => name.startsWith('snapshot'));
  const writeAndClose = async (key: string) => {
    const worker = await workers.start();
    await worker.ask('call', 'SET', key, 'v');
    await writeUntilSnapshot(worker);
    await workers.end(worker, 'close');
  };
  await writeAndClose('before');
  const stale = join(shardOf(workers.dir), snapshots()[0] ?? '');
  const content = readFileSync(stale);
  await writeAndClose('after');
  downgrade(workers.dir, 2);
  writeFileSync(stale, content, { mode: 0o600 });

  expect(await (await workers.start()).ask('call', 'MGET', 'before', 'after')).toEqual(['v', 'v']);
  expect(snapshots().filter((name) => name.endsWith('.rdb'))).toEqual([]);
});

it.each([0, 1, 2, 3])('a migration that ends after %i of four renames is continued', (count) => {
  using dir = unpack(FORMAT_1, 'log');
  {
    using _ = failing('renameSync', count, 'EIO');
    expect(() => migrateSegments(dir.path)).toThrow(/cannot rename/);
  }
  migrateSegments(dir.path);
  expect(readLog(dir.path)).toEqual(FORMAT_1.contents.log);
});

it('backups stay as they are, and the draft of a killed process is removed', async () => {
  using dir = unpack(FORMAT_1, 'directory');
  const backups = [
    `${SEGMENT}.log.bak`,
    'dump.rdb',
    `${SNAPSHOT}.rdb.bak`,
    'snapshot-1-5.rdb',
    'snapshot-9-99.rdb',
  ];
  const draft = 'snapshot-1000000001-50.rdb.1.tmp';
  for (const name of [...backups, draft]) writeFileSync(join(shardOf(dir.path), name), name, { mode: 0o600 });
  await expectValues(dir.path, FORMAT_1);
  await expectValues(dir.path, FORMAT_1);
  expect(backups.map((name) => readFileSync(join(shardOf(dir.path), name), 'utf8'))).toEqual(backups);
  expect(namesIn(dir.path).filter((name) => name.includes('tmp'))).toEqual([]);
});

it('a backup with the name of a snapshot stays in a store that has no snapshot', async () => {
  using dir = unpack(FORMAT_2, 'evictions');
  writeFileSync(join(shardOf(dir.path), 'snapshot-1-5.rdb'), 'a backup', { mode: 0o600 });
  await using store = await open({ dir: dir.path, on: { optionsDiffer() {} } });
  expect(await store.digest()).toBe(FORMAT_2.contents.evictions);
  expect(namesIn(dir.path)).toContain('snapshot-1-5.rdb');
});

it('a migration that ends before the snapshot is continued', async () => {
  using dir = unpack(FORMAT_1, 'directory');
  migrateSegments(shardOf(dir.path));
  await expectValues(dir.path, FORMAT_1);
});

it('the unused log of an interrupted first start is replaced', async () => {
  using dir = temporaryDirectory();
  Identity.open(dir.path, { name: 'main' }).close(false);
  LogFile.create(shardOf(dir.path), LOG_OPTIONS);
  downgrade(dir.path, 1);
  await (await open({ dir: dir.path })).close();
  expect(namesIn(dir.path)).toEqual([`${SEGMENT}.wal`]);
});

it('a lack of descriptors does not pass for a folder with nothing to migrate', () => {
  using dir = unpack(FORMAT_1, 'log');
  using _ = failing('readdirSync', 0, 'EMFILE');
  expect(() => migrateSegments(dir.path)).toThrow(expect.objectContaining({ code: 'IO' }));
});

it.each([1, 2, 9])('segment %i of another log is refused, and nothing is renamed', async (sequence) => {
  using dir = unpack(FORMAT_2, 'directory');
  const earlier = join(shardOf(dir.path), `${String(sequence).padStart(16, '0')}.log`);
  copyFileSync(join(shardOf(dir.path), `${SEGMENT}.wal`), earlier);
  const before = filesOf(shardOf(dir.path));
  await expect(open({ dir: dir.path })).rejects.toMatchObject({
    code: 'VERSION',
    message: expect.stringContaining(earlier),
  });
  expect(filesOf(shardOf(dir.path))).toEqual(before);
});

describe('holdfast recover', () => {
  it('--list changes nothing, so it only reads segments with the current suffix', async () => {
    using first = unpack(FORMAT_1, 'directory');
    using second = unpack(FORMAT_2, 'directory');
    const before = [filesOf(first.path), filesOf(second.path)];
    expect((await run(['recover', first.path, '--list', '1'])).stderr).toContain(
      'run --list with that release',
    );
    expect((await run(['recover', second.path, '--list', '1'])).stdout).toContain(' 0:52 ');
    expect([filesOf(first.path), filesOf(second.path)]).toEqual(before);
  });

  it('never starts from a backup of other data that has the name of a snapshot', async () => {
    using dir = unpack(load('0.1.0'), 'directory');
    const backup = 'snapshot-20270105-1200.rdb';
    await using other = await open();
    await other.save(join(shardOf(dir.path), backup));
    truncateSync(join(shardOf(dir.path), `${SEGMENT}.wal`), 200);
    await expect(open({ dir: dir.path })).rejects.toMatchObject({ code: 'CORRUPT' });
    expect(await run(['recover', dir.path])).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining(backup),
    });
    expect(namesIn(dir.path)).toContain(backup);
  });

  it('keeps the snapshot of an earlier format if the log is lost', async () => {
    using dir = unpack(FORMAT_1, 'directory');
    rmSync(join(shardOf(dir.path), `${SEGMENT}.log`));
    expect((await run(['recover', dir.path, '--ignore-archive'])).stdout).toContain(
      'after entry 34 are missing',
    );
    await using store = await open({ dir: dir.path, on: { optionsDiffer() {} } });
    expect(await store.get('counter')).toBe('2');
    // Without the log, nothing proves that this file is not a backup.
    expect(namesIn(dir.path)).toContain(`${SNAPSHOT}.rdb`);
  });

  it.each([
    [`${SEGMENT}.wal`, `${SEGMENT}.wal.bak`],
    [`${SNAPSHOT}.state`, `${SNAPSHOT}.rdb`],
  ])('drops no write while a damaged %s has the copy %s', async (name, copy) => {
    const recording = load('0.1.0');
    using dir = unpack(recording, 'directory');
    const [path, copyPath] = [join(shardOf(dir.path), name), join(shardOf(dir.path), copy)];
    renameSync(path, copyPath);
    writeFileSync(path, readFileSync(copyPath).subarray(0, 200), { mode: 0o600 });
    const before = filesOf(shardOf(dir.path));
    expect(await run(['recover', dir.path])).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining(copy),
    });
    expect(filesOf(shardOf(dir.path))).toEqual(before);
    renameSync(copyPath, path);
    await expectValues(dir.path, recording);
  });
});
