/**
 * The way from a caller to its reply, for store methods, in-process Redis clients and the RESP server, in every mode:
 *
 * | Step | File |
 * |---|---|
 * | a command or transaction, or unparsed requests, become an operation | `operation.ts`, `pipeline.ts` |
 * | its keys select the shard | `route.ts` |
 * | its plan says whether memory answers it, or it goes to the log, a read barrier or the leader | `plan.ts` |
 * | it may have to wait for its connection's earlier requests | `order.ts` |
 * | the plan is carried out | this one |
 * | a blocking command repeats these steps for each attempt | `blocking/` |
 * | the reply becomes a value, or RESP | `reply-format.ts` |
 */

import { HoldfastError } from '../base/errors.ts';
import { stopwatchMs } from '../base/histogram.ts';
import { addressedArgv, type Request } from '../commands/executor.ts';
import { checkCodeBytes } from '../commands/request-size.ts';
import type { Argument, NativeHandle } from '../native/addon.ts';
import { answered } from '../native/answered.ts';
import { withSameTouch } from '../native/no-touch.ts';
import { timeSlice } from '../native/time-slice.ts';
import { afterAllShards } from './all-shards.ts';
import type { BlockedClients } from './blocking/blocked-clients.ts';
import type { Forwarding, Logs, ShardLog } from './logs.ts';
import { Commands, type Operation } from './operation.ts';
import { PatientReads } from './patient-reads.ts';
import { type Plan, planOf, type Shards, UNORDERED } from './plan.ts';
import type { ReplyFormat } from './reply-format.ts';
import { type Route, routeOf } from './route.ts';
import { loadOnOtherShards } from './script-loads.ts';

/**
 * How often in a row a forwarded patient read may time out although there is a leader. That leader may still be replaying
 * its log. But the read itself may also be too slow, and unlimited retries would then keep the leader busy forever.
 */
const FORWARDED_TIMEOUTS_MAX = 30;

const isOutOfSpace = (log: ShardLog): boolean => log.isOutOfSpace;

/** The request path of one thread to one store. */
export class RequestPath implements Shards {
  /** A handle of all keyspaces. With a log, it refuses writes, and the reads that no lease or commit page allows. */
  readonly handle: NativeHandle;
  readonly blockedClients: BlockedClients;
  /** `undefined` for a store without a log, whose memory answers every request. */
  readonly logs: Logs | undefined;
  readonly shardCount: number;
  readonly forwards: boolean;
  readonly #shards: readonly ShardLog[];
  /** Set in the path of a patient connection (rule X8). */
  readonly #patientReads: PatientReads | undefined;

  constructor(
    handle: NativeHandle,
    blockedClients: BlockedClients,
    logs?: Logs,
    patientReads?: PatientReads,
  ) {
    this.handle = handle;
    this.blockedClients = blockedClients;
    this.logs = logs;
    this.shardCount = logs?.shards.length ?? 1;
    this.forwards = logs?.forwarding !== undefined;
    this.#shards = logs?.shards ?? [];
    this.#patientReads = patientReads;
  }

  /** Returns the path for one connection whose requests wait out an outage. `hasGone`: whether that connection is closed. */
  patient(hasGone: () => boolean): RequestPath {
    if (this.logs === undefined || this.logs.failFast) return this;
    return new RequestPath(this.handle, this.blockedClients, this.logs, new PatientReads(hasGone));
  }

  get isPatient(): boolean {
    return this.#patientReads !== undefined;
  }

  /** After how long a request fails in an outage. `undefined` if it never does. */
  get timeoutMs(): number | undefined {
    return this.isPatient ? undefined : this.logs?.timeoutMs;
  }

  /** Whether there is a log, and no shard refuses new requests. */
  get isAccepting(): boolean {
    return this.logs !== undefined && this.#shards.every((log) => log.isAccepting);
  }

  refuses(route: Route): boolean {
    return route === 'all' ? this.#shards.every(isOutOfSpace) : this.#shards[route]?.isOutOfSpace === true;
  }

  lacks(route: Route): boolean {
    const forwarding = this.logs?.forwarding;
    if (forwarding === undefined) return false;
    return route === 'all'
      ? this.#shards.some((_, shard) => forwarding.lacks(shard))
      : forwarding.lacks(route);
  }

  /** Runs a command. Returns the reply without a promise if it is available immediately. */
  execute<R>(request: Request, format: ReplyFormat<R>, plan?: Plan): R | Promise<R> {
    return this.run(Commands.command(request, format, this.shardCount), plan);
  }

  /** Like {@link execute}, for commands that run atomically. The reply is an array with their replies. */
  transaction<R>(requests: readonly Request[], format: ReplyFormat<R>, plan?: Plan): R | Promise<R> {
    return this.run(Commands.transaction(requests, format, this.shardCount), plan);
  }

