/** Snapshots in a running cluster: no room for them, and writes that never pause. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, test, vi } from 'vitest';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { IS_LONG, variants } from '../../support/effort.ts';
import { ProcessCluster } from '../../support/processes.ts';

test('a cluster without directories compacts its logs and writes no file', async () => {
  const peers = await freePeers(['a', 'b', 'c']);
  vi.stubEnv('TMPDIR', '/missing');
  expect(tmpdir()).toBe('/missing');
  const failures: unknown[] = [];
  const on = { snapshotFailed: (failure: unknown) => failures.push(failure) };
  const openPeer = (name: string) => open({ name, peers, snapshotLogBytes: 10_000, on });
  const stores = await Promise.all(['a', 'b', 'c'].map(openPeer));
  try {
    for (let i = 0; i < 40; i++) await stores[0]?.set('k', 'x'.repeat(1_000));
    // The writes can be faster than the next maintenance of the shard.
    const logBytes = async () => (await stores[0]?.status())?.shards[0]?.logBytes;
    await expect.poll(logBytes, { timeout: 10_000 }).toBeLessThan(20_000);
    expect(failures).toEqual([]);
  } finally {
    vi.unstubAllEnvs();
    await Promise.all(stores.map((store) => store.close()));
  }
});

test('the logs of all shards share one budget (S5)', async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path, shards: 8, snapshotLogBytes: 200_000 });
  await Promise.all(Array.from({ length: 400 }, (_, n) => store.set(`key:${n}`, 'x'.repeat(1_000))));
  const logBytes = async () => (await store.status()).shards.reduce((sum, one) => sum + one.logBytes, 0);
  await expect.poll(logBytes, { timeout: 10_000 }).toBeLessThanOrEqual(200_000);
});

test('snapshots free the disk space of old log entries', async () => {
  const directory = temporaryDirectory();
  const snapshotLogBytes = 2 * 1024 * 1024;
  const store = await open({ dir: directory.path, snapshotLogBytes });
  for (let i = 0; i < 40; i++) await store.set('k', Buffer.alloc(1_000_000, i));
  const shard = join(directory.path, 'shard-0');
  const logBytes = () => {
    const logs = readdirSync(shard).filter((name) => name.endsWith('.wal'));
    return logs.reduce((sum, name) => sum + statSync(join(shard, name)).size, 0);
  };
  await expect.poll(logBytes, { timeout: 10_000 }).toBeLessThan(10_000_000);
  await store.close();
  directory.remove();
});

test.each(variants([true], [false]))(
  'a follower that needs a snapshot catches up while writes continue, with directories: %s',
  {
    timeout: 120_000,
  },
  async (durable) => {
    await using cluster = await ProcessCluster.open({ durable, snapshotLogBytes: 1024 * 1024 });
    const leader = await cluster.leader('a');
    const follower = leader === 'c' ? 'b' : 'c';
    const applied = async (name: string): Promise<number> => {
      const { shards } = await cluster.peer(name).ask<{ shards: { applied: number }[] }>('status');
      return shards[0]?.applied ?? 0;
    };
    await cluster.peer(leader).ask('startOverwriting', { keys: 200, bytes: 100_000 });
    cluster.peer(follower).signal('SIGSTOP');
    const before = await applied(leader);
    // Far more than the log keeps for a follower that is away.
    await expect.poll(() => applied(leader), { timeout: 60_000 }).toBeGreaterThan(before + 100);
    cluster.peer(follower).signal('SIGCONT');
    const lag = async () => (await applied(leader)) - (await applied(follower));
    await expect.poll(lag, { timeout: 30_000, interval: 20 }).toBeLessThan(10);
    await cluster.peer(leader).ask('stopOverwriting');
    expect(new Set(await cluster.settled()).size).toBe(1);
    if (!durable) expect(cluster.temporaryFiles).toEqual([]);
  },
);

/** Returns a size from the status of a Linux process, in bytes. */
function statusBytes(pid: number, field: 'VmRSS' | 'VmHWM'): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return 1024 * Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1]);
}

/** Returns the size of the files in memory of a process. A container counts them, but the resident size does not. */
function memoryFileBytes(pid: number): number {
  const bytesOf = (path: string): number => {
    try {
      return readlinkSync(path).startsWith('/memfd:') ? statSync(path).blocks * 512 : 0;
    } catch {
      // The descriptor was closed meanwhile.
      return 0;
    }
  };
  return readdirSync(`/proc/${pid}/fd`).reduce((sum, fd) => sum + bytesOf(`/proc/${pid}/fd/${fd}`), 0);
}

test.runIf(IS_LONG && process.platform === 'linux')(
  'without directories, neither the leader nor a new peer holds the data twice',
  { timeout: 300_000 },
  async () => {
    const [keys, valueBytes] = [2_000, 100_000];
    await using cluster = await ProcessCluster.open({ durable: false, snapshotLogBytes: 1024 * 1024 });
    // Each value is compressed on its own, so all keys can have the same random one.
    const value = randomBytes(valueBytes);
    const set = (key: number) => cluster.peer('a').ask('call', 'SET', `k${key}`, value);
    for (let key = 0; key < keys; key += 20)
      await Promise.all(Array.from({ length: 20 }, (_, i) => set(key + i)));
    await cluster.settled();
    const name = (await cluster.leader('a')) === 'c' ? 'b' : 'c';
    // A busy machine can change the leader, so both remaining peers are measured.
    const senders = cluster.names.filter((other) => other !== name).map((other) => cluster.peer(other).pid);
    const atRest = senders.map((pid) => statusBytes(pid, 'VmRSS'));
    // Resets the peak of the resident size.
    for (const pid of senders) writeFileSync(`/proc/${pid}/clear_refs`, '5');
    await cluster.peer(name).kill();

    const starting = cluster.start(name);
    const pids = [...senders, cluster.peer(name).pid];
    let fileBytes = pids.map(() => 0);
    const sampling = setInterval(() => {
      fileBytes = pids.map((pid, at) => Math.max(fileBytes[at] ?? 0, memoryFileBytes(pid)));
    }, 10);
    await starting.finally(() => clearInterval(sampling));

    // The new peer has no size at rest yet, so that of another peer counts.
    const growth = pids.map(
      (pid, at) => statusBytes(pid, 'VmHWM') + (fileBytes[at] ?? 0) - (atRest[at] ?? Math.min(...atRest)),
    );
    expect(Math.max(...growth), `growth of each process: ${growth}`).toBeLessThan((keys * valueBytes) / 2);
    expect(cluster.temporaryFiles).toEqual([]);
    expect(new Set(await cluster.settled()).size).toBe(1);
  },
);
