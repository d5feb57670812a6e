import {
  closeSync,
  fstatSync,
  fsyncSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { ioError } from '../../src/base/errors.ts';
import { systemError } from '../../src/base/system-error.ts';
import type { OpenFile, SnapshotIo } from '../../src/cluster/shard/platform.ts';
import { type NativeJob, type NativeRdbSnapshot, native } from '../../src/native/addon.ts';
import { step } from '../../src/rdb/corrupt.ts';
import type { saveSnapshot, Watched } from '../../src/rdb/index.ts';
import type { SnapshotToSave } from '../../src/rdb/save.ts';
import type { LoadStream, SaveStream } from '../../src/rdb/streams.ts';
import type { Disk } from './disk.ts';
import type { Process } from './process.ts';

/** How often a save looks whether an earlier one of the same keyspace has ended. */
const LOOK_EVERY_MS = 2;
/** Snapshots are small here. With chunks of this size, faults meet their streams in the middle. */
const STREAM_CHUNK_BYTES = 100;
const sleeper = new Int32Array(new SharedArrayBuffer(4));

/** Snapshot files of one process: real files and the native RDB codec, with virtual time for each operation. */
export class VirtualSnapshotFiles implements SnapshotIo {
  readonly #process: Process;
  readonly #disk: Disk;
  readonly #descriptors = new Set<number>();
  readonly #snapshots = new Set<NativeRdbSnapshot>();
  readonly #loads = new Set<NativeJob<object>>();

  constructor(process: Process, disk: Disk) {
    this.#process = process;
    this.#disk = disk;
  }

  /** The process has ended: the system closes its files. */
  end(): void {
    for (const descriptor of this.#descriptors) closeSync(descriptor);
    for (const snapshot of this.#snapshots) snapshot.drop();
    for (const job of this.#loads) job.cancel();
  }

  readonly open = (path: string, flags: 'r' | 'w'): Promise<OpenFile> => {
    return this.#work(0, () => this.#opened(openSync(path, flags)));
  };

  readonly rename = (from: string, to: string): Promise<void> => {
    return this.#work(0, () => renameSync(from, to));
  };

  readonly remove = (path: string): Promise<void> => {
    return this.#work(0, () => rmSync(path, { force: true }));
  };

  readonly syncDirectory = (_path: string): Promise<void> => {
    return this.#work(0, () => {});
  };

  readonly save: typeof saveSnapshot = async (_keyspaces, take, { signal, onProgress } = {}) => {
    this.#disk.checkSpace();
    let taken = take();
    while (taken === undefined) {
      await new Promise<void>((resolve) => this.#process.after(LOOK_EVERY_MS, 'timers', resolve));
      signal?.throwIfAborted();
      taken = take();
    }
    const saved = taken;
    const { snapshot } = saved;
    this.#snapshots.add(snapshot);
    if (this.#disk.snapshotSeconds > 0) await this.#crawl(onProgress);
    return this.#work(0, () => {
      this.#snapshots.delete(snapshot);
      return write(saved);
    });
  };

  async load(path: string, keyspace: number, { onProgress }: Watched = {}): ReturnType<SnapshotIo['load']> {
    if (this.#disk.snapshotSeconds > 0) await this.#crawl(onProgress);
    return this.#work(0, () => {
      this.#disk.onLoad?.(path);
      return resultOf(native.loadJob(keyspace, path), path);
    });
  }

  readonly check = (path: string): Promise<void> => {
    return this.#work(0, () => {
      this.#disk.checks++;
      const tool = new native.RdbCheck(dirname(path));
      step(path, tool, () => [tool.push(readFileSync(path)), tool.finish()]);
    });
  };

  async #crawl(onProgress: Watched['onProgress']): Promise<void> {
    const { snapshotSeconds } = this.#disk;
    for (let second = 0; second < snapshotSeconds; second++) {
      onProgress?.(second, snapshotSeconds);
      await this.#work(1_000 * this.#disk.bytesPerMs, () => {});
    }
  }

  readonly isSaving = (keyspace: number): boolean => {
    return native.snapshotBusy([keyspace]);
  };

  /** All keys are encoded at one instant, because the pace of native threads does not follow from the seed. */
  saveStream(snapshot: NativeRdbSnapshot): SaveStream {
    this.#snapshots.add(snapshot);
    let rest: Buffer | undefined;
    const encoded = this.#work(0, () => {
      this.#snapshots.delete(snapshot);
      rest = encode(snapshot);
    });
    const read = (): Buffer => {
      const chunk = rest?.subarray(0, STREAM_CHUNK_BYTES) ?? Buffer.alloc(0);
      rest = rest?.subarray(chunk.length);
      return chunk;
    };
    return {
      ended: encoded,
      read: () => encoded.then(() => this.#work(STREAM_CHUNK_BYTES, read)),
      bufferedBytes: () => 0,
      close: () => encoded,
    };
  }

  /** The native job runs in real time. Nothing depends on that, because it changes no key before the commit. */
  loadStream(keyspace: number, sizeBytes: number, name: string): LoadStream {
    const pipe = new native.RdbPipe();
    const job = native.loadPipeJob(keyspace, pipe, sizeBytes);
    this.#loads.add(job);
    let commit = (): void => {};
    const load = () => {
      this.#loads.delete(job);
      pipe.end();
      return resultOf(job, name);
    };
    const ended = new Promise<void>((resolve) => {
      commit = resolve;
    }).then(() => this.#work(0, load));
    return {
      ended,
      write: (bytes) => this.#work(bytes.length, () => pipe.write(bytes)),
      commit,
      close: async () => {
        this.#loads.delete(job);
        job.cancel();
      },
    };
  }

  #opened(descriptor: number): OpenFile {
    this.#descriptors.add(descriptor);
    return {
      stat: () => this.#work(0, () => ({ size: fstatSync(descriptor).size })),
      read: (buffer, offset, length, position) =>
        this.#work(length, () => ({
          buffer,
          bytesRead: readSync(descriptor, buffer, offset, length, position),
        })),
      writeFile: (bytes) =>
        this.#work(bytes.length, () => {
          this.#disk.checkSpace();
          writeFileSync(descriptor, bytes);
        }),
      sync: () => this.#work(0, () => fsyncSync(descriptor)),
      close: async () => {
        if (this.#descriptors.delete(descriptor)) closeSync(descriptor);
      },
    };
  }

  /** Does the work when its time has passed. A process that ends before never learns of it. */
  #work<T>(bytes: number, work: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      this.#disk.complete(this.#process, bytes, () => {
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
    });
  }
}

