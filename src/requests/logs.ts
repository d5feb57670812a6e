/** What the request path needs of a store with a log. `src/cluster/` implements it. */

import type { Attempt, Request } from '../commands/executor.ts';
import type { LeaderReads } from '../commands/partial-reads.ts';
import type { Argument, Encoded } from '../native/addon.ts';
import type { AsyncHandle } from '../native/addon-nonblocking.ts';
import type { ShardId } from './route.ts';

/** Decodes the reply between `start` and `end`. The result must not alias `replies`, because that buffer is reused. */
export type Decode<R> = (replies: Buffer, start: number, end: number) => R;

/** Requests for one shard that are already encoded as a request chunk. They are not atomic. */
export interface RequestBatch {
  readonly requests: Encoded;
  readonly count: number;
}

/** Sends requests to one shard, which runs them in the order of the calls. See rule X8 for `isPatient`. */
export interface Sender {
  request<R>(
    argv: readonly Argument[],
    decode: Decode<R>,
    attempt?: Attempt,
    isPatient?: boolean,
  ): Promise<R>;
  /** Runs commands atomically. `decode` converts the array of their replies. */
  transaction<R>(argvs: readonly (readonly Argument[])[], decode: Decode<R>, isPatient?: boolean): Promise<R>;
  /** Resolves to one reply for each request. Forwarded patient reads reject together, so that they can be resent. */
  batch(batch: RequestBatch, decode: Decode<Encoded>, isPatient?: boolean): Promise<Encoded[]>;
}

/** The log of one shard, as a calling thread sees it. */
export interface ShardLog extends Sender {
  /** The number of this thread's requests in flight. */
  readonly pending: number;
  /** Whether new requests are refused with `DISK_FULL` (rule X7). */
  readonly isOutOfSpace: boolean;
  /** False if new requests are refused for any reason, such as too many pending ones. */
  readonly isAccepting: boolean;
  /**
   * Resolves once this process has applied every write that was acknowledged before the call. With `asksLeader`, the
   * leader is contacted even if this process holds a read lease.
   */
  barrier(asksLeader?: boolean): Promise<void>;
  /** Sends the next barrier immediately, so that it waits for no intent that a read finds from now on. */
  flushBarrier(): void;
}

/** Runs the reads that would block the calling thread on a reader thread (rule G10). */
export interface ReaderThreads {
  /** `defer` calls one of a handle's `defer` functions. Returns `undefined` if the handle does not allow the read now. */
  start<R>(
    sizeBytes: number,
    decode: Decode<R>,
    defer: (id: number) => true | undefined,
  ): Promise<R> | undefined;
}

/** With `copies`: lets the leader of a shard run the reads that no lease allows here (rule H2). */
export interface Forwarding extends LeaderReads {
  /** Its reads are linearizable, but can overtake this thread's requests in the log. */
  senderOf(shard: ShardId): Sender;
  /** Runs a read of all keys, such as `KEYS`, on each leader. `decode` converts the merged reply. */
  readAllShards<R>(request: Request, decode: Decode<R>): Promise<R>;
}

/** The logs of a store, for one calling thread. */
export interface Logs {
  readonly shards: readonly ShardLog[];
  /** The handle for reads after a read barrier. It does not check for a lease. */
  readonly afterBarrier: AsyncHandle;
  readonly readerThreads: ReaderThreads;
  readonly forwarding?: Forwarding | undefined;
  readonly timeoutMs: number;
  /** The option `failFast`, which asks for errors even on connections that would be patient. */
  readonly failFast?: boolean | undefined;
}
