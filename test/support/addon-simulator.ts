// Generated from native/src by `npm run addon-types`. Do not edit.

import type { NativeEntry } from '../../src/raft/native-log.ts';

declare module '../../src/native/addon-generated.ts' {
  export interface TakenRecord {
    readonly hardState?: LogHardState;
    readonly entry?: NativeEntry;
  }
  export interface WokenThreads {
    readonly disk: boolean;
    readonly worker: boolean;
  }
  export interface NativeDisk {
    /** Reads the entries that the logs have asked for. Returns false if no read has finished. */
    read(): boolean;
    /** Makes one write in each log with requests. Returns false if there was nothing to do. */
    write(device: TestDevice, nowMs: number): boolean;
    /** Syncs and acknowledges these writes. */
    settle(device: TestDevice): void;
    /**
     * Returns the ids of the background syncs and removals that begin now. Not between `write` and
     * `settle`.
     */
    startTasks(device: TestDevice): Array<number>;
    /** Runs one of these tasks. The next `write` sees its result. */
    runTask(task: number, device: TestDevice): void;
    /**
     * Schedules the work that is due periodically, and lets the next `write` retry after a
     * shortage.
     */
    tick(): void;
  }
  export interface NativeLogQueue {
    /** For a test that acts as the disk: removes the queued records. */
    takeRecords(): Array<TakenRecord>;
    /** For such a test: the requests up to this number are finished. */
    finish(number: number): void;
  }
  export interface NativeLaneSocket {
    /** Returns whether a simulated socket would have woken the disk thread since the last call. */
    takeEvent(): boolean;
  }
  export interface NativeLogs {
    /** Whether wake-ups go to the disk thread. False once a borrower has handed the logs back. */
    isLent(): boolean;
    /** Does what the disk thread does between two rounds. Returns when that thread wakes by itself. */
    stepDiskThread(now: number, wallMs: number, hasLaneEvent: boolean): number;
    /** The apply thread of `shard` ends its entry, and runs what a loan has queued behind it. */
    stepApplyThread(now: number, wallMs: number, shard: number): void;
    /** Returns the threads that the loan has woken since the last call. */
    takeWakeUps(): WokenThreads;
    /** While set, calls leave the logs lent. Setting it refreshes the fields. */
    setPeeking(isPeeking: boolean): void;
  }
  export interface NativeShardLog {
    /** The next entry with requests evicts this key. */
    evictNext(key: string): void;
    /** For a test that acts as the disk: adds a durable entry at startup. */
    recover(term: number, kind: number, data: Uint8Array): void;
    /** Returns the size of the entries in memory. */
    memoryBytes(): number;
  }
  export interface GeneratedExports {
    /** Like `diskOpen`, but there is no thread, and the test calls each step. `close` drops the logs like a crash. */
    steppedDiskOpen(machine?: number | undefined | null): NativeDisk;
    /** Returns a queue without a disk, for tests. */
    logQueueOpen(): NativeLogQueue;
    /** Returns both ends of a connection that buffers `capacity` bytes in each direction. */
    laneSocketsSimulated(capacity: number): [NativeLaneSocket, NativeLaneSocket];
    /** Like `logsOpen`, but the logs leave each entry to the driver, and read no real time. */
    steppedLogsOpen(machine?: number | undefined | null): NativeLogs;
    /** Like `machineOpenPage`, but only this process can attach. That works on every system. */
    machineOpenPrivatePage(id: number, name: string, commit: number): void;
    /** Replaces the lease clock by which reads and intents are judged, until the next call. */
    machineSimulateClock(id: number, nowMs: number): void;
    /** Marks the keys that the entry at `index` can change. */
    machineMarkDirty(id: number, index: number, payload: Uint8Array): void;
    /** Returns the digest of one of 64 slices of the keyspace, as 32 hexadecimal digits. Must be called between two entries. */
    machineDigestSlice(id: number, slice: number): string;
  }
}
