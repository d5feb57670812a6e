/** The zeros ahead of a log (rule S15). `power.test.ts` has the power failures. */
import {
  fstatSync,
  mkdtempDisposableSync,
  readFileSync,
  statfsSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { constants, tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { readSalvage } from '../../src/cluster/damage/log-salvage.ts';
import { LogFile, type LogFileOptions, readWatermark } from '../../src/disk/log-file.ts';
import type { TestDevice } from '../../src/native/addon.ts';
import { isZeros, realDevice } from '../support/devices.ts';
import { emptyDirectory, openLog, segmentPath, testRoot } from './directories.ts';
import { segmentsIn } from './harms.ts';
import { entry } from './records.ts';
import { clusterId } from './stepped-disk.ts';

const KiB = 1024;
const EXT4_MAGIC = 0xef53;
const XFS_MAGIC = 0x58465342;

/** A log, and what it asks of its disk. */
class CountedLog {
  readonly dir = emptyDirectory();
  readonly path = segmentPath(this.dir, 1);
  readonly location = { dir: this.dir, shard: 0, clusterId };
  /** The syncs of segments, and those among them that had to commit a new size. */
  syncs = 0;
  resizingSyncs = 0;
  zeroBytes = 0;
  /** Writes zeros in place of the real device. */
  writeZeros = realDevice.write;
  file: LogFile;
  #syncedBytes = 0;

  readonly #device: TestDevice = {
    write: (fd, bytes, offset, path) => {
      if (!isZeros(bytes)) return realDevice.write(fd, bytes, offset, path);
      this.zeroBytes += bytes.length;
      return this.writeZeros(fd, bytes, offset, path);
    },
    sync: (fd, path) => {
      if (!path.endsWith('.wal')) return 0;
      const { size } = fstatSync(fd);
      this.syncs++;
      if (size !== this.#syncedBytes) this.resizingSyncs++;
      this.#syncedBytes = size;
      return 0;
    },
  };

  constructor(options: Partial<LogFileOptions> = {}) {
    this.file = this.open(options);
  }

  get end(): number {
    return readWatermark(this.dir).position.bytes;
  }

  get bytesAhead(): number {
    return statSync(this.path).size - this.end;
  }

  open(options: Partial<LogFileOptions> = {}): LogFile {
    this.file?.abandon();
    this.file = openLog(this.dir, { ...this.location, device: this.#device, ...options }).log;
    return this.file;
  }

  write(count: number, bytes = 300): this {
    for (let n = 0; n < count; n++) {
      this.file.append([entry(this.file.lastIndex + 1, 1, 'x'.repeat(bytes))]);
      this.file.sync();
    }
    return this;
  }

  /** Replaces a part of the first segment by zeros. */
  erase(from: number, to: number): void {
    writeFileSync(this.path, readFileSync(this.path).fill(0, from, to));
  }

  async salvage(): Promise<{ entries: number | undefined; missingBytes: number | undefined }> {
    const salvaged = await readSalvage(this.location, undefined, async () => true);
    return { entries: salvaged?.entries.length, missingBytes: salvaged?.missingBytes };
  }
}

describe('the cost of zeros', () => {
  test('small writes need one sync each, and few of these commit a new size', () => {
    const log = new CountedLog().write(200, 3_000);
    [log.syncs, log.resizingSyncs] = [0, 0];
    log.write(1_000, 1_000);
    expect(log.syncs).toBe(1_000);
    expect(log.resizingSyncs).toBeLessThanOrEqual(5);
    expect(log.bytesAhead).toBeLessThanOrEqual(256 * KiB);
  });

  test('a quiet log stays small', () => {
    const log = new CountedLog().write(10);
    expect(log.zeroBytes).toBe(0);
    expect(log.write(10).bytesAhead).toBeGreaterThan(0);
    expect(statSync(log.path).size).toBeLessThanOrEqual(16 * KiB);
  });

  test('large blocks are written once, also with small ones between them', () => {
    const log = new CountedLog().write(20);
    log.zeroBytes = 0;
    for (let round = 0; round < 20; round++) log.write(1, 40 * KiB).write(3);
    expect(log.zeroBytes).toBe(0);
  });

  test('everysec writes none, and removes those of an earlier run', () => {
    const log = new CountedLog().write(20);
    log.open({ fsync: 'everysec' });
    log.zeroBytes = 0;
    expect([log.bytesAhead, log.write(40).zeroBytes]).toEqual([0, 0]);
  });

  test('a start after a kill keeps them without a sync, and close() removes them after a write', () => {
    const log = new CountedLog().write(20);
    const { bytesAhead, syncs } = log;
    expect(LogFile.read(log.location, undefined).droppedBytes).toBe(0);
    log.open().close();
    log.open();
    expect([log.file.lastIndex, log.bytesAhead, log.syncs]).toEqual([20, bytesAhead, syncs]);
    log.write(1).file.close();
    expect(log.bytesAhead).toBe(0);
  });

  test('removing them costs close() no sync', () => {
    const [prepared, appended] = [20, 2].map((blocks) => {
      const log = new CountedLog().write(blocks);
      const { syncs } = log;
      log.file.close();
      return log.syncs - syncs;
    });
    expect(prepared).toBe(appended);
  });

  test.each([
    ['the temporary directory', tmpdir()],
    ['memory', testRoot],
  ])('only ext4 and XFS get them from the real device: %s', (_, root) => {
    using dir = mkdtempDisposableSync(join(root, 'holdfast-test-'));
    const { log } = openLog(dir.path, { shard: 0, clusterId });
    for (let index = 1; index <= 20; index++) {
      log.append([entry(index, 1)]);
      log.sync();
    }
    log.abandon();
    const hasZeros = statSync(segmentPath(dir.path, 1)).size > readWatermark(dir.path).position.bytes;
    expect(hasZeros).toBe(
      process.platform === 'linux' && [EXT4_MAGIC, XFS_MAGIC].includes(statfsSync(root).type),
    );
  });

  test('a complete segment has none', () => {
    const log = new CountedLog({ segmentBytes: 10_000 }).write(100);
    log.file.abandon();
    expect(segmentsIn(log.dir).length).toBeGreaterThan(2);
    expect(log.zeroBytes).toBeGreaterThan(20_000);
    expect(LogFile.read(log.location, undefined).entries).toHaveLength(100);
  });
});

describe('zeros that cannot be written', () => {
  test.each(['ENOSPC', 'EDQUOT'] as const)('return their space after %s, and delay no write', (code) => {
    const log = new CountedLog();
    let attempts = 0;
    log.writeZeros = (fd, bytes, offset, path) =>
      ++attempts === 1
        ? realDevice.write(fd, bytes.subarray(0, 2_000), offset, path)
        : -constants.errno[code];
    expect(log.write(17).bytesAhead).toBe(0);
    expect([log.write(100).bytesAhead, attempts]).toEqual([0, 2]);
    log.writeZeros = realDevice.write;
    expect(log.write(1_000).bytesAhead).toBeGreaterThan(0);
  });

  test('fail the log after any other error', () => {
    const log = new CountedLog();
    log.writeZeros = () => -constants.errno.EIO;
    expect(() => log.write(20)).toThrow(expect.objectContaining({ code: 'IO' }));
    expect(log.open().lastIndex).toBe(16);
  });
});

describe('zeros in place of blocks', () => {
  const corrupt = expect.objectContaining({ code: 'CORRUPT' });

  test('are damage before the watermark', async () => {
    const log = new CountedLog().write(20);
    const { end } = log;
    log.write(1).erase(end, log.end);
    expect(() => log.open()).toThrow(corrupt);
    expect(await log.salvage()).toEqual({ entries: 20, missingBytes: log.end - end });
  });

  test('are damage before a valid block, as in a copy that the writer has overtaken', async () => {
    const log = new CountedLog().write(20);
    const [{ end }, watermark] = [log, readFileSync(join(log.dir, 'watermark'))];
    log.erase(end, log.write(30, 10 * KiB).end);
    const last = log.write(1).end;
    writeFileSync(join(log.dir, 'watermark'), watermark);
    expect(() => log.open()).toThrow(corrupt);
    const { entries, missingBytes = 0 } = await log.salvage();
    expect(entries).toBe(20);
    expect(last - end - missingBytes).toBeOneOf([0, 1, 2, 3, 4, 5, 6, 7]);
  });

  test('can be the first sectors of a torn block, whose other sectors are then removed', () => {
    const log = new CountedLog().write(20);
    log.file.append([entry(21, 1, 'x'.repeat(2_000))]);
    log.erase(log.end, log.end + 512);
    expect([log.open().lastIndex, log.bytesAhead]).toEqual([20, 0]);
  });

  test('are damage in any segment but the last', () => {
    const log = new CountedLog({ segmentBytes: 10_000 }).write(40);
    truncateSync(log.path, statSync(log.path).size + 4 * KiB);
    expect(() => log.open()).toThrow(corrupt);
  });

  test('are not reported as missing writes if they only follow the log', async () => {
    const log = new CountedLog().write(20);
    expect(log.bytesAhead).toBeGreaterThan(0);
    expect(await log.salvage()).toEqual({ entries: 20, missingBytes: 0 });
  });
});
