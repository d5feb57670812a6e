/** Logs on a disk that loses unsynced data. */
import { fstatSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { FsyncMode } from '../../src/disk/log-content.js';
import { LogFile, type LogFileOptions, type OpenedLog } from '../../src/disk/log-file.js';
import type { TestDevice } from '../../src/native/addon-disk.js';
import { realDevice } from '../support/devices.js';
import { emptyDirectory } from './directories.js';

/** A disk that simulates power failures. */
class FragileDisk implements TestDevice {
  /** Content of each file when it was last synced, by inode. */
  readonly #synced = new Map<number, Buffer>();

  readonly write = realDevice.write;

  readonly sync = (fd: number): number => {
    this.#synced.set(fstatSync(fd).ino, readFileSync(`/proc/self/fd/${fd}`));
    return 0;
  };

  /** Of each write that was not synced, all is lost, or nothing, or a part in the middle. */
  fail(dir: string, loss: Loss): void {
    for (const name of readdirSync(dir)) {
      const path = join(dir, name);
      const synced = this.#synced.get(statSync(path).ino) ?? Buffer.alloc(0);
      const written = readFileSync(path);
      if (loss === 'nothing') continue;
      // A watermark is one sector, which is written at once.
      const hole = loss === 'middle' && name !== 'watermark';
      const end = synced.length + Math.ceil((written.length - synced.length) / 2);
      writeFileSync(path, hole ? written.fill(0, synced.length, end) : synced);
    }
  }
}

type Loss = 'all' | 'middle' | 'nothing';

const clusterId = 'c1'.repeat(16);

/** A log that loses power and processes, and the entries that it must have. */
class Machine {
  readonly #dir = emptyDirectory();
  readonly #disk = new FragileDisk();
  readonly #fsync: FsyncMode;
  #boot = 0;
  #log: LogFile;
  #written: string[] = [];
  /** How many of them no power failure may lose. */
  #durable = 0;

  constructor(fsync: FsyncMode) {
    this.#fsync = fsync;
    LogFile.create(this.#dir, this.#options());
    this.#log = LogFile.open(this.#dir, this.#options()).log;
  }

  append(bytes: number): void {
    // With 'always', a block is written when the one before is durable.
    if (this.#fsync === 'always') this.sync();
    const index = this.#written.length + 1;
    const text = `${index}`.padEnd(bytes, '.');
    this.#log.append([{ type: 'entry', entry: { index, term: 0, kind: 'normal', data: Buffer.from(text) } }]);
    this.#written.push(text);
  }

  sync(): void {
    this.#log.sync();
    this.#durable = this.#written.length;
  }

  idle(): void {
    this.#log.syncWatermark();
  }

  close(): void {
    this.#log.close();
    this.#durable = this.#written.length;
    this.#reopen();
  }

  /** The process ends; the page cache stays. */
  kill(): void {
    expect(this.#reopen()).toEqual(this.#written);
    this.#durable = this.#written.length;
  }

  failPower(loss: Loss): void {
    this.#disk.fail(this.#dir, loss);
    this.#boot += 1;
    const found = this.#reopen();
    expect(found).toEqual(this.#written.slice(0, found.length));
    expect(found.length).toBeGreaterThanOrEqual(this.#durable);
    this.#written = found;
    this.#durable = found.length;
  }

  #reopen(): string[] {
    this.#log.abandon();
    const { log, entries }: OpenedLog = LogFile.open(this.#dir, this.#options());
    this.#log = log;
    return entries.map(({ data }) => String(data));
  }

  #options(): LogFileOptions {
    const bootId = `${this.#boot + 1}`.padStart(32, '0');
    return { shard: 0, clusterId, fsync: this.#fsync, segmentBytes: 400, device: this.#disk, bootId };
  }
}

const step = fc.oneof(
  { weight: 5, arbitrary: fc.record({ type: fc.constant('append' as const), bytes: fc.nat(150) }) },
  { weight: 2, arbitrary: fc.record({ type: fc.constantFrom('sync', 'idle', 'close', 'kill') }) },
  {
    weight: 2,
    arbitrary: fc.record({
      type: fc.constant('power' as const),
      loss: fc.constantFrom<Loss>('all', 'middle', 'nothing'),
    }),
  },
);

describe('a log after a power failure', () => {
  it.each(['always', 'everysec'] as const)(
    'has everything that was synced, or read at startup (%s)',
    (fsync) => {
      fc.assert(
        fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
          const machine = new Machine(fsync);
          for (const taken of steps) {
            if ('bytes' in taken) machine.append(taken.bytes);
            else if ('loss' in taken) machine.failPower(taken.loss);
            else machine[taken.type as 'sync' | 'idle' | 'close' | 'kill']();
          }
        }),
        { numRuns: 100 },
      );
    },
    60_000,
  );
});
