/** The disk thread's writer without the thread. A test drives it step by step. */
import { statSync } from 'node:fs';
import { constants } from 'node:os';
import { onTestFinished } from 'vitest';
import type { HoldfastError } from '../../src/base/errors.ts';
import type { Shortage } from '../../src/base/shortage.ts';
import { DiskThread, type DiskThreadOptions, type Running } from '../../src/disk/disk-thread.ts';
import { readWatermark } from '../../src/disk/log-file.ts';
import { native, type TestDevice } from '../../src/native/addon.ts';
import { realDevice } from '../support/devices.ts';
import { createLog, emptyDirectory, segmentPath } from './directories.ts';

export const clusterId = 'c1'.repeat(16);

export type Code = keyof typeof constants.errno;

export class SteppedDisk extends DiskThread {
  /** Returns the error of a call, if it has one. */
  fails: (call: 'write' | 'sync', path: string) => Code | undefined = () => undefined;
  nowMs = 0;
  /** Whether background tasks wait for {@link finishTask}. */
  isSlow = false;
  /** Syncs for the disk thread itself. */
  sync = realDevice.sync;
  /** Returns the sync for a task that begins now. */
  beginSync = () => this.sync;
  readonly tasks: (() => void)[] = [];
  readonly shortages: (Shortage | undefined)[];
  readonly #disk = native.steppedDiskOpen();

  constructor(options: DiskThreadOptions = {}) {
    const shortages: (Shortage | undefined)[] = [];
    super({ ...options, onShortage: (shortage) => shortages.push(shortage) });
    this.shortages = shortages;
    onTestFinished(() => this.kill());
  }

  /** Makes rounds until nothing more can be done. */
  run(): void {
    while (this.#disk.write(this.#device(), this.nowMs)) this.#disk.settle(this.#device());
    for (const task of this.#disk.startTasks(this.#device())) {
      const device = this.#device(this.beginSync());
      this.tasks.push(() => this.#disk.runTask(task, device));
    }
    this.takeEvents();
    if (!this.isSlow) this.finishTask();
  }

  finishTask(position = 0): void {
    const [task] = this.tasks.splice(position, 1);
    if (task === undefined) return;
    task();
    this.run();
  }

  read(): boolean {
    return this.#disk.read();
  }

  tick(): void {
    this.#disk.tick();
    this.run();
  }

  kill(): void {
    this.#disk.close();
  }

  async openLog(shard = 0, dir = emptyDirectory(), applied?: number) {
    const errors: HoldfastError[] = [];
    createLog(dir, { shard, clusterId });
    const timer = setInterval(() => this.run(), 1);
    const opening = this.open({ dir, shard, clusterId }, (error) => errors.push(error), applied);
    const { writer, content } = await opening.finally(() => clearInterval(timer));
    const { queue } = writer;
    const isSynced = () => readWatermark(dir).position.bytes === statSync(segmentPath(dir, 1)).size;
    return { dir, writer, content, errors, isSynced, unfinished: () => queue.added() - queue.finished() };
  }

  protected override start(): Running {
    return { disk: this.#disk, stop: () => {} };
  }

  #device(sync = this.sync): TestDevice {
    return {
      write: (fd, bytes, offset, path) =>
        this.#errno('write', path) ?? realDevice.write(fd, bytes, offset, path),
      sync: (fd, path) => this.#errno('sync', path) ?? sync(fd, path),
    };
  }

  #errno(call: 'write' | 'sync', path: string): number | undefined {
    const code = this.fails(call, path);
    return code && -constants.errno[code];
  }
}

export const failing =
  (failed: 'write' | 'sync', code: Code, part = '.wal'): SteppedDisk['fails'] =>
  (call, path) =>
    call === failed && path.includes(part) ? code : undefined;
