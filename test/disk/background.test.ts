/** Which requests wait for a slow sync (rules P1 and S2). */
import { appendFileSync, existsSync, statSync, truncateSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import type { DiskThreadOptions } from '../../src/disk/disk-thread.ts';
import { LogFile, readWatermark } from '../../src/disk/log-file.ts';
import { segmentPath } from './directories.ts';
import { entry, vote } from './records.ts';
import { clusterId, failing, SteppedDisk } from './stepped-disk.ts';

/** Each entry fills a segment. */
const SMALL = { segmentBytes: 120 };

async function slowLog(options: DiskThreadOptions = {}) {
  const disk = new SteppedDisk({ fsync: 'everysec', ...options });
  const log = await disk.openLog();
  const [blockingSync, backgroundSync] = [vi.fn(disk.sync), vi.fn(disk.sync)];
  Object.assign(disk, { isSlow: true, sync: blockingSync, beginSync: () => backgroundSync });
  let index = 0;
  /** Returns whether the entry is acknowledged. */
  const write = (atMs = disk.nowMs) => {
    disk.nowMs = atMs;
    log.writer.append([entry(++index, 1)]);
    disk.run();
    return log.unfinished() === 0;
  };
  const finishTasks = () => {
    while (disk.tasks.length > 0) disk.finishTask();
  };
  const read = () => LogFile.read({ dir: log.dir, shard: 0, clusterId }, undefined);
  return { ...log, disk, write, read, finishTasks, blockingSync, backgroundSync };
}

test('writes continue during a sync, and the watermark covers only those before it', async () => {
  const { disk, dir, write, blockingSync } = await slowLog();
  write();
  const { size } = statSync(segmentPath(dir, 1));
  disk.tick();
  expect(write()).toBe(true);
  disk.finishTask();
  expect(readWatermark(dir).position.bytes).toBe(size);
  expect(blockingSync).not.toHaveBeenCalled();
});

test('no write is acknowledged while an earlier one has been unsynced for a second', async () => {
  const { disk, write, unfinished, isSynced } = await slowLog();
  write(0);
  disk.tick();
  expect([write(500), write(999), write(1_000)]).toEqual([true, true, false]);
  disk.finishTask();
  expect([unfinished(), write(1_499), isSynced()]).toEqual([0, true, false]);
  expect([write(1_500), isSynced()]).toEqual([true, true]);
});

test.each(['vote', 'close'])(
  'a %s waits for the sync in flight, and does not hide its failure',
  async (request) => {
    const { disk, dir, writer, write, errors, isSynced, blockingSync } = await slowLog();
    write();
    disk.tick();
    if (request === 'vote') writer.append([vote(2, 1)]);
    const closed = request === 'close' && writer.close();
    disk.run();
    disk.fails = vi.fn().mockReturnValueOnce('EIO');
    disk.finishTask();
    await Promise.all([closed, writer.close(), disk.run()]);
    expect(errors).toMatchObject(request === 'vote' ? [{ code: 'IO' }] : []);
    expect([isSynced(), readWatermark(dir).unsyncedBoot]).toEqual([false, expect.any(String)]);
    expect(blockingSync).not.toHaveBeenCalled();
  },
);

test('writes continue during a rollover, a new base and a compaction', async () => {
  const { disk, dir, writer, write, finishTasks, blockingSync } = await slowLog(SMALL);
  expect([write(), write(), write()]).toEqual([true, true, true]);
  finishTasks();
  writer.setBase({ index: 1, term: 1 });
  expect(write()).toBe(true);
  const drained = writer.drained();
  disk.run();
  expect(await Promise.race([drained, setImmediate('the base is unsynced')])).toBeDefined();
  finishTasks();
  await drained;
  writer.compact(1);
  expect([write(), existsSync(segmentPath(dir, 1))]).toEqual([true, true]);
  finishTasks();
  expect(existsSync(segmentPath(dir, 1))).toBe(false);
  expect(blockingSync).not.toHaveBeenCalled();
});

test('with always, writes continue during a compaction, which is retried after a shortage', async () => {
  const { disk, dir, writer, write, finishTasks, errors } = await slowLog({ ...SMALL, fsync: 'always' });
  write();
  disk.fails = failing('write', 'ENOSPC', 'watermark');
  writer.setBase({ index: 1, term: 1 });
  writer.compact(1);
  await Promise.all([writer.drained(), disk.run()]);
  disk.fails = () => undefined;
  disk.tick();
  expect([write(), existsSync(segmentPath(dir, 1))]).toEqual([true, true]);
  finishTasks();
  expect([errors, existsSync(segmentPath(dir, 1))]).toEqual([[], false]);
});

test('a rollover removes what a write on a full disk has left', async () => {
  const { dir, write, read, finishTasks } = await slowLog(SMALL);
  for (const _ of [1, 2]) write();
  appendFileSync(segmentPath(dir, 2), 'part of a block');
  finishTasks();
  write();
  expect(read().entries).toHaveLength(3);
});

test('a truncated segment is damage as soon as the rollover is synced', async () => {
  const { dir, write, read, finishTasks, backgroundSync } = await slowLog(SMALL);
  for (const _ of [1, 2]) write();
  truncateSync(segmentPath(dir, 1), SMALL.segmentBytes);
  expect([...read().entries]).toEqual([]);
  finishTasks();
  expect(backgroundSync).toHaveBeenLastCalledWith(expect.any(Number), expect.stringMatching(/watermark$/));
  expect(read).toThrow(expect.objectContaining({ code: 'CORRUPT' }));
});
