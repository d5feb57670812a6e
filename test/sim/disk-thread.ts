import { EventEmitter } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { limits } from '../../src/limits.js';
import type { DiskReply, DiskRequest, FsyncMode } from '../../src/log/disk-protocol.js';
import { LogFile, type LogFileOptions } from '../../src/log/log-file.js';
import { check } from './checkers/violation.js';
import type { Disk } from './disk.js';
import type { DurableLog } from './durable-log.js';
import type { Peer } from './peer.js';
import type { Process } from './process.js';

type PortOptions = Required<Pick<LogFileOptions, 'disk' | 'fsync' | 'bootId'>>;

/** The log of one shard, and the port that the process uses for it. */
class Port extends EventEmitter {
  readonly #durable: DurableLog;
  readonly #options: PortOptions;
  readonly #serve: () => void;
  #requests: DiskRequest[] = [];
  #records: Uint8Array[] = [];
  log: LogFile | undefined;
  /** Replies that are sent after the next sync. */
  #replies: DiskReply[] = [];
  /** P1: whether a written request has to be synced before its reply, even with `everysec`. */
  #mustSync = false;

  constructor(options: PortOptions, durable: DurableLog, serve: () => void) {
    super();
    this.#durable = durable;
    this.#options = options;
    this.#serve = serve;
  }

  postMessage(request: DiskRequest): void {
    this.#requests.push(request);
    this.#serve();
  }

  close(): void {}

  /** Writes all waiting requests. Returns the number of bytes, or undefined if none waits. */
  write(): number | undefined {
    const requests = this.#requests;
    this.#requests = [];
    if (requests.length === 0) return undefined;
    const before = this.log?.bytes ?? 0;
    for (const request of requests) this.#handle(request);
    this.#flush();
    return Math.max(0, (this.log?.bytes ?? 0) - before);
  }

  /** Sends the replies, after a sync if they need one. */
  settle(): void {
    if (this.#options.fsync === 'always' || this.#mustSync) this.sync();
    for (const reply of this.#replies.splice(0)) this.emit('message', reply);
  }

  sync(): void {
    this.#mustSync = false;
    this.log?.sync();
    this.#durable.synced();
    const { lastIndex } = this.#durable;
    const found = this.log?.lastIndex ?? lastIndex;
    check(found === lastIndex, 'log on disk', () => `it ends at ${found}, not at ${lastIndex}`);
  }

  #handle(request: DiskRequest): void {
    this.#mustSync ||= request.type === 'mark' || (request.type === 'append' && request.sync);
    if (request.type === 'append') {
      this.#records.push(request.records);
      this.#replies.push({ type: 'durable', seq: request.seq });
      return;
    }
    this.#flush();
    if (request.type === 'open') this.#open(request);
    else if (request.type === 'compact') this.log?.compact(request.index);
    else if (request.type === 'mark') {
      this.log?.sync();
      this.log?.setMark(request.mark);
      this.log?.sync();
      this.#durable.setMark(request.mark);
      this.#replies.push({ type: 'durable', seq: request.seq });
    } else {
      this.log?.close();
      this.log = undefined;
      this.#replies.push({ type: 'closed' });
    }
  }

  #open({ dir, shard, clusterId, versions }: Extract<DiskRequest, { type: 'open' }>): void {
    const { log, ...recovered } = LogFile.open(dir, { shard, clusterId, versions, ...this.#options });
    this.log = log;
    this.#durable.recover(recovered);
    this.#replies.push({ type: 'opened', recovered });
  }

  #flush(): void {
    if (this.#records.length === 0) return;
    // A block is written only when the previous one is durable. Recovery can then distinguish an incomplete
    // write from damage.
    if (this.#options.fsync === 'always') this.log?.sync();
    this.log?.appendEncoded(this.#records);
    for (const records of this.#records) this.#durable.append(records);
    this.#records = [];
  }
}

/** The disk thread of one process: real log files, with simulated time for each write and sync. */
export class DiskThread {
  readonly #process: Process;
  readonly #disk: Disk;
  readonly #options: PortOptions;
  readonly #ports: Port[] = [];
  #isBusy = false;

  constructor(process: Process, { disk, clocks }: Peer, fsync: FsyncMode = 'always') {
    this.#process = process;
    this.#disk = disk;
    this.#options = { disk, fsync, bootId: clocks.bootId };
    if (fsync === 'everysec') this.#syncEachSecond();
  }

  #syncEachSecond(): void {
    this.#process.after(limits.everysecSyncMs, 'io', () => {
      for (const port of this.#ports) port.sync();
      this.#syncEachSecond();
    });
  }

  /** Returns the port for the log of a shard. */
  connect(durable: DurableLog): MessagePort {
    const port = new Port(this.#options, durable, () => this.#serve());
    this.#ports.push(port);
    return port as unknown as MessagePort;
  }

  /** Called when the process ends, and the thread with it. */
  end(): void {
    this.#disk.abandon(this.#ports.flatMap(({ log }) => log ?? []));
  }

  /** Writes and syncs all waiting requests together. */
  #serve(): void {
    if (this.#isBusy) return;
    const bytes = this.#ports.map((port) => port.write()).filter((written) => written !== undefined);
    if (bytes.length === 0) return;
    this.#isBusy = true;
    const duration = this.#disk.duration(bytes.reduce((sum, written) => sum + written, 0));
    this.#process.after(duration, 'io', () => {
      this.#isBusy = false;
      for (const port of this.#ports) port.settle();
      this.#serve();
    });
  }
}
