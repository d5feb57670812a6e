/** Optional files leave the log its free space (rule S14). */
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statfsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { open, type StoreStatus } from 'holdfast';
import { describe, expect, test, vi } from 'vitest';
import { runThrough } from '../cli/run-cli.ts';
import { SOON } from '../cluster/sharing/workers.ts';
import { has } from '../support/capabilities.ts';
import { freePeers } from '../support/cluster.ts';
import { IS_LONG } from '../support/effort.ts';
import { SmallDisk } from '../support/small-disk.ts';

vi.setConfig({ testTimeout: 60_000 });

/** An eighth of the disk. */
const HEADROOM_BYTES = 512 * 1024;
const REFUSAL = /DISK_FULL.*kept for the store's log/;

/** The path under which this process sees a file of the disk. */
const outside = (disk: SmallDisk, path: string) => join(disk.root, path);

/** Takes all free space but `bytes`. */
function leave(disk: SmallDisk, bytes: number): void {
  const volume = outside(disk, dirname(disk.dir));
  const { bavail, bsize } = statfsSync(volume);
  writeFileSync(join(volume, 'ballast'), Buffer.alloc(bavail * bsize - bytes));
}

/** Stores 700 kB that do not compress. */
async function fill({ peer }: SmallDisk): Promise<void> {
  const random = 'local s = {} for i = 1, 7000 do s[i] = string.char(math.random(0, 255)) end';
  const script = `for k = 1, 100 do ${random} redis.call('SET', '{k}' .. k, table.concat(s)) end`;
  await peer.ask('call', 'EVAL', script, 1, '{k}');
}

describe.runIf(has('mounts'))("on the store's file system", () => {
  test('every kind of save stops early, and the application keeps writing', async () => {
    await using disk = await SmallDisk.create();
    const { peer, dir } = disk;
    await peer.ask('open', { dir, shards: 2, resp: { port: 0 } });
    const from = `127.0.0.1:${await peer.ask('respPort')}`;
    const path = join(dirname(dir), 'backup.rdb');
    const save = async (...flags: string[]) =>
      (await runThrough(disk.enter, ['rdb', 'save', path, ...flags])).stderr;
    await peer.ask('save', path);
    const backup = readFileSync(outside(disk, path));
    await fill(disk);
    leave(disk, HEADROOM_BYTES + 100_000);
    await peer.ask('startHammer', { key: '{n}', list: '{n}:ids', width: 1, tag: 'a', pauseMs: 20 });
    await expect(peer.ask('save', path)).rejects.toMatchObject({ code: 'DISK_FULL' });
    expect(await save('--dir', dir)).toMatch(REFUSAL);
    expect(await save('--from', from)).toMatch(/DISK_FULL.*temporary copy/);
    await expect(peer.ask('callPatiently', 'SAVE')).rejects.toMatchObject({
      message: expect.stringMatching(REFUSAL),
    });
    expect(await peer.ask('stopHammer')).toMatchObject({ refused: [], unknown: [] });
    expect(await peer.ask('diskEvents')).toEqual([]);
    expect(readFileSync(outside(disk, path))).toEqual(backup);
    const names = readdirSync(outside(disk, dirname(dir)), { recursive: true, encoding: 'utf8' });
    expect(names.filter((name) => /\.tmp|\.rdb$/.test(name) && !name.includes('shard-'))).toEqual([
      'backup.rdb',
    ]);
  });

  test('the client of `rdb save --from` finds the log by the directory that its source reports', async () => {
    await using disk = await SmallDisk.create();
    await disk.peer.ask('open', { dir: disk.dir });
    // This process does not see the disk. So the source reports the same path, but its temporary file takes no space there.
    await using source = await open({ dir: disk.dir, resp: { port: 0 } });
    await source.set('k', randomBytes(700_000));
    leave(disk, 1_000_000);
    const args = ['rdb', 'save', `${disk.dir}.rdb`, '--from', `127.0.0.1:${source.respAddress?.port}`];
    expect((await runThrough(disk.enter, args)).stderr).toMatch(REFUSAL);
    expect(readdirSync(outside(disk, dirname(disk.dir))).sort()).toEqual(['ballast', 'store']);
  });

  test("the store's own snapshot may use the headroom", async () => {
    await using disk = await SmallDisk.create();
    await disk.peer.ask('open', { dir: disk.dir });
    await fill(disk);
    leave(disk, 1_000_000);
    await disk.peer.ask('callPatiently', 'BGREWRITEAOF');
    await expect
      .poll(() => disk.peer.ask('status'), SOON)
      .toMatchObject({ shards: [{ snapshots: { count: 1, failures: 0 } }] });
  });

  test('a directory archive pauses, and continues when there is space', async () => {
    await using disk = await SmallDisk.create();
    const { peer, dir } = disk;
    const archive = join(dirname(dir), 'archive');
    mkdirSync(outside(disk, archive));
    await peer.ask('open', { dir, backup: { archive, intervalMs: 100 } });
    const error = async () => (await peer.ask<StoreStatus>('status')).backup?.error?.message ?? 'none';
    leave(disk, HEADROOM_BYTES / 2);
    await peer.ask('call', 'SET', 'k', 'v');
    await expect.poll(error, SOON).toContain("kept for the store's log");
    await peer.ask('call', 'SET', 'k', 'w');
    disk.free();
    await expect.poll(error, SOON).toBe('none');
  });

  test.runIf(IS_LONG)('the merge of a save with copies stops early', async () => {
    await using disk = await SmallDisk.create();
    const { peer, dir } = disk;
    await peer.ask('open', { dir, name: 'a', peers: await freePeers(['a']), shards: 2, copies: 1 });
    await fill(disk);
    // The file of the shard fits.
    leave(disk, HEADROOM_BYTES + 1_000_000);
    const path = join(dir, 'backup.rdb');
    await peer.ask('begin', 'save', 'save', path, { stale: true });
    await expect(peer.ask('outcome', 'save')).rejects.toMatchObject({ code: 'DISK_FULL' });
    expect(existsSync(outside(disk, path))).toBe(false);
  });
});

test.runIf(has('mounts'))('a save may fill a file system that has no log', async () => {
  await using disk = await SmallDisk.create();
  await disk.peer.ask('open', {});
  await fill(disk);
  leave(disk, 800_000);
  await disk.peer.ask('save', disk.dir);
});
