// Generated from native/src by `npm run addon-types`. Do not edit.

import type { Shortage } from '../base/shortage.ts';
import type { NativeEntry, NativeLog } from '../raft/native-log.ts';
import type { MaxMemoryPolicy } from './addon.ts';

/** The meaning of the name in a subscription. */
export const Topic = {
  /** A channel of `SUBSCRIBE`. */
  channel: 0,
  /** A pattern of `PSUBSCRIBE`. */
  pattern: 1,
  /** A channel of `SSUBSCRIBE`. */
  shardChannel: 2,
  /** A key in a client-side cache. Its first change ends the subscription. */
  key: 3,
  /** The start of the keys in a client-side cache. */
  prefix: 4,
  /** Changes of all keys at once. The name is empty. */
  flush: 5,
} as const;
export type Topic = (typeof Topic)[keyof typeof Topic];

/** The statistics of a command. See `CommandCounts`. */
export interface CommandStatistics {
  /** In lower case, such as `get` or `client|list`. */
  readonly name: string;
  /** Calls that have run, including the failed ones. */
  readonly calls: number;
  /** The total time of these calls. */
  readonly micros: number;
  readonly failed: number;
  /** Calls that were refused before they could run. */
  readonly rejected: number;
  /** The buckets that are not empty, in ascending order. */
  readonly histogram: ReadonlyArray<readonly [microsMax: number, calls: number]>;
}

/** See `Traffic`. */
export interface TrafficReport {
  readonly commands: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
}

/** The totals of all commands. */
export interface ActivityReport {
  readonly total: TrafficReport;
  /** The average of the last 1.6 seconds. */
  readonly perSecond: TrafficReport;
  readonly errors: ReadonlyArray<readonly [code: string, count: number]>;
  readonly errorReplies: number;
  /** The numbers of reads from connections, and of writes to them. */
  readonly reads: number;
  readonly writes: number;
  readonly slowLogLength: number;
  /** The samples of the latency monitor, with the oldest first. */
  readonly spikes: ReadonlyArray<readonly [atSeconds: number, ms: number]>;
  readonly worstSpikeMs: number;
}

/** An entry of the slow log. */
export interface SlowReport {
  readonly id: number;
  readonly atSeconds: number;
  readonly micros: number;
  /** The shortened request, with one character for each byte. */
  readonly argv: ReadonlyArray<string>;
  /** The address, a space and the name. */
  readonly client: string;
}

/** Which commands are slow. See `Thresholds`. */
export interface SlowThresholds {
  /** `slowlog-log-slower-than`. */
  readonly slowMicros: number;
  /** `slowlog-max-len`. */
  readonly entriesMax: number;
  /** `latency-monitor-threshold`. */
  readonly spikeMs: number;
}

/** The counters of a shard. They include the commands of the application and of the log. */
export interface KeyspaceCounters {
  readonly hits: number;
  readonly misses: number;
  readonly changes: number;
  /** The largest sample of the memory. The cron thread takes one at most a second after a write. */
  readonly peakBytes: number;
  readonly scripts: number;
  readonly libraries: number;
  readonly functions: number;
  readonly scriptBytes: number;
  readonly libraryBytes: number;
  readonly luaBytes: number;
  /** The time of the searches for expired keys, and the number of those that have left some. */
  readonly sweepMs: number;
  readonly unfinishedSweeps: number;
  /** The time above the memory limit: in the present period, and in all periods. */
  readonly exceededMs: number;
  readonly totalExceededMs: number;
  /** The keys in all client-side caches of the store. */
  readonly trackedItems: number;
}

/** A replica in `BacklogState`. */
export interface BacklogReplica {
  /** The announced address. */
  readonly address: string;
  /** The acknowledged offset. */
  readonly offset?: number;
  /** The age of the acknowledgement. */
  readonly lagSeconds?: number;
}

/** The state of a backlog. */
export interface BacklogState {
  /** The replication id. Empty while writes are not recorded. */
  readonly id: string;
  /** The offset of the oldest byte. */
  readonly start: number;
  /** The offset after the newest byte. */
  readonly end: number;
  /** See `Backlog::capacity`. */
  readonly capacity: number;
  /** The attached replicas. */
  readonly replicas: ReadonlyArray<BacklogReplica>;
}

/** Selects keys. */
export interface KeyQuery {
  readonly database: number;
  readonly prefix: Buffer;
  /** A glob pattern for the whole name. */
  readonly pattern?: Buffer;
  /** Glob patterns of which one must match, from the ACL. Default: all keys are allowed. */
  readonly allowed?: ReadonlyArray<Buffer>;
  /** The results of `TYPE` that are wanted. */
  readonly types: ReadonlyArray<string>;
  /** The approximate number of keys to look at, including those that do not match. */
  readonly count: number;
  /** Longer names are cut. */
  readonly nameBytesMax: number;
}

/** Some keys. They are packed, because an object for each key would take longer than reading it. */
export interface KeyBatch {
  /** The names, without separators. */
  readonly names: Buffer;
  /** Four numbers for each key: the whole length of its name, its index in `types`, its memory, and its `PTTL`. */
  readonly facts: Float64Array;
  /** The cursor for the next call, or 0 after the last key. */
  readonly cursor: number;
  /** The part of the shard that has been read, from 0 to 1. */
  readonly done: number;
}

/** Selects a part of a value. Hashes and sets are in the order of insertion. See `Window`. */
export interface ValueWindow {
  /** For a stream, the smallest id, such as `0-0`. */
  readonly fromId: string;
  /** The number of elements to skip. */
  readonly skip: number;
  /** The greatest number of elements. There are fewer if their cells are long. */
  readonly rows: number;
  /** The first byte of each cell, and the greatest number of its bytes. */
  readonly offset: number;
  readonly cellBytes: number;
}

/** An element, such as a field and its value. A string has one row with one cell. See `Row`. */
export interface ValueRow {
  readonly cells: ReadonlyArray<readonly [selected: Buffer, wholeLength: number]>;
  /** The number of further cells of a stream entry. */
  readonly omitted: number;
}

/** A key with a part of its value. */
export interface ValuePart {
  readonly typeName: string;
  readonly encoding: string;
  readonly memory: number;
  /** -1 without an expiry. */
  readonly ttlMs: number;
  /** The bytes of a string, or the number of elements. */
  readonly length: number;
  readonly rows: ReadonlyArray<ValueRow>;
  readonly hasMore: boolean;
}

/** The option `limits`. `CollectionLimits` in `src/native/collection-limits.ts` describes the fields to users. */
export interface NativeCollectionLimits {
  readonly hashMaxListpackEntries: number;
  readonly hashMaxListpackValue: number;
  readonly setMaxIntsetEntries: number;
  readonly setMaxListpackEntries: number;
  readonly setMaxListpackValue: number;
  readonly zsetMaxListpackEntries: number;
  readonly zsetMaxListpackValue: number;
  readonly listMaxListpackSize: number;
  readonly hllSparseMaxBytes: number;
  readonly streamNodeMaxBytes: number;
  readonly streamNodeMaxEntries: number;
  readonly luaTimeLimit: number;
}

/** The content of a log. */
export interface NativeLogContent {
  readonly hardState: LogHardState;
  readonly base: LogEntryId;
  readonly entries: NativeLogEntries;
  readonly droppedBytes: number;
}

/** The content of the file `watermark` of a log. */
export interface Watermark {
  /** The log is durable at least up to here. */
  readonly position: LogPosition;
  /**
   * With `everysec`, the start of the operating system in which the log was written. After a reboot, acknowledged
   * writes after `position` can be missing. Undefined if all acknowledged writes are durable.
   */
  readonly unsyncedBoot?: string;
}

export interface LogPaths {
  readonly segments: ReadonlyArray<string>;
  readonly watermark?: string;
}

export interface LogSalvage {
  readonly content: NativeLogContent;
  readonly missingBytes: number;
}

/** `Event` in `native/src/disk/writer.rs` describes each kind. */
export interface NativeDiskEvent {
  readonly event: 'opened' | 'finished' | 'failed' | 'closed' | 'shortage' | 'crashed';
  readonly log?: number;
  readonly content?: NativeLogContent;
  readonly failure?: NativeDiskFailure;
  readonly shortage?: Shortage;
}

/** Where the log of a shard is, and what its files must match. */
export interface NativeLogLocation {
  readonly dir: string;
  readonly shard: number;
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
}

/** How a log is written. */
export interface NativeWriteOptions {
  /** Whether commands are acknowledged before they are synced, as with `everysec`. */
  readonly isUnsynced: boolean;
  /** The size at which a segment is closed. */
  readonly segmentBytes: number;
  /** The current start of the operating system, as 32 hexadecimal digits. */
  readonly bootId: string;
  /** The size of the runs of blocks in which entries are read back. */
  readonly pageBytes: number;
  /** W3: in a promotion, the last entry that the standby has applied. The log need not be verified up to there. */
  readonly applied?: number;
}

/** A position in a log: the end of a block or of a segment header. */
export interface LogPosition {
  /** The sequence number of the segment. */
  readonly sequence: number;
  /** The offset in the segment. */
  readonly bytes: number;
  /** The CRC of the block or header that ends at the position. */
  readonly crc: number;
}

