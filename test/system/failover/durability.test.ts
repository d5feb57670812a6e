/** Acknowledged means durable: what a store may forget, and what it refuses to forget. */
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { open } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import { Identity } from '../../../dist/disk/identity.js';
import { readWatermark } from '../../../dist/disk/log-file.js';
import { archived } from '../../cluster/archive/support.ts';
import { TestCluster, temporaryDirectory } from '../../support/cluster.ts';
import { variants } from '../../support/effort.ts';
import { PeerProcess, ProcessCluster } from '../../support/processes.ts';

/** Runs a test with an empty directory. */
async function inDirectory(run: (dir: string) => Promise<void>): Promise<void> {
  using directory = temporaryDirectory();
  const { path } = directory;
  await run(path);
}

const shardOf = (dir: string): string => join(dir, 'shard-0');

function lastLogFile(dir: string): string {
  const names = readdirSync(shardOf(dir)).filter((name) => name.endsWith('.wal'));
  return join(shardOf(dir), names.sort().at(-1) ?? '');
}

/** Damages that hit only the last write of a log. */
const damages: Readonly<Record<string, (path: string) => void>> = {
  'a missing end': (path) => truncateSync(path, statSync(path).size - 8),
  'a flipped bit near its end': (path) => {
    const bytes = readFileSync(path);
    bytes[bytes.length - 20] = (bytes.at(-20) ?? 0) ^ 1;
    writeFileSync(path, bytes);
  },
};

/** Changes the start of the system in which the log was last written, as if the machine had lost power since. */
function restartSystem(dir: string, { position, unsyncedBoot } = readWatermark(shardOf(dir))): void {
  expect(unsyncedBoot).toMatch(/^[0-9a-f]{32}$/);
  // `native/src/disk/watermark.rs` describes the format.
  const path = join(shardOf(dir), 'watermark');
  const file = readFileSync(path);
  file.writeUInt32LE(position.crc, 4);
  file.writeBigUInt64LE(BigInt(position.sequence), 8);
  file.writeBigUInt64LE(BigInt(position.bytes), 16);
  file.fill(0xbb, 24, 40).writeUInt32LE(crc32(file.subarray(0, 40)), 40);
  writeFileSync(path, file);
}

describe('a store without peers', () => {
  test('is refused without its log', () =>
    inDirectory(async (dir) => {
      await using store = await open({ dir });
      await store.set('k', 'v');
      await store.close();
      rmSync(shardOf(dir), { recursive: true });
      for (let attempt = 0; attempt < 2; attempt++) {
        await expect(open({ dir })).rejects.toMatchObject({
          code: 'CORRUPT',
          message: expect.stringContaining(shardOf(dir)),
        });
      }
    }));

  test.each(Object.keys(damages))('is refused with %s after a clean shutdown', (damage) =>
    inDirectory(async (dir) => {
      await using store = await open({ dir });
      await store.set('k', 'v');
      await store.close();
      damages[damage]?.(lastLogFile(dir));
      for (let attempt = 0; attempt < 2; attempt++) {
        await expect(open({ dir })).rejects.toMatchObject({
          code: 'CORRUPT',
          message: expect.stringMatching(/\.wal, offset \d+: .* RDB file/),
        });
      }
    }),
  );

  test.each(Object.keys(damages))('is refused with %s after its process was killed', (damage) =>
    inDirectory(async (dir) => {
      const store = join(dir, 'store');
      const child = new PeerProcess(dir);
      await child.ask('open', { dir: store });
      await child.ask('call', 'SET', 'k', 'v');
      await child.kill();
      const file = lastLogFile(store);
      const whole = readFileSync(file);
      damages[damage]?.(file);
      await expect(open({ dir: store })).rejects.toMatchObject({ code: 'CORRUPT' });
      writeFileSync(file, whole);
      await using again = await open({ dir: store });
      expect(await again.get('k')).toBe('v');
    }),
  );

  test("opens after a power failure with fsync: 'everysec'", () =>
    inDirectory(async (dir) => {
      const store = join(dir, 'store');
      const child = new PeerProcess(dir);
      await child.ask('open', { dir: store, fsync: 'everysec' });
      await child.ask('call', 'SET', 'k', 'v');
      const log = lastLogFile(store);
      const written = statSync(log).size;
      const synced = () => readWatermark(shardOf(store));
      await expect.poll(() => synced().position.bytes, { timeout: 10_000 }).toBeGreaterThanOrEqual(written);
      const watermark = synced();
      await child.ask('call', 'SET', 'last', 'perhaps lost');
      await child.kill();
      truncateSync(log, watermark.position.bytes + 8);
      restartSystem(store, watermark);
      await using again = await open({ dir: store, fsync: 'everysec' });
      expect(await again.mget(['k', 'last'])).toEqual(['v', null]);
    }));

  test('does not depend on the working directory', () =>
    inDirectory(async (dir) => {
      const before = process.cwd();
      process.chdir(dir);
      try {
        mkdirSync('backups');
        const backup = { archive: 'backups', intervalMs: 100 };
        await using store = await open({
          dir: 'data',
          backup,
          snapshotLogBytes: 20_000,
          on: { emptyArchive: () => {} },
        });
        mkdirSync('elsewhere');
        const saved = store.save('saved.rdb');
        process.chdir('elsewhere');
        for (let i = 0; i < 60; i++) await store.set(`k${i % 5}`, 'x'.repeat(1_000));
        await Promise.all([archived(store), saved]);
        await store.close();
        expect(readdirSync(dir).sort()).toEqual(['backups', 'data', 'elsewhere', 'saved.rdb']);
        expect(readdirSync('.')).toEqual([]);
        expect(readdirSync(shardOf(join(dir, 'data'))).join()).toContain('.state');
      } finally {
        process.chdir(before);
      }
    }));
});

