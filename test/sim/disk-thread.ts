import { dirname } from 'node:path';
import { limits } from '../../src/base/limits.js';
import {
  DiskThread,
  type DiskThreadOptions,
  type LogWriter,
  type Running,
} from '../../src/disk/disk-thread.js';
import { native } from '../../src/native/addon.js';
import type { NativeDisk, TestDevice } from '../../src/native/addon-disk.js';
import type { Disk } from './disk.js';
import type { DurableLog } from './durable-log.js';
import type { Peer } from './peer.js';
import type { Process } from './process.js';

/** A log that the process has opened. */
export interface WatchedLog {
  readonly shard: number;
  readonly writer: LogWriter;
  readonly durable: DurableLog;
}

/**
 * The disk thread of one process: the real native writer and real log files, with simulated time for each round of writes and
 * syncs. The checkers learn what is durable from the bytes that reach the disk, not from the writer's acknowledgements.
 */
export class VirtualDiskThread extends DiskThread {
  readonly process: Process;
  readonly #disk: Disk;
  /** By directory. */
  readonly #watched = new Map<string, WatchedLog>();
  #native: NativeDisk | undefined;
  /** What the device has seen during the current native call. A violation could not be thrown through that call. */
  readonly #seen: (() => void)[] = [];
  #writtenBytes = 0;
  #wasRefused = false;
  #isBusy = false;
  #isTickDue = false;

  constructor(process: Process, { disk, clocks }: Peer, options: DiskThreadOptions) {
    super({ ...options, bootId: clocks.bootId });
    this.process = process;
    this.#disk = disk;
  }

  override async open(
    ...[location, onError]: Parameters<DiskThread['open']>
  ): ReturnType<DiskThread['open']> {
    const { shard, dir } = location;
    const opened = await super.open(location, onError);
    const durable = this.#disk.log(shard);
    durable.recover(opened.content);
    this.#watched.set(dir, { shard, writer: opened.writer, durable });
    return opened;
  }

  /** Whether any log is open. */
  get isRunning(): boolean {
    return this.#native !== undefined;
  }

  /** The process has stopped. It writes and syncs nothing more. */
  end(): void {
    this.#native?.close();
    this.#native = undefined;
  }

  /** Begins a round if any log has requests. Called after each step of the process. */
  serve(): void {
    const disk = this.#native;
    if (disk === undefined || this.#isBusy) return;
    if (this.#isTickDue && this.#disk.trouble !== 'hung') this.#run(() => disk.tick(this.#device));
    this.#isTickDue = false;
    this.#writtenBytes = 0;
    this.#isBusy = this.#run(() => disk.write(this.#device));
    // A refused write starts no round, but the shortage has to be reported.
    if (this.#wasRefused) this.process.after(0, 'io', () => this.#native === disk && this.takeEvents());
    this.#wasRefused = false;
    if (!this.#isBusy) return;
    this.#disk.complete(this.process, this.#writtenBytes, () => {
      this.#isBusy = false;
      if (this.#native !== disk) return;
      this.#run(() => disk.settle(this.#device));
      this.takeEvents();
      this.process.worker.logDriver.wake();
    });
  }

  /** A block of this log was written, and is not synced yet. Deliberate defects replace this method. */
  written(_log: WatchedLog): void {}

  protected override start(): Running {
    const disk = native.diskOpen(this.options.keyspace, undefined);
    this.#native = disk;
    this.#scheduleTick(disk);
    return { disk, stop: () => this.end() };
  }

  protected override requested(): void {
    this.process.after(0, 'io', () => {});
  }

  #scheduleTick(disk: NativeDisk): void {
    this.process.after(limits.everysecSyncMs, 'io', () => {
      if (this.#native !== disk) return;
      this.#isTickDue = true;
      this.#scheduleTick(disk);
    });
  }

  #run<T>(call: () => T): T {
    const result = call();
    for (const note of this.#seen.splice(0)) note();
    return result;
  }

  readonly #device: TestDevice = {
    write: (fd, bytes, offset, path) => {
      const result = this.#disk.write(fd, bytes, offset);
      this.#wasRefused ||= result < 0;
      if (result < 0) return result;
      const log = this.#logOf(path);
      this.#writtenBytes += bytes.length;
      if (log !== undefined && offset > 0)
        this.#seen.push(
          () => log.durable.append(bytes),
          () => this.written(log),
        );
      return result;
    },
    sync: (fd, path) => {
      const log = this.#logOf(path);
      if (log !== undefined) this.#seen.push(() => log.durable.synced());
      return this.#disk.sync(fd);
    },
  };

  #logOf(path: string): WatchedLog | undefined {
    return path.endsWith('.log') ? this.#watched.get(dirname(path)) : undefined;
  }
}
