/** What `open()` does when another process holds the directory lock (rules W1 to W7). */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import { open } from 'holdfast';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { storedToken } from '../../../dist/console/token.js';
import { DirectoryLock } from '../../../dist/disk/directory-lock.js';
import { readBootstrap } from '../../../dist/disk/identity.js';
import { has, underFilter } from '../../support/capabilities.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { SmallDisk } from '../../support/small-disk.ts';
import { SOON, threeMembers, Workers } from './workers.ts';

vi.setConfig({ testTimeout: 60_000 });

const run = promisify(execFile);
const DIST = new URL('../../../dist/', import.meta.url);

describe('the only process', () => {
  test('waits for no lease after a clean close (E15)', async () => {
    using dir = temporaryDirectory();
    const timers = { leaseMs: 60_000, electionTimeoutMs: 120_000 };
    for (const run of [1, 2, 3]) {
      await using store = await open({ dir: dir.path, shards: 2, timers, openTimeoutMs: 30_000 });
      expect(await store.incr('runs')).toBe(run);
    }
  });

  test('is never stale while it is alone, and has ordinary leases while another process follows (E14)', async () => {
    await using workers = new Workers();
    await using store = await open({ dir: workers.dir });
    await store.set('k', 'v');
    expect([store.local.staleness(), store.leased.get('k')]).toEqual([0, 'v']);
    const second = await workers.start();
    expect(store.local.staleness()).toBeGreaterThan(0);
    await workers.end(second, 'kill');
    await vi.waitFor(() => expect(store.local.staleness()).toBe(0), SOON);
  });
});

describe('a second process', () => {
  test('reads from its own memory, through a private socket with a path of any length', async () => {
    await using workers = new Workers({}, 'long'.repeat(40));
    const first = await workers.start();
    expect(readdirSync(workers.dir)).not.toContain('processes');
    await using store = await open({ dir: workers.dir });
    await first.ask('call', 'SET', 'k', 'v');
    await vi.waitFor(async () => {
      expect(await store.get('k')).toBe('v');
      const reads = (await store.metrics()).cluster?.shards[0]?.reads;
      expect(has('Linux') ? reads?.commitPage : reads?.readLease).toBeGreaterThan(0);
    }, SOON);
    expect(store.local.get('k')).toBe('v');
    expect(statSync(join(workers.dir, 'processes')).mode & 0o777).toBe(0o700);
    expect(await store.safeToStop()).toBe(true);
    expect(await first.ask('safeToStop')).toBe(true);
    await expect(open({ dir: workers.dir })).rejects.toThrow(/is in use by this process; .* openShared/);
    const inThread = `import('holdfast').then(({ open }) => open({ dir: ${JSON.stringify(workers.dir)} }))`;
    const [{ message }] = await once(new Worker(inThread, { eval: true }), 'error');
    expect(message).toMatch(/is in use by another thread (?!.*openShared).*"Sandboxed processors"/);
    await expect(store.members.recover()).rejects.toThrow(/is locked by another process/);
    await workers.end(first, 'kill');
    await store.set('k', 'w');
    expect(await (await workers.start()).ask('call', 'GET', 'k')).toBe('w');
  });

  test('is refused only for options that conflict with the directory', async () => {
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

  test('reports an unresponsive active process, and opens the directory itself when that process dies', async () => {
    await using workers = new Workers();
    const first = await workers.start();
    await first.ask('call', 'SET', 'k', 'v');
    first.signal('SIGSTOP');
    const waiting = ({ reason }: { reason: string }) => {
      if (/in use by process .* does not reply/.test(reason)) void first.kill();
    };
    await using store = await open({ dir: workers.dir, on: { waiting } });
    expect(await store.get('k')).toBe('v');
  });

  test('waits for a tool that holds the lock, and for the active process if copies is set', async () => {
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
      message: expect.stringContaining('with the copies option, only one process'),
    });
    const opening = open(options);
    await workers.end(first, 'close');
    await (await opening).close();
  });

  test('is faulted instead of promoted if the identity is missing', async () => {
    await using workers = new Workers();
    const [first, second] = [await workers.start(), await workers.start()];
    first.signal('SIGSTOP');
    rmSync(join(workers.dir, 'identity'));
    await workers.end(first, 'kill');
    await vi.waitFor(async () => expect(await second.ask('fault')).toMatchObject({ code: 'FOREIGN' }), SOON);
    expect(readdirSync(workers.dir)).not.toContain('identity');
  });
});