/** Saves a snapshot while virtual time stands still. */
function write({ snapshot, path, inPlace = false }: SnapshotToSave) {
  const saved = resultOf(snapshot.save(path, 0, inPlace, 0), path);
  snapshot.drop();
  return { ...saved, durationMs: 0 };
}

/** Returns the bytes of a snapshot, as they come out of a native pipe, while virtual time stands still. */
function encode(snapshot: NativeRdbSnapshot): Buffer {
  const pipe = new native.RdbPipe();
  const job = snapshot.stream(pipe, 0);
  const pieces: Buffer[] = [];
  while (job.isRunning || pipe.bytes > 0) {
    const piece = Buffer.alloc(pipe.bytes);
    if (pipe.read(piece) > 0) pieces.push(piece);
    else Atomics.wait(sleeper, 0, 0, 0.05);
  }
  resultOf(job, 'a stream');
  snapshot.drop();
  return Buffer.concat(pieces);
}

/** Waits for a native job while virtual time stands still. */
function resultOf<T extends object>(job: NativeJob<T>, path: string): T {
  while (job.isRunning) Atomics.wait(sleeper, 0, 0, 0.05);
  const result = job.result();
  if (result === null) throw new Error(`${path}: the job was cancelled`);
  if ('errno' in result) throw ioError(systemError(result.errno, result.syscall), path);
  return result;
}
