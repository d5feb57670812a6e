/** What `Store` needs from the four kinds of stores: in memory, with a log, a light client, and on Redis. */

import type { Duplex } from 'node:stream';
import type { MessagePort } from 'node:worker_threads';
import type { HoldfastError } from '../base/errors.ts';
import { METER, Meter } from '../commands/api/meter.ts';
import { installMetered } from '../commands/api/metered-reads.ts';
import { type Backend, ReadOnlyCommands } from '../commands/api/sync.ts';
import type { Executor } from '../commands/executor.ts';
import type { Reader } from '../commands/feeds/local-sources.ts';
import type { Sources } from '../commands/feeds/sources.ts';
import type { Bulk } from '../commands/variants.ts';
import type { Argument, ReplyValue } from '../native/addon.ts';
import type { ReadHandle } from '../native/read-handle.ts';
import type { Address } from '../net/address.ts';
import type { PeerKind } from '../net/handshake.ts';
import type { PeerCredentials } from '../net/tls.ts';
import type { RequestPath } from '../requests/path.ts';
import type { ClusterMetrics } from '../status/metrics.ts';
import type { Work } from '../status/progress.ts';
import type { RespPort, StoreStatus } from '../status/status.ts';
import type { LoadOptions, LoadResult } from './load.ts';
import type { MemberReply, MemberRequest } from './member-requests.ts';
import type { Saves } from './saves.ts';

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

/** Synchronous reads from this process's memory. See `Store.local` and `Store.leased`. */
export class StoreReads extends MeteredReads<string> {
  /** The same reads, with Buffers instead of strings. */
  readonly bytes: ReadOnlyCommands<Buffer>;
  readonly #staleness: () => number;

  /** @internal */
  constructor(
    strings: ReadHandle<string>,
    buffers: ReadHandle<Buffer>,
    readError: ReadErrorFactory,
    staleness: () => number,
  ) {
    super({ handle: strings, bytes: false, refusal: readError });
    this.bytes = new MeteredReads({ handle: buffers, bytes: true, refusal: readError }, this[METER]);
    this.#staleness = staleness;
  }

  /**
   * Returns an upper bound on data staleness in milliseconds: 0 on a leader with a lease, Infinity if unknown.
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
export type ReadErrorFactory = (key: Argument | undefined) => HoldfastError;

/** The data that another thread needs to use a store. */
export interface Attachment {
  readonly keyspaces: readonly number[];
  /** The port to the shard worker. Undefined for a store without a log. */
  readonly shardPort: MessagePort | undefined;
  /** The option `timeoutMs`. Only a store with a log uses it. */
  readonly timeoutMs: number;
  /** The status at the start. Without a log, it never changes. */
  readonly status: StoreStatus;
}

/**
 * One kind of store. A part that it does not have is missing, and `EngineParts` refuses the calls that need this part.
 *
 * - `memory` has `data`.
 * - `member` and `replica` have `data` and `cluster`.
 * - `light-client` has `remote`. Its peer serves `status` and `load`.
 * - `redis` has `remote`, and neither `status` nor `load`.
 */
export interface Engine {
  readonly kind: PeerKind | 'memory' | 'light-client' | 'redis';
  /** Returns what runs the commands of the methods with promises. `bytes` selects Buffers instead of strings. */
  executor(bytes: boolean): Executor;
  /** Resolves when the store is ready. */
  start(): Promise<void>;
  /**
   * Rejects the calls of this process. Then waits for `others`, such as Redis clients and saves, and releases
   * all resources. Never rejects.
   */
  close(others: Promise<unknown>): Promise<void>;