describe('a peer', { timeout: 60_000 }, () => {
  test('that lost its log does not vote for a leader that is missing its writes', async () => {
    await using cluster = await TestCluster.open({ durable: true });
    await cluster.stop('c');
    await cluster.store('a').set('k', 'v');
    await cluster.stop('b');
    await cluster.stop('a');
    rmSync(shardOf(cluster.dir('b')), { recursive: true });
    const opening = ['b', 'c'].map((name) => open({ ...cluster.options(name), openTimeoutMs: 3_000 }));
    const opened = await Promise.allSettled(opening);
    expect(opened).toMatchObject([{ reason: { code: 'NO_QUORUM' } }, { reason: { code: 'NO_QUORUM' } }]);
    await Promise.all(cluster.names.map((name) => cluster.start(name)));
    expect(cluster.store('b').local.get('k')).toBe('v');
  });

  test('replaces an older copy of its directory (I4, TC10)', async () => {
    await using cluster = await TestCluster.open({ durable: true });
    const leader = await cluster.leader();
    const [victim = '', other = ''] = cluster.names.filter((name) => name !== leader.name);
    const copy = `${cluster.dir(victim)}-copy`;
    await cluster.stop(victim);
    cpSync(cluster.dir(victim), copy, { recursive: true });
    await cluster.start(victim);
    await cluster.stop(other);
    await leader.set('k', 'acknowledged by the victim');
    await cluster.start(other);
    await cluster.stop(victim);
    rmSync(cluster.dir(victim), { recursive: true });
    renameSync(copy, cluster.dir(victim));
    const repair = vi.fn();
    const store = await cluster.start(victim, { on: { repair } });
    const message = expect.stringMatching(/has lost a write that it had stored \(shard 0, log entry \d+\)/);
    expect(repair.mock.calls).toEqual([[{ path: expect.any(String), code: 'LOST_STATE', message }]]);
    expect(store.local.get('k')).toBe('acknowledged by the victim');
    // The copy is never used again, also not after a change of the leader.
    const [{ path }] = repair.mock.calls[0] ?? expect.fail('no event');
    expect(() => Identity.open(path, { name: victim })).toThrow(expect.objectContaining({ message }));
  });
});

describe("a cluster with fsync: 'everysec' continues without an operator", { timeout: 90_000 }, () => {
  /** Returns the watermark of a log as soon as its present content is synced. */
  async function synced(dir: string) {
    const { size } = statSync(lastLogFile(dir));
    while (readWatermark(shardOf(dir)).position.bytes < size) await sleep(20);
    return { dir, watermark: readWatermark(shardOf(dir)) };
  }

  test.concurrent.each(
    variants(
      [
        { failed: ['b', 'c'], last: 'unsynced' },
        { failed: ['a', 'b', 'c'], last: null },
      ],
      [{ failed: ['c'], last: 'unsynced' }],
    ),
  )('after a power failure of $failed (P2, P3)', async ({ failed, last }) => {
    await using cluster = await ProcessCluster.open({ fsync: 'everysec' });
    await cluster.peer('a').ask('call', 'SET', 'first', 'synced');
    await cluster.settled();
    const disks = await Promise.all(failed.map((name) => synced(cluster.dir(name))));
    await cluster.peer('a').ask('call', 'SET', 'last', 'unsynced');
    await cluster.settled();
    await Promise.all(failed.map((name) => cluster.peer(name).kill()));
    for (const { dir, watermark } of disks) {
      truncateSync(lastLogFile(dir), watermark.position.bytes + 8);
      restartSystem(dir, watermark);
    }
    // Machines need longer to start than a leader without a majority needs to resign.
    await sleep(1_500);
    await Promise.all(failed.map((name) => cluster.start(name)));
    expect(await cluster.peer('c').ask('call', 'INCR', 'next')).toBe(1);
    expect(await cluster.peer('c').ask('call', 'MGET', 'first', 'last')).toEqual(['synced', last]);
    expect(new Set(await cluster.settled()).size).toBe(1);
  });
});
