import { availableParallelism } from 'node:os';
import { dirname } from 'node:path';
import { addDuration, type Durations } from '../../base/histogram.ts';
import { codeOf } from '../../base/kinds.ts';
import { DiskThread, type DiskThreadOptions } from '../../disk/disk-thread.ts';
import type { VersionRange } from '../../disk/entry-version.ts';
import { removedPath } from '../../disk/snapshot-files.ts';
import { type NativeLogs, native } from '../../native/addon.ts';
import { fsyncDirectory, rename, unlinkOpenFile } from '../../platform/files.ts';
import { openPrivate } from '../../platform/private-files.ts';
import { directoryId } from '../../platform/system.ts';
import { Rules } from '../../raft/rules.ts';
import type { Debug, Limits } from '../../raft/types.ts';
import { checkRdb, loadFile, saveSnapshot, type Watched } from '../../rdb/index.ts';
import { translated } from '../../rdb/native-jobs.ts';
import { loadStream, saveStream } from '../../rdb/streams.ts';
import { openArchive } from '../archive/thread.ts';
import { type Clock, processClock } from '../clock.ts';
import { StateMachine } from '../shard/state-machine.ts';
import type { ShardTimings } from '../timings.ts';

/** An open snapshot file. */
export interface OpenFile {
  stat(): Promise<{ readonly size: number }>;
  read(
    buffer: Buffer,
    offset: number,
    length: number,
    position: number,
  ): Promise<{ readonly buffer: Buffer; readonly bytesRead: number }>;
  /** Writes all bytes at the current position. */
  writeFile(bytes: Uint8Array): Promise<void>;
  sync(): Promise<void>;
  close(): Promise<void>;
}

/** The I/O operations that snapshots need. */
export interface SnapshotIo {
  open(path: string, flags: 'r' | 'w'): Promise<OpenFile>;
  rename(from: string, to: string): Promise<void>;
  /** Does nothing if the file does not exist. */
  remove(path: string): Promise<void>;
  /** Fsyncs a directory, which makes its entries durable. */
  syncDirectory(path: string): Promise<void>;
  /** Writes the keys of a keyspace to a file. */
  readonly save: typeof saveSnapshot;
  /** Replaces the contents of a keyspace with the keys in a file. */
  load(
    path: string,
    keyspace: number,
    watched?: Watched,
  ): Promise<{ readonly aux: readonly (readonly [string, string])[] }>;
  /** Reads a whole file in constant memory, and rejects if it is damaged. */
  check(path: string, watched: Watched): Promise<unknown>;
  /** Streaming variants of `save` and `load`, which need no file. */
  readonly saveStream: typeof saveStream;
  readonly loadStream: typeof loadStream;
  /** Whether a snapshot of the keyspace is in progress. There can be only one at a time. */
  isSaving(keyspace: number): boolean;
}

/** The clocks, files and native functions that the shards of a worker use. The simulator replaces them. */
export interface Platform {
  readonly clock: Clock;
  readonly io: SnapshotIo;
  /** Starts each line with the name of this process. */
  readonly debug?: Debug | undefined;
  /** The cluster versions that this release supports. */
  readonly versions: VersionRange;
  /** How many shards load their snapshots concurrently at startup. Default: 1. */
  readonly parallelism?: number;
  /** The rules and limits of the Raft core. */
  readonly raft: { readonly rules: Rules; readonly limits: Partial<Limits> };
  /**
   * Lets reads under a read lease wait for in-flight entries (rule F8) even with `fsync: 'always'`. The simulator needs
   * this because it syncs every entry. Default: false.
   */
  readonly readsWaitForSyncs?: boolean;
  /** Whether the disk thread may advance the logs (rule G11). It reads the real clocks. Default: false. */
  readonly lendsLogs?: boolean;
  /** Returns a client for the bucket or directory in `backup.archive`. It makes no request until it is first used. */
  readonly openArchive: typeof openArchive;
  /**
   * Returns an id that tells this data directory apart from any copy of it, until the machine reboots. Backups record
   * the id, so that a process restarted on the same directory knows that the previous uploader has stopped (rule B4).
   */
  readonly directoryIdOf: (dir: string) => string | undefined;
  /**
   * The cluster id of each process seen so far, by `runId` (a random id per process start). Carried over when this
   * process reopens its shards after acquiring or releasing the data directory's lock, so that it still recognizes
   * those processes' backup uploads as its own cluster's (rule B4).
   */
  readonly knownRuns?: ReadonlyMap<string, string>;
  /** Maximum combined log size retained for entries that are not archived yet (rule B2). Default: 256 MiB. */
  readonly archiveKeptBytesMax?: number | undefined;
  /** Returns the logs of the store that has `keyspace` as its first shard. */
  logs(keyspace: number | undefined): NativeLogs;
  /** Returns the writer of the log files. It starts no thread before a log is opened. */
  disk(options: DiskThreadOptions): DiskThread;
  /** Returns the state machine with this id. */
  machine(keyspace: number): StateMachine;
}

/** The file system of this machine. */
export const systemIo: SnapshotIo = {
  open: openPrivate,
  rename,
  remove: (path) =>
    unlinkOpenFile(path, removedPath(path)).catch((error) => {
      if (codeOf(error) !== 'ENOENT') throw error;
    }),
  syncDirectory: fsyncDirectory,
  save: saveSnapshot,
  load: loadFile,
  check: (path, watched) => checkRdb(path, { ...watched, tmpDir: dirname(path) }),
  saveStream,
  loadStream,
  isSaving: (keyspace) => translated(() => native.snapshotBusy([keyspace])),
};

/** The real clocks, files and state machines of this process. */
export const processPlatform: Platform = {
  clock: processClock,
  io: systemIo,
  parallelism: availableParallelism(),
  versions: native.clusterVersions,
  raft: { rules: new Rules(), limits: {} },
  lendsLogs: true,
  openArchive,
  directoryIdOf: directoryId,
  logs: (keyspace) => native.logsOpen(keyspace),
  disk: (options) => new DiskThread(options),
  machine: (keyspace) => new StateMachine(keyspace),
};

/** Wraps the platform's snapshot I/O to record the duration of each successful save and load. */
export function timedIo({ io, clock }: Platform, timings: ShardTimings | undefined): SnapshotIo {
  if (timings === undefined) return io;
  const timed = <T>(durations: Durations, start: () => Promise<T>): Promise<T> => {
    const startedAtMs = clock.now();
    const work = start();
    const record = () => addDuration(durations, clock.now() - startedAtMs);
    // Catch-all: the caller awaits `work`.
    work.then(record, () => {});
    return work;
  };
  const timedStream = <S extends { ended: Promise<unknown> }>(durations: Durations, stream: S): S => {
    void timed(durations, () => stream.ended);
    return stream;
  };
  return {
    ...io,
    save: (...args) => timed(timings.save, () => io.save(...args)),
    load: (...args) => timed(timings.load, () => io.load(...args)),
    saveStream: (...args) => timedStream(timings.save, io.saveStream(...args)),
    loadStream: (...args) => timedStream(timings.load, io.loadStream(...args)),
  };
}
