/** What `open()` does if another process has the lock of its directory (section 2.24). */
import { execFile } from 'node:child_process';
import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { open } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import { DirectoryLock } from '../../dist/log/directory-lock.js';
import { temporaryDirectory } from '../support/cluster.js';
import { SOON, Workers } from './workers.js';

vi.setConfig({ testTimeout: 60_000 });

const run = promisify(execFile);
const DIST = new URL('../../dist/', import.meta.url);

describe('a second process', () => {
  test('reads from its own memory under a read lease, through a private socket with a path of any length', async () => {
    await using workers = new Workers({}, 'long'.repeat(40));
    const first = await workers.start();
    expect(readdirSync(workers.dir)).not.toContain('processes');
    await using store = await open({ dir: workers.dir });
    await first.ask('call', 'SET', 'k', 'v');
    await vi.waitFor(async () => {
      expect(await store.get('k')).toBe('v');
      expect((await store.metrics()).cluster?.shards[0]?.reads.readLease).toBeGreaterThan(0);
    }, SOON);
    expect(store.local.get('k')).toBe('v');
    expect(statSync(join(workers.dir, 'processes')).mode & 0o777).toBe(0o700);
    expect(await store.safeToStop()).toBe(true);
    expect(await first.ask('safeToStop')).toBe(true);
    await expect(open({ dir: workers.dir })).rejects.toThrow(/is in use by this process/);
    await expect(store.members.recover()).rejects.toThrow(/another process has the lock/);
    await workers.end(first, 'kill');
    await store.set('k', 'w');
    expect(await (await workers.start()).ask('call', 'GET', 'k')).toBe('w');
  });

  test('is refused only for options that contradict the directory', async () => {
    await using workers = new Workers();
    const first = await workers.start();
    const { dir } = workers;
    await expect(open({ dir, shards: 2 })).rejects.toThrow('shards: 1, which cannot be changed to 2');
    await expect(open({ dir, timers: { leaseMs: 200 } })).rejects.toThrow(
      '150, which cannot be changed to 200',
    );
    const third = await workers.start();
    await using store = await open({
      dir,
      name: 'renamed',
      secret: 'a secret of the test',
      fsync: 'everysec',
    });
    third.signal('SIGSTOP');
    await workers.end(first, 'close');
    await store.set('k', 'v');
    third.signal('SIGCONT');
    expect(await third.ask('call', 'GET', 'k')).toBe('v');
    await vi.waitFor(async () => expect((await store.status()).peers[0]?.name).toBe('renamed'), SOON);
  });

  test('says that the first one does not reply, and opens the directory itself when that one dies', async () => {
    await using workers = new Workers();
    const first = await workers.start();
    await first.ask('call', 'SET', 'k', 'v');
    first.signal('SIGSTOP');
    const waiting = ({ reason }: { reason: string }) => {
      if (/has the lock .* does not reply/.test(reason)) void first.kill();
    };
    await using store = await open({ dir: workers.dir, on: { waiting } });
    expect(await store.get('k')).toBe('v');
  });

  test('waits for a tool that has the lock, and for the other process with the option copies', async () => {
    await using workers = new Workers({ shards: 2, copies: 1 });
    const lock = DirectoryLock.acquire(workers.dir);
    const refused = workers.start({ openTimeoutMs: 200 });
    await expect(refused).rejects.toThrow(`in use by process ${process.pid} `);
    const starting = workers.start();
    lock.release();
    const first = await starting;
    const options = { dir: workers.dir, shards: 2, copies: 1 };
    await expect(open({ ...options, openTimeoutMs: 100 })).rejects.toMatchObject({
      code: 'IO',
      message: expect.stringContaining('with the option copies, only one process'),
    });
    const opening = open(options);
    await workers.end(first, 'close');
    await (await opening).close();
  });

  test.each(['lock', 'identity'])(
    'is faulted instead of taking over if the file %s is missing',
    async (name) => {
      await using workers = new Workers();
      const [first, second] = [await workers.start(), await workers.start()];
      rmSync(join(workers.dir, name));
      await workers.end(first, 'kill');
      const code = name === 'lock' ? 'IO' : 'FOREIGN';
      await vi.waitFor(async () => expect(await second.ask('fault')).toMatchObject({ code }), SOON);
      expect(readdirSync(workers.dir)).not.toContain(name);
    },
  );
});

test('a worker of node:cluster warns once of a store that only it can see', async () => {
  using directory = temporaryDirectory();
  const script = join(directory.path, 'app.mjs');
  writeFileSync(
    script,
    `import cluster from 'node:cluster';
    import { open } from '${new URL('index.js', DIST)}';
    const options = cluster.isPrimary ? {} : JSON.parse(process.argv[2]);
    for (const _ of [1, 2]) await (await open(options)).close();
    if (cluster.isPrimary) cluster.fork();
    else cluster.worker.disconnect();`,
  );
  const warningsWith = async (options: object) => {
    const { stderr } = await run(process.execPath, [script, JSON.stringify(options)]);
    return stderr.match(/HOLDFAST_PRIVATE_STORE.*dir/g) ?? [];
  };
  expect(await warningsWith({})).toHaveLength(1);
  expect(await warningsWith({ dir: join(directory.path, 'data') })).toHaveLength(0);
});