export interface LogEntryId {
  readonly index: number;
  readonly term: number;
}

export interface LogHardState {
  readonly term: number;
  readonly vote: number;
}

export interface NativeNewEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: number;
  readonly data: Uint8Array;
}

/** A term and a vote, or an entry. */
export interface NativeRecord {
  readonly hardState?: LogHardState;
  readonly entry?: NativeNewEntry;
}

/** What a function throws if it fails because of a file. `native/src/disk/error.rs` describes each kind. */
export interface NativeDiskFailure {
  readonly failure: 'corrupt' | 'newerFormat' | 'foreign' | 'io' | 'moved' | 'inUse' | 'invalid';
  readonly path: string;
  /** The reason, or for `io` the verb of the operation. */
  readonly text: string;
  /** The offset of the damage, the format, or the negative `errno`. */
  readonly number: number;
}

/**
 * Replaces the writes and syncs of a log in a test. Each function returns a negative `errno` if it fails. Not on
 * Windows.
 */
export interface TestDevice {
  /** Returns the number of bytes written, which can be less than all. */
  readonly write: (this: void, fd: number, bytes: Buffer, offset: number, path: string) => number;
  readonly sync: (this: void, fd: number, path: string) => number;
}

/** A failed system call. */
export interface SystemError {
  /** The negative error number. */
  readonly errno: number;
  /** The name of the system call. */
  readonly syscall: string;
}

/** A saved file. */
export interface NativeSaved {
  /** Size of the file. All bytes are on the disk. */
  readonly bytes: number;
  /** Number of keys. */
  readonly keys: number;
}

/** The result of a load. See `LoadStats`. */
export interface NativeLoaded {
  /** Keys loaded. */
  readonly keys: number;
  /** Expired keys, which were skipped. */
  readonly expired: number;
  /** Empty collections, which were skipped. */
  readonly empty: number;
  /** Records of module data, which were skipped. */
  readonly moduleData: number;
  /** Keys that a keyspace cannot store, which were skipped. */
  readonly unsupported: UnsupportedKeys;
  /** Auxiliary fields, in the order of the file. */
  readonly aux: ReadonlyArray<readonly [string, string]>;
  /** Size of the file up to the end of its checksum. */
  readonly bytes: number;
}

/** Selects keys of a file. All conditions must hold. */
export interface NativeRdbFilter {
  /** A glob pattern, as in `SCAN ... MATCH`. */
  readonly pattern?: string | Uint8Array;
  /** The types, as `TYPE` returns them. */
  readonly types?: ReadonlyArray<string>;
  /** The database. */
  readonly db?: number;
}

/** A key that holdfast cannot store. */
export interface UnsupportedKey {
  /** The number of its database in the file. */
  readonly db: number;
  /** The first 256 bytes of the key as UTF-8. Invalid bytes are replaced. */
  readonly key: string;
  /** What the value is, such as `an array`. */
  readonly reason: string;
}

/** The keys of an RDB file that holdfast cannot store. */
export interface UnsupportedKeys {
  /** Number of all such keys. */
  readonly count: number;
  /** The first 100 of them, in file order. */
  readonly keys: ReadonlyArray<UnsupportedKey>;
}

/** Options for requests. See `RequestOptions`. */
export interface NativeRdbRequestOptions {
  /** Selects keys. */
  readonly filter?: NativeRdbFilter;
  /** Prefix for all keys. */
  readonly prefix?: string | Uint8Array;
  /** The newest RDB version that the receiver can read. Newer values are converted. */
  readonly version?: number;
  /**
   * Return a record with slot 65535 for each key that cannot be sent. Its content is the key, a code and the reason.
   * Default: false, such a key is an error.
   */
  readonly namesRefused?: boolean;
  /** Whether the receiver is Redis or Valkey, which may support more values than holdfast. */
  readonly isRedis?: boolean;
  /** Whether keys that a keyspace cannot store are skipped. */
  readonly skipUnsupported?: boolean | undefined;
  /** Whether function libraries become records with the slot `LIBRARY_SLOT`. */
  readonly withLibraries?: boolean;
  /** Keys that have expired at this Unix time in milliseconds are skipped, so 0 skips none. Default: the wall clock. */
  readonly nowMs?: number;
}

/** The numbers of converted and skipped keys. See `RequestStats`. */
export interface NativeRdbRequestStats {
  /** Requests. */
  readonly keys: number;
  /** Expired keys. */
  readonly expired: number;
  /** Empty collections. */
  readonly empty: number;
  /** Keys that the filter excludes. */
  readonly unwanted: number;
  /** Keys that cannot be sent. */
  readonly refused: number;
  /** Function libraries, which are not sent. */
  readonly functions: number;
  /** Records of module data, which are not sent. */
  readonly moduleData: number;
  /** Keys that a keyspace cannot store, and which are not sent. */
  readonly unsupported: UnsupportedKeys;
}

/** Options for joined files. See `JoinOptions`. */
export interface RdbJoinOptions {
  /** Whether the files have the format of Valkey. */
  readonly isValkey: boolean;
  /** The newest RDB version of the files. */
  readonly version: number;
  /** Auxiliary fields. */
  readonly aux: ReadonlyArray<readonly [string, string | Uint8Array]>;
  /** Selects keys. */
  readonly filter?: NativeRdbFilter;
  /** Whether the function libraries of all files but the first are dropped. */
  readonly onlyFirstLibraries: boolean;
}

/** A defect of a file. */
export interface RdbFault {
  /** Offset in the file. */
  readonly offset: number;
  /** A description without a full stop. */
  readonly reason: string;
}

/** Options of an inspection. */
export interface RdbInspectOptions {
  /** Number of the biggest keys to report. */
  readonly biggest: number;
  /** Whether to count keys by slot. */
  readonly slots: boolean;
}

/** The properties of a valid file. */
export interface RdbChecked {
  /** The word with which the file begins. */
  readonly format: 'REDIS' | 'VALKEY';
  /** RDB version. */
  readonly version: number;
  /** `disabled`: the file contains 0; `none`: its version has no checksum. */
  readonly checksum: 'right' | 'disabled' | 'none';
  /** Number of keys. */
  readonly keys: number;
  /** Number of keys in other databases than 0. */
  readonly otherDatabases: number;
  /** The highest number of a database with keys, or 0 without keys. */
  readonly lastDatabase: number;
  /** Number of function libraries. */
  readonly functions: number;
  /** The keys that are intact, but that holdfast cannot store. They are included in `keys`. */
  readonly unsupported: UnsupportedKeys;
}

/** Options of a conversion. */
export interface NativeRdbConvertOptions {
  /** Version, 9 to 12. */
  readonly version: number;
  /** Whether strings are compressed. */
  readonly compress: boolean;
  /** A glob pattern for keys. */
  readonly pattern?: Uint8Array;
  /** The types of keys to write. */
  readonly types: ReadonlyArray<string>;
  /** The database to write. */
  readonly db?: number;
  /** Prefix for all keys. */
  readonly prefix?: Uint8Array;
  /** Whether to remove expiry times. */
  readonly stripTtl: boolean;
  /** Whether to remove function libraries. */
  readonly dropFunctions: boolean;
  /** Whether keys that a keyspace cannot store are skipped. */
  readonly skipUnsupported: boolean;
}

/** Options of a new file. */
export interface RdbComposeOptions {
  /** Version, 9 to 12. */
  readonly version: number;
  /** Whether strings are compressed. */
  readonly compress: boolean;
  /** Metadata. */
  readonly aux: ReadonlyArray<readonly [string, string | Uint8Array]>;
  /** Folder for temporary files. */
  readonly folder: string;
}

/** Options of a snapshot. */
export interface NativeSnapshotOptions {
  /** Auxiliary fields of the file. */
  readonly aux?: ReadonlyArray<readonly [string, string | Uint8Array]>;
  /** Keep the encoding of every value, for snapshots that only holdfast reads. Needs version 12. */
  readonly exact?: boolean;
  /** RDB version, 9 to 12. Default: 10. */
  readonly version?: number;
  /** Whether strings are compressed. Default: true. */
  readonly compress?: boolean;
}

/** A rejected append or a closed lane. */
export interface LogIncident {
  readonly shard?: number;
  /** The other process, or 0. */
  readonly peer: number;
  readonly text: string;
}

/** What does not change while a shard is open. `Limits` in `src/raft/types.ts` describes the limits. */
export interface NativeLogOptions {
  readonly shard: number;
  /** The state machine. Without one, entries may contain any bytes, and the driver finishes each of them. */
  readonly machine?: number;
  /** The id of this process. */
  readonly id: number;
  /** The newest snapshot. */
  readonly baseIndex: number;
  readonly baseTerm: number;
  readonly appendBytesMax: number;
  readonly inflightBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly uncommittedBytesMax: number;
  readonly memoryBytesMax: number;
  readonly heartbeatMs: number;
  /** How long a request may wait for its outcome. */
  readonly timeoutMs: number;
  /** P1: whether a power failure can remove acknowledged entries. */
  readonly isUnsynced: boolean;
  /** R12: whether this process is a standby. Default: false. */
  readonly isStandby?: boolean;
  /** H3: whether this process begins as a non-host. */
  readonly isNonHost: boolean;
  /** The cluster versions of this release. */
  readonly oldestVersion: number;
  readonly newestVersion: number;
  /** A random integer, from which session ids and the seeds in entries follow. */
  readonly seed: number;
}

