/** The interface of the two kinds of stores: with a log, or only in the memory of this process. */

import type { Duplex } from 'node:stream';
import type { MessagePort } from 'node:worker_threads';
import { METER, Meter } from '../commands/api/meter.js';
import { installMetered } from '../commands/api/metered-reads.js';
import { type Backend, ReadOnlyCommands } from '../commands/api/sync.js';
import type { EncodedExecutor, Executor } from '../commands/executor.js';
import type { Bulk } from '../commands/variants.js';
import type { HoldfastError } from '../errors.js';
import type { PeerStatus, RespPort } from '../events.js';
import type { Sources } from '../feeds/sources.js';
import type { Argument, NativeHandle, ReplyValue } from '../native/addon.js';
import type { PeerRole } from '../net/handshake.js';
import type { Role } from '../raft/types.js';
import type { ClusterMetrics, SnapshotCounts, VersionStatus } from './cluster-status.js';
import type { StoreLoadOptions, StoreLoadResult } from './load.js';
import type { MemberReply, MemberRequest } from './member-requests.js';

/** The state of a shard on one peer. */
export interface ShardStatus {
  /** Number of the shard, starting at 0. */
  readonly shard: number;
  /** Role of this peer. */
  readonly role: Role;
  /** Name of the leader, or `undefined` if this peer knows none. */
  readonly leader: string | undefined;
  /** Current Raft term. 0 before the first election, and in a store without a log. */
  readonly term: number;
  /** Index of the last entry known to be committed. */
  readonly commit: number;
  /** Index of the last entry applied to this peer's memory. */
  readonly applied: number;
  /** Index of the last entry in this peer's log. */
  readonly lastIndex: number;
  /** Whether this peer leads the shard and holds a valid lease, so that it may serve reads from memory. */
  readonly leased: boolean;
  /** Whether this peer has caught up since it started. */
  readonly ready: boolean;
  /** Milliseconds since the last message from the leader. 0 on the leader. */
  readonly silentMs: number;
  /** Size of the log after the last snapshot. */
  readonly logBytes: number;
  /** Index of the last entry in the last snapshot. */
  readonly snapshotIndex: number;
  /** Whether this peer is writing a snapshot that shortens its log. Missing in a store without a log. */
  readonly isCompacting?: boolean;
  /** The snapshots that this peer has taken. Missing in a store without a log. */
  readonly snapshots?: SnapshotCounts | undefined;
  /**
   * Index of the last entry that each follower has stored, by name. The leader reports it to the other peers twice a
   * second. Missing in a store without a log.
   */
  readonly followers?: Readonly<Record<string, number>>;
  /** Cluster version of the last applied entry. */
  readonly version: number;
}

/** The state of a store on one peer. */
export interface StoreStatus {
  /** Name of this peer. */
  readonly name: string;
  /** All shards, ordered by number. */
  readonly shards: readonly ShardStatus[];
  /** All members and the connected replicas. */
  readonly peers: readonly PeerStatus[];
  /** The cluster version, and the peers that prevent a higher one. */
  readonly version: VersionStatus;
}

/** Synchronous reads that the metrics count. A `Keyspace` does not pay for this. */
class MeteredReads<B extends Bulk> extends ReadOnlyCommands<B> {
  /** @internal */
  readonly [METER]: Meter;

  /** @internal */
  constructor(backend: Backend<B>, meter = new Meter()) {
    super(backend);
    this[METER] = meter;
  }
}

installMetered(MeteredReads.prototype);

/** Synchronous reads from the memory of this process. See `Store.local` and `Store.leased`. */
export class StoreReads extends MeteredReads<string> {
  /** The same reads, with Buffers instead of strings. */
  readonly bytes: ReadOnlyCommands<Buffer>;
  readonly #staleness: () => number;

  /** @internal */
  constructor(
    strings: NativeHandle<string>,
    buffers: NativeHandle<Buffer>,
    why: Why,
    staleness: () => number,
  ) {
    super({ handle: strings, bytes: false, refusal: why });
    this.bytes = new MeteredReads({ handle: buffers, bytes: true, refusal: why }, this[METER]);
    this.#staleness = staleness;
  }

  /**
   * The greatest possible age of the data in milliseconds. 0 on a leader with a lease, Infinity if unknown.
   *
   * @example
   * const isFresh = store.local.staleness() < 1_000;
   * const price = isFresh ? store.local.get('price') : await store.get('price');
   */
  staleness(): number {
    return this.#staleness();
  }
}

/** Returns the error to throw if this process may not read the key now. */
export type Why = (key: Argument | undefined) => HoldfastError;

/** The data that another thread needs to use a store. */
export interface Attachment {
  readonly keyspaces: readonly number[];
  /** Empty for a store without a log. */
  readonly shardPorts: readonly MessagePort[];
  /** The status at the start. Without a log, it never changes. */
  readonly status: StoreStatus;
}

/** A store with a log, or one that only exists in the memory of this process. */
export interface Engine {
  readonly kind: PeerRole | 'memory' | 'light-client' | 'redis';
  /** With a log: whether this peer is connected to a working majority. */
  readonly hasQuorum?: boolean;
  /** With a log: returns its metrics. Never rejects. */
  metrics?(): Promise<ClusterMetrics>;
  /** If the data is in another process: the number of open connections for calls. */
  readonly connections?: number;
  executor(bytes: boolean): Executor;
  encodedExecutor(): EncodedExecutor;
  /** If the data is in another process: opens a socket to it for a Redis client. */
  dial?(): Duplex | Promise<Duplex>;
  /** With a log and the option `resp`: a port to each shard worker, for the worker of the Redis clients. */
  readonly shardPorts?: readonly MessagePort[];
  /** With a log: reports the port for Redis clients to the other peers. `undefined` withdraws it. */
  announceResp?(resp: RespPort | undefined): void;
  /** Returns the sources of messages and changed keys. */
  sources(): Sources;
  readonly local: StoreReads;
  readonly leased: StoreReads;
  /** Ids of the keyspaces, in the order of the shards. */
  readonly keyspaces: readonly number[];
  /** Resolves when the store is ready. */
  start(): Promise<void>;
  load(path: string, options: StoreLoadOptions): Promise<StoreLoadResult>;
  /** The data directory, if there is one. */
  readonly dir?: string | undefined;
  /** With a copy of the data: runs a write on one shard, whatever its keys. */
  writeShard?(shard: number, argv: readonly Argument[]): Promise<ReplyValue>;
  status(): Promise<StoreStatus>;
  /** With a log: starts a snapshot of each shard, which shortens the log. */
  compactLogs?(): void;
  transfer(shard: number, to: string | undefined): Promise<boolean>;
  /** Requests a change of the members. Returns whether it is complete. */
  changeMembers(request: MemberRequest): Promise<MemberReply>;
  /**
   * Rejects the calls of this process. Then waits for `others`, such as Redis clients and saves, and releases
   * all resources. Never rejects.
   */
  close(others: Promise<unknown>): Promise<void>;
}
