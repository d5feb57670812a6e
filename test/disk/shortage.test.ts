/** How the disk thread's writer handles failing system calls. The test drives it step by step. */
import { statSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { HoldfastError } from '../../src/base/errors.js';
import { histogramOf, newDurations } from '../../src/base/histogram.js';
import { type Shortage, shortageOf } from '../../src/base/shortage.js';
import { DiskThread, type DiskThreadOptions, type Running } from '../../src/disk/disk-thread.js';
import { fileError } from '../../src/disk/durable-file.js';
import { LogFile, readWatermark } from '../../src/disk/log-file.js';
import { native } from '../../src/native/addon.js';
import type { TestDevice } from '../../src/native/addon-disk.js';
import { realDevice } from '../support/devices.js';
import { createLog, emptyDirectory, segmentPath } from './directories.js';
import { entry } from './records.js';

const clusterId = 'c1'.repeat(16);
const PASSING = {
  ENOSPC: 'space',
  EDQUOT: 'space',
  EMFILE: 'descriptors',
  ENFILE: 'descriptors',
  ENOMEM: 'memory',
  ENOBUFS: 'memory',
};
type Code = keyof typeof constants.errno;

class SteppedDisk extends DiskThread {
  /** Returns the error of a call, if it has one. */
  fails: (call: 'write' | 'sync', path: string) => Code | undefined = () => undefined;
  readonly shortages: (Shortage | undefined)[];
  readonly #disk = native.diskOpen(undefined, undefined);
  readonly #device: TestDevice = {
    write: (fd, bytes, offset, path) =>
      this.#errno('write', path) ?? realDevice.write(fd, bytes, offset, path),
    sync: (fd, path) => this.#errno('sync', path) ?? realDevice.sync(fd, path),
  };

  constructor(options: DiskThreadOptions = {}) {
    const shortages: (Shortage | undefined)[] = [];
    super({ ...options, onShortage: (shortage) => shortages.push(shortage) });
    this.shortages = shortages;
    onTestFinished(() => this.#disk.close());
  }

  /** Makes rounds until nothing more can be done. */
  run(): void {
    while (this.#disk.write(this.#device)) this.#disk.settle(this.#device);
    this.takeEvents();
  }

  tick(): void {
    this.#disk.tick(this.#device);
    this.takeEvents();
  }

  async openLog(shard = 0, dir = emptyDirectory()) {
    const errors: HoldfastError[] = [];
    createLog(dir, { shard, clusterId });
    const timer = setInterval(() => this.run(), 1);
    const opening = this.open({ dir, shard, clusterId }, (error) => errors.push(error));
    const { writer } = await opening.finally(() => clearInterval(timer));
    const { queue } = writer;
    const isSynced = () => readWatermark(dir).position.bytes === statSync(segmentPath(dir, 1)).size;
    return { dir, writer, errors, isSynced, unfinished: () => queue.added() - queue.finished() };
  }

  protected override start(): Running {
    return { disk: this.#disk, stop: () => {} };
  }

  #errno(call: 'write' | 'sync', path: string): number | undefined {
    const code = this.fails(call, path);
    return code && -constants.errno[code];
  }
}

const failing =
  (failed: 'write' | 'sync', code: Code, part = '.log'): SteppedDisk['fails'] =>
  (call, path) =>
    call === failed && path.includes(part) ? code : undefined;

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