/** Consecutive requests of one calling thread that get no reply. */
export interface NativeAbandoned {
  /** See `Abandoned::caller`. */
  readonly caller: number;
  /** See `Abandoned::first_id`. */
  readonly firstId: number;
  /** See `Abandoned::count`. */
  readonly count: number;
  /** The code of the error. */
  readonly code: 'NO_QUORUM' | 'TIMEOUT' | 'SESSION_EXPIRED' | 'WITHDRAWN';
  /** See `Abandoned::may_take_effect`. */
  readonly mayTakeEffect: boolean;
}

/** Consecutive entries. `native/src/log/excerpt.rs` describes their layout. */
export interface NativeExcerpt {
  readonly bytes: Buffer;
  readonly lastIndex: number;
  /** The CRC-32 of the last entry's data. */
  readonly lastCrc: number;
  /** The latest wall clock in the entries, or 0 if they are all configurations. */
  readonly wallMs: number;
}

export interface LogDamage {
  readonly index: number;
  readonly until: number;
  readonly code: string;
  readonly message: string;
}

/** The memory limit of a keyspace. */
export interface NativeMemoryLimit {
  /** Bytes, 0 for no limit. */
  readonly bytes: number;
  /** The name of a `maxmemory-policy` of Redis. */
  readonly policy: MaxMemoryPolicy;
  /** Number of keys to sample for each eviction, as `maxmemory-samples`. */
  readonly samples: number;
}

/** See `Keyspace::access_page`. */
export interface AccessPage {
  readonly hints: Buffer;
  readonly next: number;
}

/** The memory of a shard in this process, with the settings that limit it. */
export interface ShardMemory {
  /** The bytes that count towards the limit. */
  readonly usedBytes: number;
  /** The part of `maxMemory` for this shard. */
  readonly budgetBytes: number;
  /** The limit of a whole process in bytes. */
  readonly maxMemory: number;
  /** The name of the policy. */
  readonly policy: MaxMemoryPolicy;
}

/** The place in a store at which a `SCAN` continues. */
export interface ScanPosition {
  /** The number of the shard. */
  readonly shard: number;
  /** The cursor for the keyspace of that shard. */
  readonly cursor: string;
}

/** The linearizable reads of one shard in this process, by the reason why they could use its memory. */
export interface ReadCounts {
  /** This process was the leader, and held its lease. */
  readonly leaderLease: number;
  /** This process was a follower, and held a read lease. */
  readonly readLease: number;
  /** This process was a standby, and read through a commit page. Missing for a process whose release has none. */
  readonly commitPage?: number;
  /** The read had waited for a write in flight, or for a round trip to the leader or from the leader to a majority. */
  readonly barrier: number;
}

/** The clocks of the leader that made a log entry (rule D3), in Unix milliseconds. */
export interface NativeGroupTime {
  /** The group clock. Keys expire by it. See `Clocks::group_ms`. */
  readonly groupMs: number;
  /** The leader's wall clock. Absolute times refer to it. See `Clocks::wall_ms`. */
  readonly wallMs: number;
  /** What the last accepted wall clock would show. It does not count outages since then. 0: none was accepted yet. */
  readonly trustedMs: number;
  /** The sum of all times that were added to the group clock after outages. See `Clocks::added_ms`. */
  readonly addedMs: number;
  /** Whether the length of the last outage is still unknown, because no wall clock was accepted since. */
  readonly outagePending: boolean;
}

/** The content of a shard's snapshot besides the keys. */
export interface NativeMachineState {
  /** The highest cluster version of an applied entry. It determines the layout of `sessions`. */
  readonly version: number;
  /** The clocks of the newest applied entry. */
  readonly time: NativeGroupTime;
  /** The sessions. */
  readonly sessions: Buffer;
  /**
   * The first entry of each of the newest 1,024 terms, in ascending order (rule P5), with the CRC-32 of its data
   * (rule B4). See `Terms`.
   */
  readonly terms: ReadonlyArray<FirstEntry>;
}

/** See `TermStart`. */
export interface FirstEntry {
  /** The index of the first entry of the term. */
  readonly index: number;
  /** The term. */
  readonly term: number;
  /** See `TermStart::crc`. */
  readonly crc?: number | undefined;
}

/** The number of subscribers to a name in this process. */
export interface SubscriberCount {
  /** The number of a `Topic`. */
  readonly topic: Topic;
  /** The channel or pattern. */
  readonly name: Buffer;
  /** The number of subscribers. */
  readonly count: number;
}

/** An attached replica. It detaches with `close`, or with the thread. */
export interface NativeBacklogReader {
  /** The id that the wake-up socket reports. */
  readonly id: number;
  /** The id of the stream. */
  readonly replicationId: string;
  /**
   * Returns up to 64 KiB from `offset` on. After an empty result, the next write wakes the thread. Returns `null` if
   * the replica cannot continue at this offset. See `Backlog::read`.
   */
  read(offset: number): Buffer | null;
  /** See `Backlog::acknowledge`. */
  acknowledge(offset: number): void;
  /** See `Backlog::detach`. */
  close(): void;
}

/** The commit pages that a voter offers, at most one for each shard. */
export interface NativeCommitPages {
  /**
   * Sends the pages over a connected socket, after the time on the first line and `refusal` on the second. Does not
   * block. A `refusal` becomes the receiver's error. Throws `IO`.
   */
  send(socket: number, refusal: string): void;
  /** Attaches the state machine `id` to the open page with `name`. Returns false if there is none. */
  attach(id: number, name: string): boolean;
  /** Releases the pages that no state machine uses, without waiting for the garbage collector. */
  close(): void;
}

/** A standby's connection to the socket on which its voter offers pages. */
export interface NativePageRequest {
  /** Returns the pages, or null if the voter has not replied yet. Throws `IO`. */
  receive(): NativeCommitPages | null;
  /** Returns the connection for a lane, once the pages have arrived. It outlives `close`. Throws `IO`. */
  laneSocket(): NativeLaneSocket;
  /** Closes the connection, unless it has become a lane. */
  close(): void;
}

/** The entries after the base of a log. `StoredEntries` in `src/disk/stored-entries.ts` describes the methods. */
export interface NativeLogEntries {
  lastIndex(): number;
  termAt(index: number): number | null;
  samples(): Array<NativeEntry>;
  /** Reads the entry at `index` together with its neighbours, in ascending order. Blocks. */
  page(index: number): Array<NativeEntry>;
}

/** A locked log. All methods block. `disk::LogFile` describes them. */
export interface NativeLogFile {
  takeContent(): NativeLogContent;
  lastIndex(): number;
  start(hasSnapshot: boolean, device?: TestDevice | undefined | null): void;
  append(records: ReadonlyArray<NativeRecord>, device?: TestDevice | undefined | null): void;
  setBase(at: LogEntryId, device?: TestDevice | undefined | null): void;
  /** The conversion turns Infinity into `Index::MAX`. */
  compact(index: number, device?: TestDevice | undefined | null): void;
  sync(device?: TestDevice | undefined | null): void;
  syncWatermark(device?: TestDevice | undefined | null): void;
  close(device?: TestDevice | undefined | null): void;
  /** Closes the files without a write or a sync. */
  abandon(): void;
}

/** The requests for one log on the disk thread. `DiskRequest` describes them. No method blocks. */
export interface NativeLogQueue {
  start(hasSnapshot: boolean): void;
  append(records: ReadonlyArray<NativeRecord>): void;
  setBase(at: LogEntryId): void;
  /** The conversion turns Infinity into `Index::MAX`. */
  compact(index: number): void;
  /** Requests the event `finished`. */
  report(): void;
  close(): void;
  /** Returns the number of the newest request. Each record counts as one. */
  added(): number;
  /** Returns the number of the newest finished request. */
  finished(): number;
  /** Returns the size of the records that are not finished. */
  queuedBytes(): number;
  isFull(): boolean;
}

/** The writer of the logs of one store. See `crate::disk::Writer`. */
export interface NativeDisk {
  /** Returns a descriptor that becomes readable when there are events. Throws `IO`. */
  listen(): number;
  /** Begins to lock and read a log. Its events have the number `log`. */
  open(log: number, location: NativeLogLocation, options: NativeWriteOptions, queueBytesMax: number): NativeLogQueue;
  takeEvents(): Array<NativeDiskEvent>;
  /** Returns the milliseconds of each round of syncs since the last call. */
  takeSyncDurations(): Array<number>;
  /** Makes writes fail during a shortage, instead of waiting. */
  stopWaiting(): void;
  /** Closes the remaining logs without their queued requests, and blocks until the thread has exited. */
  close(): void;
}

