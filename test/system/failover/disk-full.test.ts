import { statfsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { open, type StoreStatus } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import { limits } from '../../../dist/base/limits.js';
import { firstShard } from '../../cluster/sharing/workers.ts';
import { HARMS, segmentsIn } from '../../disk/harms.ts';
import { repliesOf } from '../../resp-server/raw-client.ts';
import { has } from '../../support/capabilities.ts';
import { freePeers, temporaryDirectory } from '../../support/cluster.ts';
import { repetitions, variants } from '../../support/effort.ts';
import { PeerProcess } from '../../support/processes.ts';
import { SmallDisk } from '../../support/small-disk.ts';

const PATIENT = { timeout: 20_000 };
const value = 'x'.repeat(100_000);
/** The unit in which a file system assigns space. */
const BLOCK_BYTES = 4_096;

describe.skipIf(!has('mounts'))('a full disk (needs unshare)', { timeout: 60_000 }, () => {
  test('refuses new writes, keeps the sent ones, and serves reads in a store without peers', async () => {
    await using disk = await SmallDisk.create();
    const { peer, dir } = disk;
    await peer.ask('open', { dir, timeoutMs: 4_000 });
    await peer.ask('call', 'SET', 'k', 'v');
    disk.fill();
    await expect(peer.ask('call', 'SET', 'late', value)).rejects.toMatchObject({
      code: 'TIMEOUT',
      message: expect.stringContaining(`The log in ${dir} cannot be written, because the disk is full`),
    });
    expect(await peer.ask('leased', 'GET', 'k')).toBe('v');
    expect(await peer.ask('diskEvents')).toEqual([{ isFull: true, shortage: 'space' }]);
    await expect(peer.ask('call', 'SET', 'k', 'refused')).rejects.toMatchObject({ code: 'DISK_FULL' });
    disk.free();
    await vi.waitFor(() => peer.ask('call', 'SET', 'last', value), PATIENT);
    expect(await peer.ask('call', 'MGET', 'k', 'late', 'last')).toEqual(['v', value, value]);
    expect(await peer.ask('diskEvents')).toEqual([{ isFull: true, shortage: 'space' }, { isFull: false }]);
  });

  test('fails the writes of a patient connection too', async () => {
    await using disk = await SmallDisk.create();
    await disk.peer.ask('open', { dir: disk.dir, timeoutMs: 500 });
    await disk.peer.ask('callPatiently', 'SET', 'k', 'v');
    disk.fill();
    const write = () => disk.peer.ask('callPatiently', 'SET', 'late', value);
    await expect(write()).rejects.toThrow(/^TIMEOUT .* the disk is full/);
    await expect(write()).rejects.toThrow(/^MISCONF /);
  });

  test('gets back the space of a deleted segment, which the repair needs', async () => {
    await using disk = await SmallDisk.create();
    const { peer, dir } = disk;
    await peer.ask('open', { dir });
    for (let n = 0; n < 10; n++) await peer.ask('call', 'SET', 'k', value + n);
    disk.fill();
    segmentsIn(join(disk.root, dir)).forEach(HARMS.deleted);
    await peer.ask('close');
    await disk.restart();
    await disk.peer.ask('open', { dir });
    expect(await disk.peer.ask('call', 'GET', 'k')).toBe(`${value}9`);
  });

  test('lets Redis clients and standbys read between their refused writes', async () => {
    await using disk = await SmallDisk.create();
    const standby = disk.startPeer();
    await using _ = { [Symbol.asyncDispose]: () => standby.kill() };
    for (const peer of [disk.peer, standby])
      await peer.ask('open', { dir: disk.dir, resp: { port: 0 }, timeoutMs: 2_000 });
    const port = await disk.peer.ask<number>('respPort');
    await using light = await open({ connect: `127.0.0.1:${port}` });
    await light.set('k', 'v');
    disk.fill();
    await expect(standby.ask('call', 'SET', 'late', value)).rejects.toMatchObject({ code: 'TIMEOUT' });
    await expect(standby.ask('call', 'DEL', 'k')).rejects.toMatchObject({ code: 'DISK_FULL' });

    const refused = expect.stringMatching(/^-MISCONF .* the disk is full/);
    const replies = await repliesOf(port, 'DEL k; EXISTS k; MULTI; DEL k; EXEC; EVAL return 0; EXISTS k');
    expect(replies).toEqual([refused, ':1', '+OK', '+QUEUED', refused, refused, ':1', '+OK', '']);
    expect(await Promise.allSettled([light.del('k'), light.get('k')])).toMatchObject([
      { reason: { code: 'DISK_FULL', mayTakeEffect: false } },
      { value: 'v' },
    ]);

    disk.free();
    await vi.waitFor(() => Promise.all([light.incr('n'), standby.ask('call', 'INCR', 'n')]), PATIENT);
    expect(await light.get('k')).toBe('v');
  });

  test.each(variants(['always'], ['everysec']))(
    'prevents neither a shutdown nor a start (fsync: %s)',
    async (fsync) => {
      await using disk = await SmallDisk.create();
      await disk.peer.ask('open', { dir: disk.dir, fsync, timeoutMs: 1_000 });
      await disk.peer.ask('call', 'SET', 'k', 'v');
      disk.fill();
      for (const end of ['close', 'crash']) {
        await expect(disk.peer.ask('call', 'SET', 'late', value)).rejects.toMatchObject({ code: 'TIMEOUT' });
        expect(await disk.peer.ask('diskEvents')).toEqual([{ isFull: true, shortage: 'space' }]);
        if (end === 'close') await disk.peer.ask('close');
        await disk.restart();
        await disk.peer.ask('open', { dir: disk.dir, fsync, timeoutMs: 1_000 });
        expect(await disk.peer.ask('call', 'GET', 'k')).toBe('v');
      }
      await disk.peer.ask('begin', 'last', 'set', 'last', value);
      await expect
        .poll(() => disk.peer.ask('diskEvents'), { timeout: 10_000 })
        .toEqual([{ isFull: true, shortage: 'space' }]);
      disk.free();
      await disk.peer.ask('outcome', 'last');
    },
  );

  test('leaves room for the startup records, even if the log needs another block', async () => {
    await using disk = await SmallDisk.create();
    const { peer, dir, root } = disk;
    await peer.ask('open', { dir });
    const log = () => statSync(join(root, dir, 'shard-0/0000000000000001.wal')).size;
    while (log() < BLOCK_BYTES - 128) await peer.ask('call', 'SET', 'k', 'v');
    disk.fill();
    await peer.ask('close');
    await peer.ask('open', { dir });
    expect(log()).toBeGreaterThan(BLOCK_BYTES);
    expect(await peer.ask('call', 'GET', 'k')).toBe('v');
  });

  test.each(variants([{ shards: 1, isLastBlockUsed: true }], [{ shards: 4, isLastBlockUsed: false }]))(
    'that the store has filled can be emptied as the error advises: %j',
    async ({ shards, isLastBlockUsed }) => {
      await using disk = await SmallDisk.create();
      await disk.peer.ask('open', { dir: disk.dir, shards, timeoutMs: 1_500 });
      await expect(async () => {
        for (let key = 0; ; key++) await disk.peer.ask('call', 'SET', key, value);
      }).rejects.toThrow('restart the store, run FLUSHALL');
      await disk.restart();
      await disk.peer.ask('open', { dir: disk.dir, shards });
      if (isLastBlockUsed) disk.fill();
      await disk.peer.ask('call', 'FLUSHALL');
      const freeBytes = () => statfsSync(join(disk.root, disk.dir)).bavail * BLOCK_BYTES;
      await expect.poll(freeBytes, { timeout: 20_000 }).toBeGreaterThan(3_000_000);
      await disk.peer.ask('setLong', 'k', 1_000_000);
      await disk.restart();
      await disk.peer.ask('open', { dir: disk.dir, shards });
      expect(await disk.peer.ask('call', 'KEYS', '*')).toEqual(['k']);
    },
  );

  test('on every peer does not prevent the election after a restart of the leader', async () => {
    await using a = await SmallDisk.create();
    await using b = await SmallDisk.create();
    await using c = await SmallDisk.create();
    const disks = Object.entries({ a, b, c });
    const peers = await freePeers(['a', 'b', 'c']);
    const start = (name: string, { peer, dir }: SmallDisk) =>
      peer.ask('open', { name, peers, dir, timeoutMs: 2_000, closeTimeoutMs: 500 });
    await Promise.all(disks.map(([name, disk]) => start(name, disk)));
    await a.peer.ask('call', 'SET', 'k', 'v');
    for (const [, disk] of disks) disk.fill();
    for (const end of repetitions(['close'], ['close', 'crash', 'close'])) {
      const write = () => a.peer.ask('setLong', 'filler', 500).catch(({ code }) => code);
      await expect.poll(write, { ...PATIENT, interval: 1 }).toBe('DISK_FULL');
      const leader = await vi.waitUntil(async () => (await firstShard(a.peer)).leader, PATIENT);
      const [name, disk] = disks.find(([name]) => name === leader) ?? expect.fail('no leader');
      if (end === 'close') await disk.peer.ask('close');
      await disk.restart();
      await start(name, disk);
      for (const [, { peer }] of disks)
        await expect.poll(() => peer.ask('call', 'GET', 'k'), PATIENT).toBe('v');
    }
  });

  test('prevents the first start, with an error', async () => {
    await using disk = await SmallDisk.create();
    disk.fill();
    await expect(disk.peer.ask('open', { dir: disk.dir })).rejects.toMatchObject({
      code: 'IO',
      message: expect.stringMatching(/no space left/),
    });
    disk.free();
    await disk.peer.ask('open', { dir: disk.dir });
  });

  test('on the leader does not stop the other peers', async () => {
    await using disk = await SmallDisk.create();
    const directory = temporaryDirectory();
    const others = ['b', 'c'].map((name) => ({ name, peer: new PeerProcess(directory.path) }));
    try {
      const peers = await freePeers(['a', 'b', 'c']);
      await Promise.all([
        disk.peer.ask('open', { name: 'a', peers, dir: disk.dir, snapshotLogBytes: 2 ** 30 }),
        ...others.map(({ name, peer }) => peer.ask('open', { name, peers, dir: join(directory.path, name) })),
      ]);
      const leader = async () => (await disk.peer.ask<StoreStatus>('status')).shards[0]?.leader;
      const transferred = async () => {
        for (const { peer } of others) await peer.ask('transfer', 0, 'a');
        return leader();
      };
      await expect.poll(transferred, { timeout: 10_000 }).toBe('a');
      disk.fill();
      const large = Buffer.alloc(2 ** 20);
      for (let i = 0; i * large.length < 1.2 * limits.logQueueBytesMax; i++) {
        await others[0]?.peer.ask('call', 'SET', 'k', large);
      }
      expect(await disk.peer.ask('diskEvents')).toEqual([{ isFull: true, shortage: 'space' }]);
      expect(await disk.peer.ask('local', 'STRLEN', 'k')).toBe(large.length);
    } finally {
      await Promise.all(others.map(({ peer }) => peer.kill()));
      directory.remove();
    }
  });
});