  /** `given` is the plan from a `RequestOrder`. Not async, so that a write allocates only one promise. */
  run<R>(operation: Operation<R>, given?: Plan): R | Promise<R> {
    const { logs, handle } = this;
    if (logs === undefined) return this.#afterWrites(operation, answered(operation.run(handle)));
    const { triesMemory, step } = given ?? planOf(operation, UNORDERED, this);
    const reply = triesMemory
      ? operation.run(handle, step === 'barrier' ? logs.readerThreads : undefined)
      : undefined;
    if (reply !== undefined) return reply;
    if (step === 'barrier') return this.#readAfterBarrier(operation.beforeBarrier(handle), logs);
    if (step === 'forward') return this.#forward(operation, logs.forwarding as Forwarding);
    return this.#sendToLog(operation, logs);
  }

  /** Lets the pops of this thread's blocked clients follow the writes directly (rule D5). */
  #afterWrites<T>({ writes, requests }: Operation<unknown>, reply: T): T {
    if (writes) this.blockedClients.follow(requests);
    return reply;
  }

  #sendToLog<R>(operation: Operation<R>, { afterBarrier }: Logs): Promise<R> {
    const { requests, route, writes } = operation;
    for (const request of requests) checkCodeBytes(request);
    if (writes && requests.some(({ command }) => !command.write)) afterBarrier.checkLoaded();
    const logs = this.#logsOf(route, requests[0]?.shards);
    const send = (log: ShardLog) => operation.send(log, afterBarrier, this.isPatient);
    // A refusal promises that the request has no effect, so no other shard may run it.
    const refusing = logs.find(isOutOfSpace);
    if (refusing !== undefined) return send(refusing);
    if (this.shardCount > 1) loadOnOtherShards(this.#shards, requests, route, this.isPatient);
    const replies = this.#afterWrites(operation, logs.map(send));
    const [first] = replies;
    if (first === undefined) throw new RangeError(`there is no shard ${route}`);
    return replies.length === 1 ? first : afterAllShards(replies, writes).then(() => first);
  }

  /**
   * Reads that share a barrier must all take the same number of promise hops. Otherwise a later read of a Redis client could
   * overtake an earlier one. The worker keeps applying entries meanwhile, so the second reply could show older data.
   */
  async #readAfterBarrier<R>(operation: Operation<R>, { afterBarrier, readerThreads }: Logs): Promise<R> {
    const read = withSameTouch(() => operation.run(afterBarrier, readerThreads));
    const [first] = operation.requests;
    const asksLeader = first?.barrier === 'leader';
    const barriers = () => Promise.all(this.#logsOf(operation.route).map((log) => log.barrier(asksLeader)));
    await (this.#patientReads?.run(barriers, { attempt: first?.attempt }) ?? barriers());
    timeSlice.note(stopwatchMs());
    const reply = read();
    if (reply === undefined) throw notReady();
    return reply;
  }

  #forward<R>(operation: Operation<R>, forwarding: Forwarding): Promise<R> {
    const { route, requests, decode } = operation;
    const [first] = requests;
    // Only a single command can have the route `all`.
    const send = (): Promise<R> =>
      route === 'all'
        ? forwarding.readAllShards(first as Request, decode as NonNullable<typeof decode>)
        : operation.send(forwarding.senderOf(route), this.handle, this.isPatient);
    return (
      this.#patientReads?.run(send, { attempt: first?.attempt, timeoutsMax: FORWARDED_TIMEOUTS_MAX }) ??
      send()
    );
  }

  /** `only` narrows the route `all` to these shards. */
  #logsOf(route: Route, only?: readonly number[]): readonly ShardLog[] {
    if (route === 'all') return this.#shards.filter((_, shard) => only?.includes(shard) ?? true);
    return this.#shards.slice(route, route + 1);
  }

  /**
   * Returns true if a linearizable read shows immediately that a blocking pop from `keys` would find nothing, so that it needs
   * no log entry (rule D5). `mayHaveWrites`: whether a pending write of this thread can belong to the same caller.
   */
  findsNothing(request: Request, keys: readonly Argument[], mayHaveWrites: boolean): boolean {
    if (this.logs === undefined) return false;
    const logs = this.#logsOf(routeOf(request, this.shardCount));
    // With a full disk, the client could never pop an element, so it gets `DISK_FULL` instead of waiting (rule X7).
    if (logs.some(isOutOfSpace)) return false;
    if (mayHaveWrites && logs.some((log) => log.pending > 0)) return false;
    return this.handle.findsNothing(addressedArgv(request), keys) === true;
  }

  /** See {@link NativeHandle.announceWrites}. A write that is going to be refused would only delay the readers of its key. */
  announceWrites(argv: readonly Argument[], input: Buffer): boolean {
    if (this.logs === undefined || this.refuses(0) || !this.handle.announceWrites(argv, input)) return false;
    // These writes may wait for a read whose barrier is not sent yet. If a read of their keys joined that barrier, it
    // would wait for them in turn.
    for (const log of this.#shards) log.flushBarrier();
    return true;
  }
}

/** The error of a read that was refused even after its barrier. */
export function notReady(): HoldfastError {
  return new HoldfastError('NOT_READY', 'this peer is not ready for reads');
}