/** A job. It is cancelled with garbage collection, or with the thread that started it. */
export interface NativeJob<T> {
  /** Whether the job has not ended. This may continue for a moment after `cancel`. */
  readonly isRunning: boolean;
  /** The completed amount and the total. */
  readonly progress: [number, number];
  /** Ends the job at its next step, unless it is complete. */
  cancel(): void;
  /**
   * The result of a job that has ended, or null if it was cancelled. Throws for all failures but those of system
   * calls.
   */
  result(): T | SystemError | null;
  /** The defect of the file, if the job has failed because of one. */
  readonly fault: RdbFault | null;
}

/**
 * A file with a temporary name. It is deleted by `remove`, or when its thread ends, unless it has got its
 * final name.
 */
export interface NativeRdbNewFile {
  /** The temporary path. */
  readonly temporary: string;
  /** Syncs the file and renames it to its final path. */
  takePlace(): Promise<undefined | number | string>;
  /** Deletes the file, unless it has its final name. */
  remove(): Promise<void>;
}

/** JavaScript's end of a `Pipe`, which queues bytes to or from a job. No call blocks. */
export interface NativeRdbPipe {
  /** Number of unread bytes. */
  readonly bytes: number;
  /** Appends a copy of `bytes`. */
  write(bytes: Uint8Array): void;
  /** Moves the next bytes to `target`, and returns their number. */
  read(target: Uint8Array): number;
  /** Reports to the job that no more bytes follow. */
  end(): void;
  /** Frees the unread bytes now, because the garbage collector does not know their size. */
  clear(): void;
}

/**
 * Converts an RDB file to `RESTORE` requests. Each record consists of `slot:u16 length:u32` (little endian) and
 * `length` bytes of RESP.
 */
export interface NativeRdbRequests {
  /** Parses the next chunk. Returns the completed records. */
  push(chunk: Uint8Array): Buffer;
  /** The numbers until now. */
  stats(): NativeRdbRequestStats;
  /** Checks that the file is complete. Returns the numbers of keys. */
  finish(): NativeRdbRequestStats;
}

/** Joins several files. */
export interface NativeRdbJoin {
  /** Parses the next chunk of the current file. Returns the completed bytes of the joined file. */
  push(chunk: Uint8Array): Buffer;
  /** Checks that the current file is complete. The next chunk starts another file. */
  nextFile(): void;
  /** Returns the last bytes of the joined file. */
  finish(): Buffer;
  /** Number of written keys. */
  readonly keys: number;
}

/** Converts a file to JSON. */
export interface NativeRdbJson {
  /** Parses the next chunk. Returns the completed text. */
  push(chunk: Uint8Array): Buffer;
  /**
   * Checks that the file is complete. Returns the next chunk of the remaining text, or an empty one at the
   * end.
   */
  finish(): Buffer;
  /** The defect of the file, if it is the reason for a failed call. */
  readonly fault: RdbFault | null;
}

/** Creates statistics of a file. */
export interface NativeRdbInspect {
  /** Parses the next chunk. Returns the number of bytes that belong to the file. */
  push(chunk: Uint8Array): number;
  /** Checks that the file is complete. Returns the report as JSON. */
  finish(): string;
  /** The defect of the file, if it is the reason for a failed call. */
  readonly fault: RdbFault | null;
}

/** Checks a file. */
export interface NativeRdbCheck {
  /** Parses the next chunk. Returns the number of bytes that belong to the file. */
  push(chunk: Uint8Array): number;
  /** Checks that the file is complete. */
  finish(): void;
  /** The numbers until now. */
  readonly counts: RdbChecked;
  /** The defect of the file, if it is the reason for a failed call. */
  readonly fault: RdbFault | null;
}

/** Compares two files: reads one, then the other, then returns the differences. */
export interface NativeRdbDiff {
  /** Parses the next chunk. Returns the number of bytes that belong to the file. */
  push(chunk: Uint8Array): number;
  /**
   * Ends a file. The next chunk belongs to the second file. After the second file, `next` returns the
   * differences.
   */
  finish(): void;
  /** Returns the next differences, about `bytesWanted` bytes, or an empty Buffer at the end. */
  next(bytesWanted: number): Buffer;
  /** Keys added, removed, changed, equal. */
  readonly counts: Array<number>;
  /** The defect of the file, if it is the reason for a failed call. */
  readonly fault: RdbFault | null;
}

/** Converts a file to another version or content. */
export interface NativeRdbConvert {
  /** Parses the next chunk. Returns the number of bytes that belong to the file. */
  push(chunk: Uint8Array): number;
  /** Copies the next output bytes to `target`. Returns their number, 0 at the end. */
  read(target: Uint8Array): number;
  /** Checks that the file is complete. Returns the end of the new file. */
  finish(): Buffer;
  /** The skipped keys that a keyspace cannot store. */
  readonly unsupported: UnsupportedKeys;
  /** Written keys, skipped keys, written bytes. */
  readonly counts: Array<number>;
  /** The defect of the file, if it is the reason for a failed call. */
  readonly fault: RdbFault | null;
}

/** Converts an RDB file to the facts that `rdb/facts.ts` parses. */
export interface NativeRdbFacts {
  /** Parses the next chunk. Returns the number of bytes that belong to the file. */
  push(chunk: Uint8Array): number;
  /** The skipped keys that a keyspace cannot store. */
  readonly unsupported: UnsupportedKeys;
  /** Returns the facts since the last call. */
  take(): Buffer;
  /** Checks that the file is complete. */
  finish(): void;
  /** The defect of the file, if it is the reason for a failed call. */
  readonly fault: RdbFault | null;
}

/** Writes an RDB file from the facts of `rdb/facts.ts`. */
export interface NativeRdbCompose {
  /** Adds complete facts. Returns the completed bytes of the file. */
  push(facts: Uint8Array): Buffer;
  /** Returns the end of the file. */
  finish(): Buffer;
  /** Written keys and bytes. */
  readonly counts: Array<number>;
}

/** A snapshot. It ends with `drop`, with garbage collection, or with the thread that took it. */
export interface NativeRdbSnapshot {
  /**
   * Starts a job that saves the snapshot as a file, and `helpers` threads that encode values. Helpers run at low
   * priority, so that they do not delay the event loop. If the system cannot start all of them, the others do the
   * work.
   * 
   * The file replaces the one at `path` when it is complete. With `inPlace`, it overwrites that file. The progress
   * is a fraction of 1. The job fails with `ENOSPC` before it would leave less than `headroomBytes` free.
   */
  save(path: string, helpers: number, inPlace: boolean, headroomBytes: number): NativeJob<NativeSaved>;
  /**
   * Like `save`, but writes to a pipe, at the pace of its reader.
   * 
   * If keys change faster than the reader proceeds, the pre-image queue fills up, and writers would wait for
   * that reader. So the pipe then exceeds its limit. Pre-images are encoded first, so it grows only by them.
   */
  stream(pipe: NativeRdbPipe, helpers: number): NativeJob<NativeSaved>;
  /** The offset of the first command after the snapshot in the stream for Redis replicas. */
  readonly backlogOffset: number;
  /** The memory of all keys at the start. See `Snapshot::memory_bytes`. */
  readonly memoryBytes: number;
  /**
   * Releases the snapshot. If it is not complete, it is given up. The thread that took it must call this, also after
   * an error.
   */
  drop(): void;
}

/** The end of a store's mailbox in a thread that sends requests. */
export interface NativeLogCaller {
  /** Returns a descriptor that becomes readable when there are replies. Throws `IO`. */
  listen(): number;
  /**
   * Copies the request chunk in the first `length` of `bytes` into the mailbox. Without memory for it, the earlier
   * parts of the same request are dropped, too. With `continues`, the chunk is a part of a long request, and waits
   * for the last part.
   */
  submit(shard: number, firstId: number, count: number, bytes: Uint8Array, length: number, continues: boolean, isPatient: boolean): void;
  /** W4: keeps the requests up to `lastId` from being sent from now on, except for patient ones. */
  giveUp(shard: number, lastId: number): void;
  /** F8: requests the outcome `reply` when reads from before the time `at` may run, or else `gone`. See `ReadWait`. */
  waitAsLeaseholder(shard: number, id: number, at: number): void;
  /** Whether a read of this process has found an intent whose write it has not applied yet (rule F12). */
  awaitsIntent(shard: number, now: number): boolean;
  /** Wakes the thread that advances the logs, unless it has already taken the requests. */
  wake(): void;
  /** Copies the next blocks of replies to `into`, and returns their size. Returns a larger block itself. */
  take(into: Buffer): number | Buffer | null;
  /** Closes the socket of `LogCaller::listen`, and frees the replies. */
  close(): void;
}

/** A connection that can become a lane (rule G13). */
export interface NativeLaneSocket {
  /** Closes the connection, unless it has become a lane. */
  close(): void;
}