describe('a process that is opening', () => {
  test('names the active process if its socket is unreachable, even if other members are reachable', async () => {
    await using cluster = await threeMembers();
    const { a, b, c } = cluster;
    const [first] = await Promise.all([a.start(), b.start(), c.start()]);
    mkdirSync(join(a.dir, 'processes', 'socket'), { recursive: true });
    await expect(
      open({ ...cluster.options, name: 'a', dir: a.dir, openTimeoutMs: 3_000 }),
    ).rejects.toMatchObject({
      code: 'IO',
      message: expect.stringMatching(
        `in use by process ${first.pid} .* cannot listen on its socket .*directory`,
      ),
    });
  });

  test('refuses a socket folder that others control, and both sides repair its mode', async () => {
    await using workers = new Workers();
    const { dir } = workers;
    await workers.start();
    const folder = join(dir, 'processes');
    mkdirSync(`${dir}-other`);
    symlinkSync(`${dir}-other`, folder);
    await expect(open({ dir })).rejects.toThrow('processes is a symbolic link');
    rmSync(folder);
    mkdirSync(folder);
    if (process.geteuid?.() === 0) {
      chownSync(folder, 1, 1);
      await expect(open({ dir })).rejects.toThrow('belongs to user 1');
      chownSync(folder, 0, 0);
    }
    const modeOf = () => statSync(folder).mode & 0o777;
    chmodSync(folder, 0o770);
    let modeAtJoin = 0;
    await using _ = await open({ dir, on: { directory: () => (modeAtJoin = modeOf()) } });
    expect(modeAtJoin).toBe(0o700);
    chmodSync(folder, 0o770);
    await vi.waitFor(() => expect(modeOf()).toBe(0o700), SOON);
  });

  test.runIf(has('mounts', 'seccomp'))('names the mount if that refuses chmod', async () => {
    await using disk = await SmallDisk.create();
    const { dir } = disk;
    const [first, second] = [0, 1].map(() => disk.startPeer(underFilter('~chmod ~fchmodat:EPERM')));
    onTestFinished(async () => void (await Promise.all([first?.kill(), second?.kill()])));
    await first?.ask('open', { dir });
    // Such a share gives every folder the mode from its mount options.
    mkdirSync(join(disk.root, dir, 'processes'), { recursive: true });
    chmodSync(join(disk.root, dir, 'processes'), 0o755);
    await expect(second?.ask('open', { dir })).rejects.toThrow(`mounted at ${dirname(dir)} refuses chmod`);
  });

  test('keeps the files that another process has repaired since it found them damaged', async () => {
    await using cluster = await threeMembers();
    const { a, b, c } = cluster;
    const [first] = await Promise.all([a.start(), b.start(), c.start()]);
    await a.end(first, 'kill');
    const identity = join(a.dir, 'identity');
    writeFileSync(identity, 'damaged');
    const repairing = a.spawn();
    await repairing.ask('hasLock');
    const repairs = () => readdirSync(a.dir).filter((name) => name.startsWith('lost-'));
    // The damaged identity stays for a moment after the folder for the old files has appeared.
    const isRepaired = () => {
      try {
        return readBootstrap(a.dir) !== undefined;
      } catch {
        return false;
      }
    };
    // Each attempt checks the signal twice. Before the second attempt, this thread stands still while the other process repairs.
    let checks = 0;
    const throwIfAborted = () => {
      if (++checks !== 3) return;
      a.start({}, repairing).catch(() => {});
      const endMs = performance.now() + 30_000;
      while (!isRepaired() && performance.now() < endMs)
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
      repairing.signal('SIGSTOP');
    };
    const signal = Object.assign(new AbortController().signal, { throwIfAborted });
    const on = { directory: vi.fn(() => void repairing.kill()) };
    await using _ = await open({ ...cluster.options, name: 'a', dir: a.dir, signal, on });
    expect(on.directory).toHaveBeenCalled();
    expect(repairs()).toHaveLength(1);
  });

  test('starts over if the directory switches to another cluster before the data arrives', async () => {
    await using workers = new Workers();
    const { dir } = workers;
    const other = await open({ dir: `${dir}-other` });
    await other.set('k', 'other');
    await other.close();
    const first = await workers.start();
    first.signal('SIGSTOP');
    const replace = () => {
      for (const name of ['identity', 'shard-0'])
        cpSync(join(`${dir}-other`, name), join(dir, name), { recursive: true });
      void first.kill();
    };
    await using store = await open({ dir, on: { directory: replace } });
    expect(await store.get('k')).toBe('other');
  });

  test('can create its console token while another process holds the lock', async () => {
    await using workers = new Workers();
    await workers.start();
    expect(await storedToken(workers.dir)).toBe(await storedToken(workers.dir));
  });
});

test('a node:cluster worker warns once about a store that only it can see', async () => {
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