  readonly data?: LocalData | undefined;
  readonly cluster?: Cluster | undefined;
  readonly remote?: RemoteData | undefined;
  status?(): Promise<StoreStatus>;
  /** Returns the saves and digests, if those of the memory of this process do not suffice. */
  newSaves?(data: () => LocalData): Saves;
  /** Writes the keys of an RDB file to the store. */
  readonly load?: ((path: string, options: LoadOptions) => Promise<LoadResult>) | undefined;
}

/** A copy of the data in the memory of this process. */
export interface LocalData {
  /** Ids of the keyspaces, in the order of the shards. */
  readonly keyspaces: readonly number[];
  readonly local: StoreReads;
  readonly leased: StoreReads;
  /** Returns what runs the commands of the Redis clients on the application's thread. */
  requestPath(): RequestPath;
  /** Returns a reader for a feed of changed keys. Default: one that reads `keyspaces`. */
  changesReader?(): Reader;
  /** Runs a write on one shard, whatever its keys. */
  writeShard(shard: number, argv: readonly Argument[]): Promise<ReplyValue>;
}

/** How the processes that share a directory learn where the active process's RESP server listens. */
export interface SharedRespAddress {
  readonly respAddress: Address | undefined;
  publishRespAddress(address: Address): void;
}

/** A request to the other processes that share a directory. A process ignores a topic for which it has no handler. */
export interface SiblingRequest {
  readonly topic: string;
  readonly value?: unknown;
  /** Whether a live process that is not connected, as after a pause or a promotion, yields {@link NO_REPLY} too. */
  readonly countsAbsent?: boolean | undefined;
  /** Whether the request also goes to the other peers and their directories. */
  readonly isStoreWide?: boolean | undefined;
}

/** Stands in for the answer of a process that has failed, or has not replied in time. Real answers are never empty. */
export const NO_REPLY = {};

/** Whether `answer` is not {@link NO_REPLY}, or a copy of it. */
export const isReply = (answer: unknown): boolean => Object.keys(answer as object).length > 0;

/** The part that this process has in a log. A store with only `dir` is a cluster of one peer. */
export interface Cluster {
  /** The data directory, or `undefined` if the log is only in memory. */
  readonly dir: string | undefined;
  /** False while another process has the lock of `dir`. That process has the addresses and uploads to the archive. */
  readonly hasLock: boolean;
  /** Undefined without `dir`. */
  readonly directory: SharedRespAddress | undefined;
  /** The option `copies`. */
  readonly copies?: number | undefined;
  /** Whether this peer is connected to a working majority. With partial replication, see the event `quorum`. */
  readonly hasQuorum: boolean;
  /** Whether this peer cannot write its log, and has therefore fallen behind the other members. */
  readonly isStalled: boolean;
  /** Stops this peer, and emits the `fault` event. */
  fault(error: HoldfastError): void;
  /** After a fault: whether the data directory was moved, deleted or replaced, and no other member has the data. */
  hasLostOnlyDirectory(): boolean;
  /** With partial replication: the other shards that have lost their majority. */
  readonly unavailableShards: readonly number[];
  /** The port to the shard worker, for the worker of the Redis clients. Undefined without the option `resp`. */
  readonly shardPort: MessagePort | undefined;
  /** The option `timeoutMs`. */
  readonly timeoutMs: number;
  /** What a status client needs to connect to the other peers. */
  credentials(): PeerCredentials;
  /** Returns what `open()` waits for, and what to do. */
  reasonOfWaiting(): string;
  /** The work that `open()` waits for, if any. */
  readonly work: Work | undefined;
  /** Never rejects. Given a `status`, it never waits either: it skips the worker query and each shard's `data`. */
  metrics(status?: StoreStatus): Promise<ClusterMetrics>;
  /** Sets the function that answers the other processes of the directory on one topic. */
  answerSiblings(topic: string, answer: (value: unknown) => Promise<unknown>): void;
  /** Returns the answers of those processes, with {@link NO_REPLY} for any that fail, are late or are unreachable. Never rejects. */
  askSiblings(request: SiblingRequest): Promise<readonly unknown[]>;
  /**
   * Resolves once `PUBLISH` in the other processes counts the subscribers that this process has now, or after a second at
   * most. Returns undefined if there are no other processes. Never rejects.
   */
  confirmSubscribers(): Promise<void> | undefined;
  /** Advertises the RESP server's address to the other peers. `undefined` withdraws it. */
  announceResp(resp: RespPort | undefined): void;
  /** Starts a snapshot of each shard, which shortens the log. */
  compactLogs(): void;
  /** Resolves to whether the transfer of the leadership has begun. See `Store.transfer`. */
  transfer(shard: number, to: string | undefined): Promise<boolean>;
  /** Whether this process knows a member with this name. */
  hasMember(name: string): boolean;
  /** Requests a change of the members. Returns whether it is complete. */
  changeMembers(request: MemberRequest): Promise<MemberReply>;
}

/** The connections to the process that has the data: a peer or a Redis server. */
export interface RemoteData {
  /** The number of open connections for calls. */
  readonly connections: number;
  /**
   * Opens a further socket to that process, for a Redis client of the application. With `wantsGoodbye`, a peer sends
   * `GOODBYE` before it closes the socket.
   */
  dial(wantsGoodbye: boolean): Promise<Duplex>;
  /** Returns the source of messages and, if that process keeps a history of changed keys, the source of those. */
  sources(): Pick<Sources, 'messages'> & Partial<Sources>;
}