/** The logs of all shards. After each `advance`, the driver takes all frames, executing shards and reports. */
export interface NativeLogs {
  /** G13, on a voter: adds a lane, which counts once the standby has opened its end. Throws `IO`. */
  acceptLane(socket: NativeLaneSocket): void;
  /** On the standby `id`: adds the lane to `voter`. Throws `IO`. */
  openLane(socket: NativeLaneSocket, id: number, voter: number): void;
  /** Returns the number of processes to which this one has a lane. A lane also closes by itself. */
  laneCount(): number;
  /** Keeps later frames on the lane of `peer`, if it has one, from overtaking those now on the bulk connection. */
  fenceLane(peer: number): void;
  /** Whether a lane waits at such a fence. */
  hasFences(): boolean;
  /** While one does, this must be called once in each event loop iteration, followed by `advance`. */
  approachFences(): void;
  /** Closes the lane of `peer`, or else all lanes. The next `advance` resends what they may have lost. */
  closeLanes(now: number, peer?: number | undefined | null): void;
  /**
   * G11: lets native threads advance the logs, until any other method of them is called. Returns when the next call
   * times out, or null if the logs cannot be lent now.
   */
  lend(isWallAccepted: boolean): number | null;
  /** Ends a loan, and returns whether any entry was appended or applied during it. Throws the fault of a borrower. */
  reclaim(): boolean;
  /** Returns why a borrower has ended the last loan, or why the last `lend` has returned null. */
  driverWork(): string | null;
  /** Returns the incidents since the last call. Each shard keeps the last 32, and so do the lanes. */
  takeIncidents(): Array<LogIncident>;
  /** Returns a descriptor that becomes readable when the worker has to advance the logs. Throws `IO`. */
  listen(): number;
  /**
   * Adds a shard with an empty log. `fields` receives each `Field` after each call. `queue` receives its entries,
   * terms and votes. Without a queue, they count as durable immediately. See `log::Logs::open`.
   */
  open(options: NativeLogOptions, fields: Float64Array, queue?: NativeLogQueue | undefined | null): NativeShardLog;
  /** W4: closes a shard between two entries, and keeps the session of this process for `continueSuspended`. */
  suspend(shard: number): void;
  /**
   * Called when a suspended shard is open again and has its stored entries. Its log continues with the session and
   * the applied index of the suspended one. Throws `FAULTED` if it has neither the last applied entry nor a newer
   * snapshot (rule W5). See `log::Logs::continue_suspended`.
   */
  continueSuspended(shard: number, now: number): void;
  /**
   * Handles the frames of `peer` from `start` on. Returns the position of the first one that is incomplete,
   * malformed, of another kind, or that needs a decision of the driver.
   */
  receive(now: number, peer: number, bytes: Uint8Array, start: number, end: number): number;
  /** Moves the requests of the callers into the sessions, as `advance` does first unless it `leavesRequests`. */
  takeRequests(now: number): void;
  /**
   * Proposes, sends, commits and applies. Returns the time of the next call, which is minus infinity if work is left.
   * Real time must not influence a simulation, so a stepped log is never late.
   */
  advance(now: number, wallMs: number, isWallAccepted: boolean, leavesRequests?: boolean | undefined | null): number;
  /** Returns the peer of the next `takeFrames`, or 0. */
  nextReceiver(): number;
  /** Copies all frames for that peer to `into`, and returns their size. Returns a new Buffer if they do not fit. */
  takeFrames(into: Buffer): number | Buffer;
  /** Returns the next shard that needs the driver's attention, or -1. */
  nextReport(): number;
  /** Returns the next shard that has left an entry to another thread, or -1. */
  nextExecuting(): number;
  /** Sets the peers whose connections take no entries or requests. */
  setCongested(peers: ReadonlyArray<number>): void;
  /** Frees all logs, and closes the socket of `Logs::listen`. Further calls throw `CLOSED`. */
  close(): void;
}

/**
 * The log of one shard. No method sends or applies anything: that happens when the driver next advances the logs.
 * 
 * An invariant violation throws the code `FAULTED`, or `LOST_STATE` if a majority has lost a committed entry (rule P4).
 * Malformed bytes of a peer throw the code `PROTOCOL`.
 */
export interface NativeShardLog extends NativeLog {
  /** H3: changes the source of the outcomes, as soon as that is possible. Must be called between two entries. */
  setNonHost(now: number, isNonHost: boolean): void;
  /** H3: handles the outcomes of the entry at `index`, which a leader has sent. */
  nonHostOutcomes(now: number, session: number, index: number, outcomes: Uint8Array): void;
  /** D3: continues the group clock from the newest time in storage. */
  recoverClock(now: number, stored: NativeGroupTime, isSameBoot: boolean): void;
  /** Reads the group clock of a leader, and returns a payload without requests. */
  emptyPayload(now: number, wallMs: number, isWallAccepted: boolean, isComparison: boolean): Buffer;
  /** Queues or refuses the session batches in the body of a frame. Returns their session, or 0. */
  proposal(from: number, body: Uint8Array): number;
  /** Asks another process to send its requests again. */
  refuse(sender: number): void;
  /** X3: the leader has refused requests of this process, so all are sent again after a pause. */
  refused(now: number): void;
  /** X3: the leader or the connection to it has changed. Repeats the requests, and refuses the queued ones of others. */
  leaderChanged(now: number): void;
  /** Continues in a new session. The requests that were sent are abandoned. */
  restartSession(): void;
  /** F8: sets the end of the read lease, or 0, and its bound if that has changed. */
  setReadLease(until: number, bound?: number | undefined | null): void;
  /** Lets the requests leave that have waited because of the condition `reportsRequests`. */
  releaseRequests(): void;
  /** Abandons the requests with a deadline up to `until`, with `TIMEOUT` or else `NO_QUORUM`. Spares patient ones. */
  expire(until: number, hasQuorum: boolean): void;
  /** X8: abandons the patient requests that `expire` has spared, with `TIMEOUT`. */
  expirePatient(): void;
  /** Abandons those of the caller's requests that were never sent. */
  withdraw(caller: number, ids: ReadonlyArray<number>): void;
  takeAbandoned(): Array<NativeAbandoned>;
  /** X2: takes the outcomes of the requests in a loaded snapshot from its sessions, and follows its clocks. */
  snapshotLoaded(now: number, time: NativeGroupTime): void;
  /** Finishes the entry on the apply thread, which must have ended. */
  collectEntry(now: number): void;
  /** Only for a stepped log, whose host executes the entries. */
  finishEntry(now: number, outcomes?: Uint8Array | undefined | null): void;
  /** D6: whether the last applied entry is a comparison. */
  isAtComparison(): boolean;
  /** The driver has seen the last applied entry, so its outcomes leave, and the next one can start. */
  resume(now: number): void;
  setWriteRate(bytesPerMs: number): void;
  /** Returns the milliseconds from the proposal to the commit of each entry since the last call. */
  takeDurations(): Array<number>;
  /** Takes over those entries on disk that continue this empty log. */
  recoverStored(stored: NativeLogEntries): void;
  /**
   * W5: queues this log's applied entries after `after` for another log's disk, and replaces the end of `stored` by
   * them.
   */
  storeApplied(after: number, stored: NativeLogEntries, queue: NativeLogQueue): void;
  /** Returns the header of the newest payload, which is empty if the log has none. */
  newestHeader(): Buffer;
  /**
   * Copies the entries after `after` up to `until` for the archive, and ends early with the entry that reaches
   * `bytesMax`. Returns null if the range is empty, or if a part of it is not in memory.
   */
  excerpt(after: number, until: number, bytesMax: number): NativeExcerpt | null;
  /** Like `excerpt`, for committed entries on disk. Returns null unless the first of them is evicted (rule R11). */
  readBack(after: number, until: number, bytesMax: number): NativeLogRead | null;
  /** S10: asks the disk thread to check the log files now, ahead of any waiting writes. */
  inspectFiles(): void;
  /** Whether `damage` does not have the result of that check yet. */
  isInspectingFiles(): boolean;
  /** S9: whether the disk thread has found the snapshot file missing or changed since the last call. */
  takeSnapshotChange(): boolean;
  /**
   * Describes a damaged file, which a compaction up to `until` removes. `index` is an entry that a reader needs, or
   * 0.
   */
  damage(): LogDamage | null;
}

/** A request to the disk thread for an excerpt. See `Read`. */
export interface NativeLogRead {
  /** Returns null until the read has finished, and then the result once. Throws if the log file cannot be read. */
  take(): NativeExcerpt | null;
}

