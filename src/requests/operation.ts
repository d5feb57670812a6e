/** A command, a transaction or a pipeline, in the form in which the request path runs it. */

import { addressedArgv, copyArgv, type Request } from '../commands/executor.ts';
import { argumentBytes } from '../commands/request-size.ts';
import { runsScript, withCaller } from '../commands/script-caller.ts';
import type { Argument, NativeHandle } from '../native/addon.ts';
import type { AsyncHandle } from '../native/addon-nonblocking.ts';
import type { Decode, ReaderThreads, Sender } from './logs.ts';
import type { Facts } from './plan.ts';
import type { ReplyFormat } from './reply-format.ts';
import { type Route, routeOf, routeOfAll } from './route.ts';

const NO_INPUT = Buffer.alloc(0);

/** `R` is the type of its reply. */
export interface Operation<R> extends Facts {
  /** Empty for a pipeline, whose requests only native code has parsed. */
  readonly requests: readonly Request[];
  /** Converts a reply from the log's encoding. Missing for a pipeline, which has several. */
  readonly decode?: Decode<R>;
  /**
   * Runs it on the memory of this process. With `readerThreads`, a read that would block this thread moves to another one.
   * Returns `undefined` if the handle refuses.
   */
  run(handle: NativeHandle, readerThreads?: ReaderThreads): R | Promise<R> | undefined;
  /** Sends it to a shard. `handle` provides the facts of this process that a script may ask for. */
  send(sender: Sender, handle: NativeHandle, isPatient: boolean): Promise<R>;
  /** Makes the next read barrier wait for the intents on its keys (rule F12). Returns the operation that runs after it. */
  beforeBarrier(handle: NativeHandle): Operation<R>;
}

/** A single command, or a transaction. */
export class Commands<R> implements Operation<R> {
  readonly requests: readonly Request[];
  readonly route: Route;
  readonly writes: boolean;
  /** The command, unless this is a transaction. */
  readonly #only: Request | undefined;
  readonly #format: ReplyFormat<R>;

  /** Throws `CROSSSLOT` if the keys belong to several of the `shards`. */
  static command<R>(request: Request, format: ReplyFormat<R>, shards: number): Commands<R> {
    return new Commands([request], request, routeOf(request, shards), format);
  }

  /** Like {@link command}. The reply is an array with the replies of the commands. */
  static transaction<R>(requests: readonly Request[], format: ReplyFormat<R>, shards: number): Commands<R> {
    return new Commands(requests, undefined, routeOfAll(requests, shards), format);
  }

  private constructor(
    requests: readonly Request[],
    only: Request | undefined,
    route: Route,
    format: ReplyFormat<R>,
  ) {
    this.requests = requests;
    this.route = route;
    this.writes = only?.command.write ?? requests.some(({ command }) => command.write);
    this.#only = only;
    this.#format = format;
  }

  get readsAllKeys(): boolean {
    return !this.writes && this.#only?.command.keys === 'all';
  }

  get keepsOrder(): boolean {
    return this.#only?.keepsOrder === true;
  }

  get skipsMemory(): boolean {
    return this.#only?.barrier !== undefined;
  }

  get decode(): Decode<R> {
    return this.#format.decode;
  }

  run(handle: NativeHandle, readerThreads?: ReaderThreads): R | Promise<R> | undefined {
    const reply = this.#runHere(handle);
    return reply === undefined && readerThreads ? this.#defer(handle as AsyncHandle, readerThreads) : reply;
  }

  #runHere(handle: NativeHandle): R | undefined {
    const only = this.#only;
    if (only === undefined) return this.#format.transaction(handle, this.requests.map(addressedArgv));
    // Only a deferred read can be narrowed to some shards.
    return only.shards ? undefined : this.#format.call(handle, addressedArgv(only));
  }

  #defer(handle: AsyncHandle, readerThreads: ReaderThreads): Promise<R> | undefined {
    const only = this.#only;
    const argvs = this.requests.map(addressedArgv);
    const sizeBytes = argvs.reduce((sum, argv) => sum + argumentBytes(argv), 0);
    return readerThreads.start(sizeBytes, this.decode, (id) =>
      only ? handle.deferCall(argvs[0] ?? [], only.shards ?? [], id) : handle.deferTransaction(argvs, id),
    );
  }

  send(sender: Sender, handle: NativeHandle, isPatient: boolean): Promise<R> {
    const only = this.#only;
    if (only !== undefined)
      return sender.request(logArgv(only, handle), this.decode, only.attempt, isPatient);
    const argvs = this.requests.map((request) => logArgv(request, handle));
    return sender.transaction(argvs, this.decode, isPatient);
  }

  /** Copies the arguments, because the caller may change its Buffers before the read runs. */
  beforeBarrier(handle: NativeHandle): Commands<R> {
    for (const { argv } of this.requests) handle.findIntents(argv, NO_INPUT);
    const requests = this.requests.map((request) => ({ ...request, argv: copyArgv(request.argv) }));
    return new Commands(requests, this.#only && requests[0], this.route, this.#format);
  }
}

/**
 * Returns the arguments to append to the log for a request. A script that may write can read process-local state, such
 * as subscriber counts. That state is captured into the request, so that the script behaves the same on all peers.
 */
function logArgv(request: Request, handle: NativeHandle): readonly Argument[] {
  const argv = addressedArgv(request);
  // `SCRIPT LOAD` and `FUNCTION LOAD` show which state the calls that follow them will need.
  const { name, write } = request.command;
  const isScript = write && (runsScript(request) || name === 'script' || name === 'function');
  const observed = isScript ? handle.observeForScript(argv) : undefined;
  return observed === undefined ? argv : addressedArgv(withCaller(request, { observed }));
}
