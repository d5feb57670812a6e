/** Logs on a disk that loses unsynced data. */
import { existsSync, fstatSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { FsyncMode } from '../../src/disk/log-content.ts';
import { LogFile, type LogFileOptions } from '../../src/disk/log-file.ts';
import type { TestDevice } from '../../src/native/addon-disk.ts';
import { realDevice } from '../support/devices.ts';
import { emptyDirectory, type LoadedLog, loadLog } from './directories.ts';
import { entry, vote } from './records.ts';
import { clusterId, SteppedDisk } from './stepped-disk.ts';

/** A disk that simulates power failures. */
class FragileDisk implements TestDevice {
  /** Content of each file when it was last synced, by path. */
  readonly #synced = new Map<string, Buffer>();

  readonly write = realDevice.write;

  readonly sync = (fd: number, path: string): number => {
    // A new segment is synced under a temporary name, so find the file by its inode.
    const { ino } = fstatSync(fd);
    const files = readdirSync(dirname(path)).map((name) => join(dirname(path), name));
    const current = files.find((file) => statSync(file).ino === ino);
    if (current !== undefined) this.#synced.set(path, readFileSync(current));
    return 0;
  };

  /** Returns a sync that covers only what is written by now. */
  beginSync(dir: string): TestDevice['sync'] {
    const paths = readdirSync(dir).map((name) => join(dir, name));
    const contents = new Map(paths.map((path) => [path, readFileSync(path)]));
    return (_, path) => {
      this.#synced.set(path, contents.get(path) as Buffer);
      return 0;
    };
  }

  /** Forgets the files that were removed, because a new segment can get the name of a lost one. */
  forgetRemoved(): void {
    for (const path of this.#synced.keys()) if (!existsSync(path)) this.#synced.delete(path);
  }

  /** Of each write that was not synced, all is lost, or nothing, or a part in the middle. The files take turns in `losses`. */
  fail(dir: string, ...losses: Loss[]): void {
    for (const [i, name] of readdirSync(dir).entries()) {
      const loss = losses[i % losses.length];
      const path = join(dir, name);
      const synced = this.#synced.get(path) ?? Buffer.alloc(0);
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
    this.#log = loadLog(this.#dir, this.#options()).log;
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
    const { log, entries }: LoadedLog = loadLog(this.#dir, this.#options());
    this.#log = log;
    return entries.map(({ data }) => String(data));
  }

  #options(): LogFileOptions {
    const bootId = `${this.#boot + 1}`.padStart(32, '0');
    return { shard: 0, clusterId, fsync: this.#fsync, segmentBytes: 400, device: this.#disk, bootId };
  }
}

/** The disk thread's writer with `everysec`, whose background tasks finish late and in any order. */
class BusyMachine {
  readonly #dir = emptyDirectory();
  readonly #disk = new FragileDisk();
  #boot = 1;
  #thread!: SteppedDisk;
  #log!: Awaited<ReturnType<SteppedDisk['openLog']>>;
  /** The entries of this run, with the number of their request and the time of their acknowledgement. */
  #entries: { index: number; request: number; atMs?: number }[] = [];
  #lastIndex = 0;
  /** The last entry that no power failure may lose. */
  #durable = 0;

  constructor() {
    LogFile.create(this.#dir, { shard: 0, clusterId, device: this.#disk });
  }

  async start(): Promise<void> {
    const bootId = `${this.#boot}`.padStart(32, '0');
    const { base, entries } = LogFile.read({ dir: this.#dir, shard: 0, clusterId }, bootId);
    this.#lastIndex = base.index + entries.length;
    expect(this.#lastIndex).toBeGreaterThanOrEqual(this.#durable);
    [this.#durable, this.#entries] = [this.#lastIndex, []];
    this.#thread = Object.assign(new SteppedDisk({ fsync: 'everysec', segmentBytes: 200, bootId }), {
      isSlow: true,
      sync: this.#disk.sync,
      beginSync: () => this.#disk.beginSync(this.#dir),
    });
    this.#log = await this.#thread.openLog(0, this.#dir);
    this.#disk.forgetRemoved();
  }

  act(action: Action): void {
    const [thread, { writer, errors }] = [this.#thread, this.#log];
    thread.nowMs += 150;
    if (action === 'tick') thread.tick();
    else if (typeof action === 'number') thread.finishTask(action % thread.tasks.length);
    else this.#write(action);
    thread.run();
    expect(errors).toEqual([]);
    for (const written of this.#entries)
      if (written.request <= writer.queue.finished()) written.atMs ??= thread.nowMs;
    const lastMs = this.#entries.findLast(({ atMs }) => atMs !== undefined)?.atMs ?? 0;
    this.#require(this.#entries.findLast(({ atMs = lastMs }) => lastMs - atMs >= 1_000)?.index);
  }

  #write(action: Action): void {
    const [{ writer }, index] = [this.#log, ++this.#lastIndex];
    writer.append([entry(index, 1)]);
    this.#entries.push({ index, request: writer.queue.added() });
    if (action === 'append') return;
    if (action === 'vote') writer.append([vote(1, 1)]);
    else writer.setBase({ index, term: 1 });
    void writer.drained().then(() => this.#require(index));
    writer.compact(index);
  }

  #require(index = 0): void {
    this.#durable = Math.max(this.#durable, index);
  }

  /** Without `losses`, only the process is killed. */
  async stop(losses: Loss[]): Promise<void> {
    await setImmediate();
    this.#thread.kill();
    if (losses.length === 0)
      return this.#require(this.#entries.findLast(({ atMs }) => atMs !== undefined)?.index);
    this.#disk.fail(this.#dir, ...losses);
    this.#boot += 1;
  }
}

/** A number selects the background task that finishes. */
const ACTIONS = ['append', 'append', 'append', 'append', 'tick', 'vote', 'snapshot', 0, 0, 1, 2, 3] as const;
type Action = (typeof ACTIONS)[number];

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
    async (fsync) => {
      await fc.assert(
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

  it('has lost at most a second of commands if writes, syncs, rollovers and compactions overlap', async () => {
    const run = fc.record({
      actions: fc.array(fc.constantFrom(...ACTIONS), { maxLength: 30, size: 'max' }),
      losses: fc.array(fc.constantFrom<Loss>('all', 'middle', 'nothing'), { maxLength: 3 }),
    });
    const survives = fc.property(fc.array(run, { minLength: 3, maxLength: 3 }), async (runs) => {
      const machine = new BusyMachine();
      await machine.start();
      for (const { actions, losses } of runs) {
        for (const action of actions) machine.act(action);
        await machine.stop(losses);
        await machine.start();
      }
      await machine.stop([]);
    });
    await fc.assert(survives, { numRuns: 60 });
  }, 60_000);
});