/** Both sides of one shard on its worker. */
export interface NativeForwarding {
  /** The id that the wake-up socket reports when there are new requests, or events that no entry has caused. */
  readonly id: number;
  /** Stops the events of this process's own keyspace. Must be called between two entries. */
  becomeNonHost(): void;
  /** Continues with the events of this process's own keyspace. Returns false if that needs further entries. */
  becomeHost(): boolean;
  /**
   * Lets the next requests contain everything, for a new outlet. If it `hasProxies`, that includes the blocked
   * readers (rule Q6). See `Keyspace::connect_outlet`.
   */
  connect(hasProxies: boolean): void;
  /** The outlet sends no more events. Empties the client-side caches that may miss one. */
  disconnect(): void;
  /** Returns the next changes of the subscriptions and awaited keys, or `null` if there are none. */
  takeRequest(): Buffer | null;
  /** Delivers the result of `takeEvents`. Returns false if it is malformed. */
  receive(events: Uint8Array): boolean;
  /** The leader has applied the entry at `index`, so later subscriptions and feeds begin after it. */
  noteApplied(index: number): void;
  /** Passes the result of `takeRequest` to an outlet, which the first call creates. Returns false if it is malformed. */
  request(outlet: number, request: Uint8Array): boolean;
  /** Returns the next events of an outlet. With `reportsProgress`, a higher log index alone counts as one. */
  takeEvents(outlet: number, reportsProgress: boolean): Buffer | null;
  /** Returns whether `takeEvents` has had more events than it returned since the last call. */
  takeHasMore(): boolean;
  /** Removes an outlet if it exists. */
  removeOutlet(outlet: number): void;
  /** Frees the old records of the journal that all outlets have read. Must be called regularly. */
  trim(): void;
  /** Releases the keyspace. */
  close(): void;
}

/**
 * An inbox and its subscriptions. They end with `close`, or with the thread. Any thread adds messages, and wakes the
 * owner if the inbox was empty.
 */
export interface NativeSubscriber {
  /** The id that the wake-up socket reports. */
  readonly id: number;
  /** The memory of the messages in the inbox. See `Inbox::bytes`. */
  readonly unreadBytes: number;
  /**
   * The number of the oldest message. The messages of all inboxes are numbered in the order of their arrival. An
   * empty inbox has the lowest number that its next message can have. See `Inbox::next_number`.
   */
  readonly nextNumber: number;
  /** Whether messages were lost because this process has skipped log entries (rule S13), rather than in an overflow. */
  readonly hasSkipped: boolean;
  /** Sets the memory above which the inbox overflows. Default: 32 MiB. Infinity removes the limit. */
  setLimit(bytes: number): void;
  /** Returns false if the subscriptions need too much memory. See `Broker::subscribe`. */
  subscribe(topic: Topic, name: Uint8Array): boolean;
  /** Subscribes to the next change of each key of a request. Returns false like `subscribe`. */
  track(argv: ReadonlyArray<Buffer>): boolean;
  /** See `Broker::unsubscribe`. */
  unsubscribe(topic: Topic, name: Uint8Array): void;
  /** Sets whether the writes of this thread cause no invalidations. See `Inbox::mute`. */
  mute(isMuted: boolean): void;
  /**
   * Removes about 64 KiB of messages, as RESP arrays or pushes. With `before`, only messages with a lower number are
   * removed. Returns `null` after an overflow.
   */
  take(asPush: boolean, before?: number | undefined | null): Buffer | null;
  /**
   * Returns a RESP array with `[position, key]` for each change, and with the `[position]` of the next page. Without
   * `after`, the page is empty. With partial replication, the last position is followed by the numbers of the shards
   * for which only `HOLDFAST.PAGE` on the leader returns further changes. Throws `POSITION_LOST`.
   */
  readChanges(pattern: Uint8Array, after?: string | undefined | null): Buffer;
  /**
   * Returns the numbers of this process's subscribers that have changed. The next change wakes the thread. The first
   * call returns all local counts, and clears the remote ones.
   */
  takeCounts(): Array<SubscriberCount>;
  /** Sets the number of subscribers on all other peers. See `Broker::set_remote`. */
  setRemoteCount(topic: Topic, name: Uint8Array, count: number): void;
  /**
   * Like `setRemoteCount`, but those that have left still count for the entries up to `indexes`, one for each
   * shard. See `Broker::lower_remote`.
   */
  lowerRemoteCount(topic: Topic, name: Uint8Array, count: number, indexes: ReadonlyArray<number>): void;
  /** Returns for each shard the last entry whose messages can have reached a subscriber in this process. */
  deliveredIndexes(): Array<number>;
  /** Ends all subscriptions, and frees the unread messages. */
  close(): void;
}

