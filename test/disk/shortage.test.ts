/** How the disk thread's writer handles failing system calls. The test drives it step by step. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { histogramOf, newDurations } from '../../src/base/histogram.ts';
import { shortageOf } from '../../src/base/shortage.ts';
import { fileError } from '../../src/disk/durable-file.ts';
import { LogFile } from '../../src/disk/log-file.ts';
import { emptyDirectory, segmentPath } from './directories.ts';
import { entry } from './records.ts';
import { type Code, clusterId, failing, SteppedDisk } from './stepped-disk.ts';

const PASSING = {
  ENOSPC: 'space',
  EDQUOT: 'space',
  EMFILE: 'descriptors',
  ENFILE: 'descriptors',
  ENOMEM: 'memory',
  ENOBUFS: 'memory',
};

test.each(Object.entries(PASSING))(
  'a write waits for %s to clear, and loses nothing',
  async (code, shortage) => {
    const disk = new SteppedDisk();
    const { dir, writer, errors, unfinished } = await disk.openLog();
    disk.fails = failing('write', code as Code);
    for (const index of [1, 2]) {
      writer.append([entry(index, 1)]);
      disk.run();
    }
    expect([disk.shortages, unfinished()]).toEqual([[shortage], 2]);
    disk.fails = () => undefined;
    disk.run();
    expect(unfinished(), 'the retry waits for its time').toBe(2);
    disk.tick();
    disk.run();
    expect([disk.shortages, unfinished(), errors]).toEqual([[shortage, undefined], 0, []]);
    expect(LogFile.read({ dir, shard: 0, clusterId }, undefined).entries).toHaveLength(2);
  },
);

test.each(Object.entries(PASSING))(
  'JavaScript also treats %s as a shortage, except in a sync',
  (code, shortage) => {
    const of = (syscall: string) =>
      shortageOf(fileError('use', 'path', Object.assign(new Error(code), { code, syscall })));
    const syscalls = ['open', 'write', 'rename', 'fsync', 'fdatasync'];
    expect(syscalls.map(of)).toEqual([shortage, shortage, shortage, undefined, undefined]);
  },
);

test.each([
  ...['EIO', 'EROFS', 'EACCES', 'ENOENT'].map((code) => [code, 'write'] as const),
  ...['EIO', ...Object.keys(PASSING)].map((code) => [code, 'sync'] as const),
])('%s in a %s is fatal', async (code, call) => {
  const disk = new SteppedDisk();
  const { writer, errors, unfinished } = await disk.openLog();
  disk.fails = failing(call, code as Code);
  writer.append([entry(1, 1)]);
  disk.run();
  disk.fails = () => undefined;
  disk.tick();
  disk.run();
  expect(errors).toMatchObject([{ code: 'IO', message: expect.stringContaining(`cannot ${call} `) }]);
  expect([disk.shortages, unfinished()]).toEqual([[], 1]);
  await expect(writer.drained()).rejects.toBe(errors[0]);
});

test('the logs are synced in one round, and a failed sync fails only its log and is never retried', async () => {
  const syncDurations = newDurations();
  const [disk, root] = [new SteppedDisk({ syncDurations }), emptyDirectory()];
  const logs = await Promise.all([0, 1, 2].map((shard) => disk.openLog(shard, join(root, `shard-${shard}`))));
  let syncs = 0;
  disk.fails = (call, path) =>
    call === 'sync' && path.includes('shard-1') && ++syncs === 1 ? 'EIO' : undefined;
  for (const { writer } of logs) writer.append([entry(1, 1)]);
  disk.run();
  disk.tick();
  for (const { writer } of logs) void writer.close();
  disk.run();
  expect([histogramOf(syncDurations).count, syncs]).toEqual([1, 1]);
  expect(logs.map(({ errors, isSynced }) => [errors.length, isSynced()])).toEqual([
    [0, true],
    [1, false],
    [0, true],
  ]);
});

test('while a write waits for space, earlier writes are synced and other logs continue', async () => {
  const disk = new SteppedDisk({ fsync: 'everysec' });
  const [full, other] = [await disk.openLog(0), await disk.openLog(1)];
  full.writer.append([entry(1, 1)]);
  disk.run();
  disk.fails = failing('write', 'ENOSPC', segmentPath(full.dir, 1));
  full.writer.append([entry(2, 1)]);
  other.writer.append([entry(1, 1)]);
  disk.run();
  expect([full.unfinished(), other.unfinished(), full.isSynced()]).toEqual([1, 0, false]);
  disk.tick();
  expect([full.unfinished(), full.isSynced()]).toEqual([1, true]);
});

test('a synced write is acknowledged even if the watermark needs space, and the watermark catches up', async () => {
  const disk = new SteppedDisk();
  const { writer, errors, unfinished, isSynced } = await disk.openLog();
  disk.fails = failing('write', 'ENOSPC', 'watermark');
  writer.append([entry(1, 1)]);
  disk.run();
  for (const _ of [1, 2]) disk.tick();
  expect([unfinished(), isSynced()]).toEqual([0, false]);
  disk.fails = () => undefined;
  disk.tick();
  expect([errors, isSynced()]).toEqual([[], true]);
});

test('a waiting write fails when the store closes, and the log is still usable', async () => {
  const disk = new SteppedDisk();
  const { dir, writer, errors } = await disk.openLog();
  writer.append([entry(1, 1)]);
  disk.run();
  disk.fails = failing('write', 'ENOSPC');
  writer.append([entry(2, 1)]);
  const closed = disk.closeLogs();
  disk.run();
  await closed;
  expect(errors).toMatchObject([
    { code: 'IO', message: expect.stringMatching(/no space left on the device$/) },
  ]);
  expect(LogFile.open(dir, { shard: 0, clusterId }).entries).toHaveLength(1);
});

test('startup reports a shortage instead of waiting', async () => {
  const disk = new SteppedDisk();
  disk.fails = failing('write', 'ENOSPC', 'watermark');
  await expect(disk.openLog()).rejects.toThrow(/no space left on the device$/);
});

test('the queue reports when it is full, but refuses nothing', async () => {
  const disk = new SteppedDisk({ queueBytesMax: 1_000 });
  const { writer, unfinished } = await disk.openLog();
  let index = 0;
  while (!writer.queue.isFull()) writer.append([entry(++index, 1)]);
  writer.append([entry(++index, 1)]);
  disk.run();
  expect([writer.queue.isFull(), unfinished()]).toEqual([false, 0]);
});
