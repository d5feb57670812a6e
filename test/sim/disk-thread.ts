import { basename, dirname } from 'node:path';
import {
  DiskThread,
  type DiskThreadOptions,
  type LogWriter,
  type Running,
} from '../../src/disk/disk-thread.ts';
import { type NativeDisk, native, type TestDevice } from '../../src/native/addon.ts';
import { isZeros } from '../support/devices.ts';
import { check } from './checkers/violation.ts';
import type { Disk } from './disk.ts';
import type { DurableLog } from './durable-log.ts';
import type { Peer } from './peer.ts';
import type { Process } from './process.ts';

const READ_MS = 0.05;
/** With `everysec`, segments are so small that crashes often meet an unsynced rollover. */
const EVERYSEC = { segmentBytes: 2_000 };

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
  #openLogs = 0;
  #writtenBytes = 0;
  /** Whether the writer may have events although no round begins. */
  #mayHaveEvents = false;
  #isBusy = false;
  #isTickDue = false;

  constructor(process: Process, { disk, clocks }: Peer, options: DiskThreadOptions) {
    super({
      ...options,
      ...(options.fsync === 'everysec' && EVERYSEC),
      ...process.world.swarm.logFiles,
      bootId: clocks.bootId,
    });
    this.process = process;
    this.#disk = disk;
  }

  override async open(
    ...[location, ...rest]: Parameters<DiskThread['open']>
  ): ReturnType<DiskThread['open']> {
    const { shard, dir } = location;
    this.#openLogs++;
    const opened = await super.open(location, ...rest).catch((error) => {
      this.#openLogs--;
      throw error;
    });
    const receive = opened.writer.receive.bind(opened.writer);
    opened.writer.receive = (event) => {
      if (event.event === 'closed') this.#openLogs--;
      receive(event);
    };
    const durable = this.#disk.log(shard);
    durable.recover(opened.content);
    this.#watched.set(dir, { shard, writer: opened.writer, durable });
    return opened;
  }

  override get isRunning(): boolean {
    return this.#native !== undefined;
  }

  /** The thread also runs without a log, for a standby's lane. */
  get hasOpenLogs(): boolean {
    return this.isRunning && this.#openLogs > 0;
  }

  /** Whether the thread runs, and is between two rounds. */
  get isIdle(): boolean {
    return this.isRunning && !this.#isBusy;
  }

  /** The process has stopped. It writes and syncs nothing more. */
  end(): void {
    this.#native?.close();
    this.#native = undefined;
  }

  /** Begins a round if any log has requests. Called after each step of the process. */
  serve(): void {
    const disk = this.#native;
    if (disk === undefined) return;
    // Reads do not wait for the round. With tiny pages and slow syncs, a replay would take longer than a schedule.
    if (this.#disk.trouble !== 'hung' && disk.read())
      this.process.threads.after(READ_MS, 'io', () => this.#readsFinished());
    if (this.#isBusy) return;
    if (this.#isTickDue && this.#disk.trouble !== 'hung') disk.tick();
    this.#isTickDue = false;
    this.#startTasks(disk);
    this.#writtenBytes = 0;
    this.#isBusy = this.#run(() => disk.write(this.#device, this.process.now));
    // A refused write or a finished task starts no round, but its events have to be reported.
    if (this.#mayHaveEvents) this.process.after(0, 'io', () => this.#native === disk && this.takeEvents());
    this.#mayHaveEvents = false;
    if (!this.#isBusy) return;
    this.#disk.complete(this.process.threads, this.#writtenBytes, () => this.#finishRound(disk));
  }

  #readsFinished(): void {
    const { process } = this;
    if (process.borrowers?.isLent) process.borrowers.wakeDisk();
    else process.onWorker(() => process.worker.logDriver.wake());
  }

  #finishRound(disk: NativeDisk): void {
    const { process } = this;
    this.#isBusy = false;
    if (this.#native !== disk) return;
    this.#run(() => disk.settle(this.#device));
    const wasLent = process.borrowers?.isLent;
    process.borrowers?.advanceOnDiskThread();
    process.onWorker(() => {
      if (this.#native === disk) this.takeEvents();
      if (!wasLent) process.worker.logDriver.wake();
    });
  }

  /** A block of this log was written, and is not synced yet. Deliberate defects replace this method. */
  written(_log: WatchedLog): void {}

  protected override start(): Running {
    const disk = native.steppedDiskOpen(this.options.keyspace);
    this.#native = disk;
    this.#scheduleTick(disk);
    this.process.borrowers?.wakeDisk();
    return { disk, stop: () => this.end() };
  }

  protected override requested(): void {
    this.process.after(0, 'io', () => {});
  }

  #scheduleTick(disk: NativeDisk): void {
    this.process.threads.after(this.tickMs, 'io', () => {
      if (this.#native !== disk) return;
      this.#isTickDue = true;
      this.#scheduleTick(disk);
    });
  }

  /** Rounds continue during a task, whose syncs cover only what was written before it began. */
  #startTasks(disk: NativeDisk): void {
    for (const task of this.#run(() => disk.startTasks(this.#device))) {
      const { writes } = this.#disk;
      const device: TestDevice = { ...this.#device, sync: (fd, path) => this.#sync(fd, path, writes) };
      this.#disk.complete(this.process.threads, 0, () => {
        this.#run(() => disk.runTask(task, device));
        this.#mayHaveEvents = true;
      });
    }
  }

  /** A power failure would reveal a watermark that is ahead as damage, which a cluster then silently repairs. */
  #checkWatermark(dir: string): void {
    const { sequence, bytes } = native.logWatermark(dir).position;
    const isDurable = native.logPaths(dir).segments.every((path) => {
      const later = Number.parseInt(basename(path), 10) - sequence;
      return later > 0 || this.#disk.isDurable(path, later === 0 ? bytes : Number.POSITIVE_INFINITY);
    });
    check(isDurable, 'watermark', () => `byte ${bytes} of segment ${sequence} is not durable`);
  }

  #run<T>(call: () => T): T {
    const result = call();
    for (const note of this.#seen.splice(0)) note();
    return result;
  }

  readonly #device: TestDevice = {
    write: (fd, bytes, offset, path) => {
      const result = this.#disk.write(fd, bytes, offset, path);
      this.#mayHaveEvents ||= result < 0;
      if (result < 0 || isZeros(bytes)) return result;
      if (this.options.fsync === 'everysec' && basename(path) === 'watermark')
        this.#seen.push(() => this.#checkWatermark(dirname(path)));
      const [log, { writes }] = [this.#logOf(path), this.#disk];
      this.#writtenBytes += bytes.length;
      if (log !== undefined && offset > 0)
        this.#seen.push(
          () => log.durable.append(bytes, path, writes),
          () => this.written(log),
        );
      return result;
    },
    sync: (fd, path) => this.#sync(fd, path, this.#disk.writes),
  };

  #sync(fd: number, path: string, upTo: number): number {
    const log = this.#logOf(path);
    if (log !== undefined) this.#seen.push(() => log.durable.synced(path, upTo));
    return this.#disk.sync(fd, upTo);
  }

  #logOf(path: string): WatchedLog | undefined {
    return path.endsWith('.wal') ? this.#watched.get(dirname(path)) : undefined;
  }
}