export interface GeneratedExports {
  /** Counts a call of a known command. `error`: the text of its error. Returns whether it belongs in the slow log. */
  recordCommand(id: number, name: string, ms: number, error?: string | undefined | null): boolean;
  /** Counts a request that was refused. `name` is empty for an unknown command. */
  recordRejection(id: number, name: string, error: string): void;
  /** Counts received and sent bytes. */
  recordTraffic(id: number, inputBytes: number, outputBytes: number): void;
  /** Adds a request to the slow log. `client`: the address, a space and the name. */
  logSlowCommand(id: number, argv: ReadonlyArray<Buffer>, ms: number, client: string): void;
  /**
   * Starts to collect the commands of scripts for `MONITOR`. Returns an id for `takeTrace`, or 0 if the store is
   * closed.
   */
  openTrace(id: number): number;
  /** Ends a trace. Returns for each script its commands as RESP arrays, in which the database precedes the name. */
  takeTrace(id: number, trace: number): Array<Buffer>;
  /** Returns the statistics of each command that was called. */
  commandStatistics(id: number): Array<CommandStatistics>;
  /** Returns the totals of all commands. */
  activity(id: number): ActivityReport;
  /** Returns at most `count` entries, with the newest first. */
  slowLog(id: number, count: number): Array<SlowReport>;
  /** Replaces the thresholds if `wanted` is given. Returns those in effect. */
  slowThresholds(id: number, wanted?: SlowThresholds | undefined | null): SlowThresholds;
  /** Clears `slowLog`, `spikes` or `counts`. */
  resetActivity(id: number, part: 'counts' | 'slowLog' | 'spikes'): void;
  /** Returns the counters of a keyspace. `id` can be any shard. */
  keyspaceCounters(id: number): KeyspaceCounters;
  /** Estimates the average milliseconds until an expiry for each database of a shard. */
  averageTtls(id: number): Array<number>;
  /** Sets whether the commands of this thread leave the access times of keys unchanged. */
  setNoTouch(isOn: boolean): void;
  /** Returns the numbers of large values that are freed in the background, for the whole process. */
  lazyFreeCounts(): [pending: number, freed: number];
  /** Returns the size of the log files that this process has read while opening logs. */
  recoveredLogBytes(): number;
  /** Whether a text matches a pattern as in `KEYS`, or `null` if the pattern needs too many steps. */
  matchesGlob(pattern: string, text: string): boolean | null;
  /** Adds a replica. A new stream gets `newId`. `fieldExpiries`: whether the replica supports expiring hash fields. */
  backlogAttach(id: number, socket: number, address: string, newId: string, fieldExpiries: boolean): NativeBacklogReader;
  /**
   * Takes a snapshot for one attached replica. It has the expiries of hash fields only if the stream keeps them current.
   * Returns null while another snapshot exists.
   */
  backlogSnapshot(ids: ReadonlyArray<number>, fieldExpiryVersion?: number | undefined | null): NativeRdbSnapshot | null;
  /** Returns an offset at which a replica can begin without a snapshot. See `Backlog::mark`. */
  backlogMark(id: number): number;
  /** Appends a command without keys, and returns the offset before it. See `Backlog::send`. */
  backlogSend(id: number, argv: ReadonlyArray<string>): number;
  /** See `Backlog::set_capacity`. */
  backlogResize(id: number, bytes: number): void;
  /** See `Backlog::extent`. */
  backlogState(id: number): BacklogState;
  /** Returns a hash of this shard with field expiries that the replicas lack. */
  backlogIncompleteHash(id: number): Buffer | null;
  /** Returns an RDB file that is empty, or has only the function libraries. */
  rdbWithoutKeys(id: number, withFunctions: boolean): Buffer;
  /**
   * Returns the next keys of a shard that match `query`. The first cursor is 0. Throws `ERR` if the pattern needs too
   * many steps.
   */
  browseKeys(id: number, cursor: number, query: KeyQuery): KeyBatch;
  /** Returns `null` if the shard does not have the key. */
  browseValue(id: number, database: number, key: Buffer, window: ValueWindow): ValuePart | null;
  /** Opens a commit page in which all keys are dirty up to `commit`. Throws `IO`. See `PageView::open`. */
  machineOpenPage(id: number, name: string, commit: number): void;
  /** On the voter, sets until when the page serves reads, in milliseconds of the lease clock. 0 stops them. */
  machineRenewPage(id: number, untilMs: number): void;
  /** Closes the page on the voter, and detaches from it on a standby. */
  machineDropPage(id: number): void;
  /** Whether the state machine has a page that its voter has not closed. See `PageView::is_open`. */
  machineHasOpenPage(id: number): boolean;
  /** Returns the newest index that the voter has marked in the page, or null without an open page. */
  machineNewestInPage(id: number): number | null;
  /** Returns the pages that these state machines have opened. */
  commitPagesOf(ids: ReadonlyArray<number>): NativeCommitPages;
  /** Connects to the socket at `path`, without blocking. Throws `IO`. */
  commitPagesRequest(path: string): NativePageRequest;
  /** `SCRIPT KILL`: stops the running script of a shard. Returns the text of an error, or null. */
  killScript(id: number): string | null;
  /** Removes and returns the warnings about scripts of a shard that were stopped after a write. */
  takeScriptStops(id: number): Array<string>;
  /** `DEBUG RELOAD`: converts each value of a shard to the RDB format and back. Returns the text of an error, or null. */
  reloadValues(id: number): string | null;
  /** `DEBUG SET-ACTIVE-EXPIRE`: sets whether the cron thread removes the expired keys of a shard. */
  setActiveExpire(id: number, isOn: boolean): void;
  /** Creates an empty log in an existing directory. */
  logFileCreate(location: NativeLogLocation, device?: TestDevice | undefined | null): void;
  /** Locks and reads a log, and changes no file. */
  logFileOpen(location: NativeLogLocation, options: NativeWriteOptions): NativeLogFile;
  /** Reads a log without its lock. Without `bootId`, any of the writes after the watermark may be missing. */
  logRead(location: NativeLogLocation, bootId?: string | undefined | null): NativeLogContent;
  logWatermark(dir: string): Watermark;
  /** Writes a new watermark if the present one is damaged, and the log is intact at least up to `acknowledged`. */
  logReplaceLostWatermark(location: NativeLogLocation, acknowledged: LogEntryId): void;
  logIsOpen(dir: string): boolean;
  logHasRecords(dir: string): boolean;
  /** Returns the existing files of a log. */
  logPaths(dir: string): LogPaths;
  /** Returns the intact entries that continue `snapshot`. `closedAt` is the end of the log at the last clean shutdown. */
  logReadSalvage(location: NativeLogLocation, snapshot: LogEntryId, closedAt?: LogPosition | undefined | null): LogSalvage | null;
  /** Replaces a log by the result of `logReadSalvage` in one durable step, and frees those entries. */
  logWriteSalvage(location: NativeLogLocation, salvaged: NativeLogEntries): void;
  /**
   * Starts a disk thread for the store that has `machine` as its first shard. Every `tickMs`, it syncs all logs and checks
   * their directories. Throws `IO`.
   */
  diskOpen(machine: number | undefined | null, tickMs: number): NativeDisk;
  /** The clock of leases, in milliseconds with a fraction. */
  boottimeMs(): number;
  /**
   * A clock that stops while the system is suspended, in milliseconds with a fraction. The clocks of Node.js stop only on
   * Linux.
   */
  awakeMs(): number;
  /** The wall clock, in Unix milliseconds with a fraction. */
  wallMs(): number;
  /** Whether the kernel reports the wall clock as synchronized. */
  isWallSynchronized(): boolean;
  /** Whether a seccomp filter may kill this process for a system call that hardened services forbid, such as `chown`. */
  filterMayKill(): boolean;
  /**
   * Locks an open file exclusively, without waiting. Returns 0 or a negative `errno`, `EAGAIN` if the file is locked.
   * Closing the descriptor releases the lock. Windows cannot lock a directory or a file that is open only for appending,
   * and returns `EAGAIN` also if this descriptor holds the lock already.
   */
  lockFile(descriptor: number): number;
  /** Starts a job that computes the digest of a keyspace as 32 hex digits. */
  digestJob(keyspaceId: number): NativeJob<string>;
  /** Starts a job that replaces the content of a keyspace by that of a file. The progress is in bytes. */
  loadJob(keyspaceId: number, path: string): NativeJob<NativeLoaded>;
  /**
   * Starts a job that loads the bytes of a pipe as they arrive. `bytes` is their expected number.
   * 
   * The keyspace changes only after the end of the pipe, even if the file is complete before. So the caller
   * chooses the moment, and can cancel the job until then.
   */
  loadPipeJob(keyspaceId: number, pipe: NativeRdbPipe, bytes: number): NativeJob<NativeLoaded>;
  /** Records that the file system with this device number has a data directory. */
  addLogDevice(device: string): void;
  /** Whether any thread has called `addLogDevice` with this device number. */
  isLogDevice(device: string): boolean;
  /** Returns an LZ4 block without a header or a checksum. Throws `OOM`. */
  lz4Compress(content: Uint8Array): Buffer;
  /** Returns null unless `bytes` is a valid LZ4 block whose content has exactly `size` bytes. Throws `OOM`. */
  lz4Decompress(bytes: Uint8Array, size: number): Buffer | null;
  /**
   * Starts a job that adds the keys and libraries of a file to a keyspace without a log, with the effect of `RESTORE` and
   * `FUNCTION LOAD` with `REPLACE`. Its progress counts keys, and the total is 0 until the file is verified.
   */
  mergeJob(keyspaceId: number, path: string, skipUnsupported: boolean): NativeJob<NativeLoaded>;
  /** Resolves to the modification time of each file in Unix milliseconds, or to null if it cannot be read. */
  modificationTimes(paths: ReadonlyArray<string>): Promise<(number | null)[]>;
  /**
   * On Windows, lets only this user, the system and administrators open a file or directory. The files in a directory
   * inherit that. Other systems have modes, so it does nothing there. Returns 0 or a negative `errno`, `EPERM` if `path`
   * belongs to another user.
   */
  makePrivate(path: string): number;
  /** Creates an empty file that is private from the start. Returns 0 or a negative `errno`, `EEXIST` if `path` exists. */
  createPrivate(path: string): number;
  /** Creates a file with a temporary name in the folder of `path`. */
  newFile(path: string): Promise<NativeRdbNewFile | number | string>;
  /** The result of `TYPE` for an RDB type byte, null for an unknown one. */
  rdbTypeName(rdbType: number): string | null;
  /**
   * Takes a snapshot of these keyspaces at a single point in time. Returns null while another snapshot of any of them
   * exists. Throws `ERR` for a key that the RDB version cannot store.
   */
  snapshotCut(keyspaces: ReadonlyArray<number>, options?: NativeSnapshotOptions | undefined | null): NativeRdbSnapshot | null;
  /** Whether a snapshot of any of these keyspaces exists. */
  snapshotBusy(keyspaces: ReadonlyArray<number>): boolean;
  /** Connects the calling thread to the store that has these state machines, one for each shard. */
  logCallerOpen(machines: ReadonlyArray<number>, caller: number): NativeLogCaller;
  /** Returns a second descriptor for a connected Unix domain socket. Only Linux has lanes. Throws `IO`. */
  laneSocketOf(descriptor: number): NativeLaneSocket;
  /** Creates the logs of the store that has `machine` as its first shard. */
  logsOpen(machine?: number | undefined | null): NativeLogs;
  /** Evicts keys if the memory limit is exceeded. With a log it does nothing, because the leader evicts. */
  evictIfNeeded(id: number): void;
  /** Suspends the leader's evictions for a few log entries, or resumes them. See `Keyspace::postpone_eviction`. */
  postponeEviction(id: number, isPostponed: boolean): void;
  /** Whether the keyspace has an LRU or LFU policy, with or without a memory limit. See `Keyspace::shares_access_times`. */
  sharesAccessTimes(id: number): boolean;
  /** While other processes can read the keys and access times are not shared, `OBJECT IDLETIME` fails. */
  setHasOtherReaders(id: number, hasOthers: boolean): void;
  /** Limits all idle times to the time since this call. If `relays`, the next hints do so in the other processes. */
  noteMissedReads(id: number, relays: boolean): void;
  /** Returns hints for the keys that were used since the last call. Reads record none before the first call. */
  takeAccessHints(id: number): Buffer;
  /** Applies the hints that make a key more recent or more frequent. If `relays`, they can then be taken again. */
  mergeAccessHints(id: number, hints: Buffer, relays: boolean): void;
  /** Where the copy of another process's access times continues, or null if it has ended. Each load resets it to 0. */
  accessCursor(id: number): number | null;
  /** Sets the result of `accessCursor`. See `Keyspace::set_access_cursor`. */
  setAccessCursor(id: number, cursor?: number | undefined | null): void;
  /** Returns hints for some thousand keys from `cursor` on. `next` equals `cursor` if the first keys are locked. */
  accessPage(id: number, cursor: number): AccessPage;
  /** Overwrites access times with a page. Returns false if some keys were locked. See `Keyspace::apply_access_page`. */
  applyAccessPage(id: number, hints: Buffer): boolean;
  /** While set, the reads of this thread's asynchronous handles share one budget. See `nonblocking::set_overdue`. */
  setOverdue(isOverdue: boolean): void;
  /** Begins or ends a `Scope::Inspection`. Only `inspect` may call this. */
  setInspecting(isOn: boolean): void;
  /** Starts to record the events of the state machine `id`, with this process as a non-host. Throws `CLOSED` or `IO`. */
  forwardingOpen(id: number, shard: number, shards: number, socket: number): NativeForwarding;
  /**
   * Sets the sessions for which the state machine collects outcomes, from the next entry on. Each peer with partial
   * replication calls it at its start (rule H3).
   */
  machineSetNonHosts(id: number, sessions: ReadonlyArray<number>): void;
  /** Returns the outcomes that were collected for non-hosts, null for none. Must be called between two entries. */
  machineTakeNonHostOutcomes(id: number): Buffer | null;
  /** Frees the keys and the sessions. Must be called between two entries. */
  machineDrop(id: number): void;
  /**
   * Executes the first reads of a request chunk, and returns their outcomes. Unless `mayInline` is set and the first
   * read is short, another thread does that. Returns false if it needs longer than `waitMs`: see `machineCollect`.
   * The functions that wait for an entry wait for these reads if `isRead` is set.
   */
  machineRead(id: number, chunk: Uint8Array, firstSeq: number, mayInline: boolean, waitMs: number): Buffer | null | false;
  /**
   * Limits a shard to one of `parts` equal parts of the memory limit, whatever the other shards use. The first call must
   * precede the first entry.
   */
  machineDivideLimit(id: number, parts: number): void;
  /**
   * Returns null before `machineDivideLimit`, and without a memory limit. Takes no lock of a segment, so a worker can
   * call it while a script runs (rule G4).
   */
  machineMemory(id: number): ShardMemory | null;
  /** Memory usage and budget, across all shards unless `copies` is set. `null` without a limit. Never blocks. */
  memoryBudget(id: number): ShardMemory | null;
  /** Decodes a cursor of a store with several shards. Returns `null` if it is no valid number. */
  splitScanCursor(cursor: Uint8Array): ScanPosition | null;
  /** The reverse of `splitScanCursor`. */
  joinScanCursor(position: ScanPosition): string;
  /**
   * Whether the other side has closed its end of a connected socket, even if the event loop has not noticed it yet.
   * Returns false if the descriptor is invalid.
   */
  isDisconnected(descriptor: number): boolean;
  /**
   * Returns the number of file descriptors that this process may have at present (`ulimit -n`), or infinity if the system
   * does not report it.
   */
  descriptorLimit(): number;
  /**
   * Returns the reason and the object of a denial, or null if the request is allowed. `permissions` are encoded. For
   * `lookup`, the object is the option of `SORT` that could read any key.
   */
  denialOf(permissions: Buffer, argv: ReadonlyArray<Buffer>): [reason: 'command' | 'key' | 'channel' | 'lookup', object: string] | null;
  /** Sets the end of the read lease in milliseconds of the lease clock, 0 for none. All threads see it at once. */
  machineSetReadLease(id: number, untilMs: number): void;
  /** Marks all keys dirty up to `index`, and forgets the dirty keys of later entries. */
  machineRestartDirtyKeys(id: number, index: number): void;
  /** Whether a read has needed a read lease since the last call. */
  machineTakeDemand(id: number): boolean;
  /** Returns the number of linearizable reads since the state machine was created. */
  machineReads(id: number): Required<ReadCounts>;
  /**
   * Continues to parse an array of bulk strings at position `at`. Returns the reason if it is invalid, or exceeds a limit.
   * 
   * `limits` has the fields of `Limits` after `countMin`, in their order.
   * 
   * `scan` begins with the parser's state, which the call updates: the number of missing arguments, the bytes of the
   * request so far, and the length of the next argument or -1. The results follow: the position after the parsed input,
   * the bytes that the next call needs from there, the number of new arguments, and the start and end of each one.
   */
  scanRequest(bytes: Uint8Array, at: number, limits: Float64Array, scan: Float64Array): string | null;
  /**
   * Creates a state machine with an empty keyspace and returns the id of the keyspace. With `sibling`, it shares the
   * memory limit of that state machine. `collections` replaces the default limits of collection encodings. The state
   * machine of a worker thread is closed when the thread ends. Only its log changes the keyspace, so `attach` accepts the
   * id with all modes but `plain`.
   */
  machineCreate(limit?: NativeMemoryLimit | undefined | null, sibling?: number | undefined | null, collections?: NativeCollectionLimits | undefined | null): number;
  /**
   * Sets the secret for the hashes of keys, which is the same on all peers. Must be called before anything is
   * applied or loaded.
   */
  machineHashBy(id: number, secret: string): void;
  /** Sets the number of the shard, so that scripts refuse the keys of other shards. Only the first call has an effect. */
  machineSetShard(id: number, shard: number, shards: number): void;
  /**
   * Creates a keyspace and returns its id. `collections` replaces the default limits of collection encodings.
   * The keyspace of a worker thread is closed when the thread ends.
   */
  keyspaceCreate(limit?: NativeMemoryLimit | undefined | null, collections?: NativeCollectionLimits | undefined | null): number;
  /**
   * Makes random commands and the order of keys repeatable, for tests of applications. The order depends on the hash
   * function, which only an empty keyspace can change. So the first call must precede the first write.
   */
  keyspaceSeed(id: number, seed: number): void;
  /** Closes a state machine, or a keyspace without one. The memory is freed with the last handle. */
  machineClose(id: number): void;
  /**
   * Applies the entry at `index`, without requests if `payload` is null. Returns the outcomes of the session `own`, null for none.
   * Returns false if the apply thread needs longer than `waitMs` for its part of the entry. Then the next call is
   * `machineCollect`, after `machineWakeAtEnd` or `machineIsExecuting` has reported the end.
   */
  machineApply(id: number, index: number, payload: Uint8Array | null, own: number, waitMs: number): Buffer | null | false;
  /**
   * Wakes this thread through `socket` when the apply thread has finished the entry. Returns the id of the waiter.
   * Only `partial/state_machine.rs` needs `isRead`, in this function and the next two.
   */
  machineWakeAtEnd(id: number, socket: number, isRead?: boolean | undefined | null): number;
  /** Whether the entry is still being executed. */
  machineIsExecuting(id: number, isRead?: boolean | undefined | null): boolean;
  /** Returns the outcomes of an entry that took longer, null for none. */
  machineCollect(id: number, isRead?: boolean | undefined | null): Buffer | null;
  /** Returns the bytes of long requests of which parts are missing. */
  machineReceivedBytes(id: number): number;
  /** Returns how long the applied entries after `index` took to execute. Does not wait for a running entry. */
  machineWorkMsAfter(id: number, index: number): number;
  /** Returns the first entries of the newest applied terms. Does not wait for an entry that another thread executes. */
  machineTerms(id: number): Array<FirstEntry>;
  /** Returns the cluster version, the clocks, the sessions and the terms. */
  machineSave(id: number): NativeMachineState;
  /** Continues from a snapshot. Its keys must have been loaded. */
  machineRestore(id: number, index: number, state: NativeMachineState): void;
  /** Publishes the end of the lease, in milliseconds of the lease clock; 0 for none. All threads see it at once. */
  machineSetLease(id: number, untilMs: number): void;
  /** Allows or refuses reads of local memory. */
  machineSetReady(id: number, ready: boolean): void;
  /** Returns the digest of the last applied comparison (rule D6), as 16 hexadecimal digits. */
  machineComparedDigest(id: number): string;
  /** Creates a subscriber for the store with these keyspaces. It wakes this thread through `socket`. Throws `CLOSED`. */
  subscriberOpen(ids: ReadonlyArray<number>, socket: number): NativeSubscriber;
  /** Returns the number of names with a subscriber on any peer. See `Broker::name_count`. */
  subscribedNames(id: number, topic: Topic): number;
  /** Sets `notify-keyspace-events`. JavaScript has checked the letters. */
  setKeyspaceEvents(id: number, letters: string): void;
  /** Frees the changes of the log entries up to `index`. */
  compactChanges(id: number, index: number): void;
  /** Whether a feed has ever read the changes of this keyspace. */
  hasChangeReaders(id: number): boolean;
  /**
   * Replaces the wall clock of a keyspace without a log, and removes its expired keys. `ms` is the Unix time of a frozen
   * clock, or else the lead over the wall clock. A timer calls this function, so it does not throw: it ignores a closed
   * keyspace, and the next command reports a faulted one.
   */
  setTestTime(id: number, ms: number, isFrozen: boolean): void;
  /** The time that `setTestTime` has selected, in whole Unix milliseconds. `null` if it was never called. */
  testTimeMs(id: number): number | null;
  /** Creates an empty pipe. */
  RdbPipe: new () => NativeRdbPipe;
  /** Starts at the beginning of a file. */
  RdbRequests: new (options?: NativeRdbRequestOptions | undefined | null) => NativeRdbRequests;
  /** Starts before the first file. */
  RdbJoin: new (options: RdbJoinOptions) => NativeRdbJoin;
  /** Starts at the beginning of a file. Temporary files are created in `folder`. */
  RdbJson: new (canonical: boolean, folder?: string | undefined | null) => NativeRdbJson;
  /** Starts at the beginning of a file. */
  RdbInspect: new (options: RdbInspectOptions) => NativeRdbInspect;
  /** Starts at the beginning of a file. Temporary files are created in `folder`. */
  RdbCheck: new (folder: string) => NativeRdbCheck;
  /** Starts at the beginning of the first file. Temporary files are created in `folder`. */
  RdbDiff: new (folder: string) => NativeRdbDiff;
  /** Starts at the beginning of a file. */
  RdbConvert: new (options: NativeRdbConvertOptions) => NativeRdbConvert;
  /** Starts at the beginning of a file. Module values of more than `moduleBytesMax` bytes are skipped. */
  RdbFacts: new (moduleBytesMax: number, skipUnsupported: boolean) => NativeRdbFacts;
  /** Starts a file without keys. */
  RdbCompose: new (options: RdbComposeOptions) => NativeRdbCompose;
}
