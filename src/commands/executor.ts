/**
 * The interface between the client API and the code that runs requests.
 *
 * - `argv` are checked and complete, with the command's name first.
 * - `command` is the command's row in the native command table. Unknown commands never reach an executor.
 * - Bulk strings in replies are strings, or Buffers if the executor belongs to a `bytes` variant.
 * - If a command fails, the promise rejects with its `HoldfastError`. In a transaction, the error is an
 *   item of the array of replies.
 */
import type { Argument, CommandFact, NativeHandle, ReplyValue } from '../native/addon.ts';
import { decodeReply } from '../resp/codec/reply.ts';
import type { Bulk } from './variants.ts';

/** Lets the caller cancel a request that has not yet left this process. */
export class Attempt {
  /**
   * Cancels the request: it has no effect, and rejects with `WITHDRAWN`. Does nothing if the request was
   * already sent. The executor sets this function.
   */
  withdraw: () => void = () => {};
  /** Set once the caller no longer waits for the reply to a read. */
  isIgnored = false;
}

/** A command to run. */
export interface Request {
  /** The command's name and its arguments. */
  readonly argv: readonly Argument[];
  /** The command's row in the native command table. */
  readonly command: CommandFact;
  /** The database that a Redis client has selected. Default: 0. */
  readonly database?: number | undefined;
  /** The id of a subscriber in this process that receives no invalidations for this request. */
  readonly origin?: number | undefined;
  /** The shards that run a request of a Redis client on all keys. Default: all. */
  readonly shards?: readonly number[] | undefined;
  /** Set if the caller may cancel the request. */
  readonly attempt?: Attempt | undefined;
  /** Set for a read that later writes of the caller must not overtake. It uses the log, unless a lease lets it run at once. */
  readonly keepsOrder?: boolean;
  /** Set for a read that passes a barrier even under a lease. `leader`: the leader must reply, which shows that it lives. */
  readonly barrier?: 'any' | 'leader' | undefined;
}

/** Returns `argv` as native code and the log need it: prefixes name the origin, and any database other than 0. */
export function addressedArgv({ argv, database, origin }: Request): readonly Argument[] {
  const addressed = database ? ['HOLDFAST.DB', database, ...argv] : argv;
  return origin === undefined ? addressed : ['HOLDFAST.FROM', origin, ...addressed];
}

/**
 * Copies the Buffers among `argv`. Needed if a request runs later, because the caller may reuse a Buffer
 * after the method has returned.
 */
export function copyArgv(argv: readonly Argument[]): Argument[] {
  return argv.map((argument) => (typeof argument === 'object' ? Buffer.from(argument) : argument));
}

/** Runs the attempts of blocked clients, and interprets their replies. `T` is the type of a reply. */
export interface AttemptRunner<T> {
  /** Any handle of the keyspaces. `undefined` if the data is in another process, which then does the waiting. */
  readonly handle: NativeHandle | undefined;
  /** Identifies the format of the replies. Clients can exchange attempts only if their formats are equal. */
  readonly format: string;
  /** The database in which {@link run} runs requests. Default: 0. */
  readonly database?: number;
  /** The reply after the timeout. */
  readonly nothing: T;
  /** Whether an attempt fails during any long outage: there is a log, and the client is not patient (rule X8). */
  readonly canTimeOut?: boolean;
  run(request: Request): T | Promise<T>;
  /** See {@link Executor.findsNothing}. */
  readonly findsNothing?: Executor['findsNothing'];
  /** Converts a reply from encoding 0. */
  decode(reply: Buffer): T;
  /** Whether the attempt found nothing. */
  isNothing(reply: T): boolean;
  /** Returns the reply as a value. Throws if the reply is an error. */
  valueOf(reply: T): ReplyValue;
  /** Returns whether the client has disconnected. If so, its wait ends. */
  hasGone?(): boolean;
}

/** Returns a runner for replies that are JavaScript values. */
export function valueRunner(
  handle: NativeHandle | undefined,
  bytes: boolean,
  run: (request: Request) => ReplyValue | Promise<ReplyValue>,
): AttemptRunner<ReplyValue> {
  return {
    handle,
    format: bytes ? 'bytes' : 'strings',
    nothing: null,
    run,
    decode: (reply) => decodeReply(reply, bytes),
    isNothing: (reply) => reply === null,
    valueOf: (reply) => reply,
  };
}

/**
 * Ends one wait of a Redis client, like an `AbortController` and its signal. Those are slow to create and to listen to,
 * and a queue worker blocks once for each job.
 */
export class Cancellation {
  /** The reply with which the wait was aborted. */
  reason: string | undefined;
  /** Set by the blocked client while it waits. */
  onAbort: (() => void) | undefined;

  /** Only the first call has an effect. */
  abort(reason: string): void {
    if (this.reason !== undefined) return;
    this.reason = reason;
    this.onAbort?.();
  }

  throwIfAborted(): void {
    if (this.reason !== undefined) throw this.reason;
  }
}

/** What ends a wait. */
export interface WaitEnd<Signal = AbortSignal> {
  /** Milliseconds. `undefined`: no timeout. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: Signal | undefined;
}

/** Runs blocking commands, as `BlockedClients.wait` describes. */
export interface BlockingExecutor {
  wait(request: Request, runner: AttemptRunner<ReplyValue>, end?: WaitEnd): Promise<ReplyValue>;
}

/** The watched keys of a single transaction. It ends with either `commit` or `release`. */
export interface Watch {
  add(keys: readonly Argument[]): Promise<void>;
  /** Runs the commands atomically. Resolves to `null`, without any effect, if a watched key has changed. */
  commit(requests: readonly Request[]): Promise<ReplyValue[] | null>;
  release(): void;
}

/** Runs requests asynchronously. */
export interface RequestRunner {
  execute(request: Request): Promise<ReplyValue>;
  /** Runs the commands atomically, and resolves to their replies in order. */
  transaction(requests: readonly Request[]): Promise<ReplyValue[]>;
  /** Begins a watch. Only for servers that do not have `HOLDFAST.WATCH`. */
  watch?(): Watch;
}

/** Runs the requests of a client API with promises. */
export interface Executor extends RequestRunner {
  /**
   * Native functions for reads from memory. They return `undefined` if the read has to go through `execute`.
   * Missing if the data is in another process.
   */
  readonly reads?: NativeHandle<Bulk> | undefined;
  /**
   * Whether this process has the store's log. Attempts can then time out, and a loop of reads yields to the event loop (see
   * `timeSlice`). Without a log it does not, so that the order of promises in a test never depends on the machine's speed.
   */
  readonly hasLog?: boolean;
  /** The callers that are blocked by commands such as `BLPOP`. */
  readonly blockedClients: BlockingExecutor;
  /**
   * With a log: returns true if a linearizable read shows immediately that a blocking pop from `keys` would find
   * nothing, and the pop would overtake no write of its caller (rule D5).
   */
  findsNothing?(request: Request, keys: readonly Argument[]): boolean;
}
