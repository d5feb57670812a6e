/**
 * Clients that are blocked by commands such as `BLPOP`. A blocked client adds a waiter id for its keys, and then attempts
 * its command. It repeats the attempt when native code reports that a key has changed. The wait ends with a reply, at the
 * timeout, or when the signal is aborted.
 *
 * An attempt can remove an element. Once it was sent, it cannot be cancelled, and its reply must reach a client. So a
 * client that has to stop during an attempt waits for the reply, and stops only if there is none. An attempt that was not
 * sent yet, because there is no leader, is withdrawn. Attempts of commands that only read are ignored. A timeout does
 * neither, because its reply says that an attempt has found nothing (rule Q1).
 *
 * With a log, the first and the last attempt of a pop end as a read if that shows its keys to be missing (rule D5).
 *
 * Among clients with the same command and keys, the one that came first gets the first element, whichever attempt finds
 * it: the two clients exchange their attempts. Native code also decides when a client yields to one in another process
 * (rules Q3 to Q5).
 */

import { isBug, logBug } from '../../base/bugs.ts';
import { copyError, HoldfastError } from '../../base/errors.ts';
import { unwatchAbort, watchAbort } from '../../base/wait.ts';
import {
  type BlockingRequest,
  parseBlocking,
  type RunArgv,
} from '../../commands/blocking/blocking-request.ts';
import { LongTimer } from '../../commands/blocking/long-timer.ts';
import { requestOf } from '../../commands/client-api.ts';
import {
  Attempt,
  type AttemptRunner,
  addressedArgv,
  Cancellation,
  type Request,
  type WaitEnd,
} from '../../commands/executor.ts';
import { type Argument, type AttemptReason, native } from '../../native/addon.ts';
import type { KeyspaceClock } from '../../native/keyspace-clock.ts';
import type { Waiter } from '../../native/wake-up-socket.ts';
import { type BlockingPlatform, threadPlatform } from './platform.ts';
import { type Push, pushOf } from './pushes.ts';
import { beginsWithEntry, missedEntry } from './uncopied-entry.ts';

/** After this many refusals, a slow command has probably locked the key, so the client backs off. */
const QUICK_RETRIES = 4;
const RETRY_MS_MAX = 50;

type Signal = AbortSignal | Cancellation;
type TimeoutClock = Pick<KeyspaceClock, 'startTimer'>;

/** What a blocked client needs from its {@link BlockedClients}. */
interface Owner {
  readonly platform: BlockingPlatform;
  readonly clock: TimeoutClock | undefined;
  onEnd(client: AnyBlockedClient): void;
  /** Called after an attempt that may have moved an element to another key. */
  onAttempt(request: Request): void;
  /** Starts attempts for `count` elements that were pushed to `key`, which is a result of {@link textOf}. */
  servePush(key: string, count: number): void;
}

/** Whether the command removes an element of a list or sorted set. */
const isPop = ({ kind }: BlockingRequest): boolean => kind === 'list' || kind === 'zset';

/** Whether an attempt was sent behind a write, before the write's result was known. */
const followsWrite = (reason: AttemptReason): boolean => reason === 'push' || reason === 'script';

/** Returns the database and the bytes of a key as a string with one character for each byte. */
function textOf(argument: Argument, database = 0): string {
  const bytes =
    typeof argument === 'object'
      ? Buffer.from(argument.buffer, argument.byteOffset, argument.byteLength)
      : undefined;
  return `${database} ${(bytes ?? Buffer.from(String(argument))).toString('latin1')}`;
}

/** A blocked client with any type of reply, as {@link BlockedClients} needs it. */
interface AnyBlockedClient {
  readonly isAttempting: boolean;
  /** See {@link OwnedAttempt.laterPushes}. `undefined` unless an attempt behind a script is in progress. */
  readonly laterPushes: Map<string, number> | undefined;
  /** Returns whether the client has disconnected. If so, its wait ends. */
  hasGone(): boolean;
  /** Sends an attempt directly after a push or script. Returns false if the client has to wait for a wake-up instead. */
  attemptAfter(reason: Push['reason']): boolean;
  stop(error: HoldfastError): void;
}

/** An attempt, and the client that receives its result. */
class OwnedAttempt<T> extends Attempt {
  client: BlockedClient<T>;
  readonly reason: AttemptReason;
  /** Whether it tries every key that could have an element for the client. */
  readonly isComplete: boolean;
  /** Whether it began after the write of an uncopied entry, so that only a deletion can keep it from reading that entry. */
  expectsEntry = false;
  /**
   * For an attempt behind a script: by key, the number of elements that this thread has pushed behind the attempt, and that
   * no other attempt follows. The client cannot send a second pop yet, because both could return an element.
   */
  readonly laterPushes: Map<string, number> | undefined;

  constructor(client: BlockedClient<T>, reason: AttemptReason, isComplete: boolean) {
    super();
    this.client = client;
    this.reason = reason;
    this.isComplete = isComplete;
    this.laterPushes = reason === 'script' ? new Map() : undefined;
  }
}

class BlockedClient<T> implements Waiter, AnyBlockedClient {
  readonly promise: Promise<T>;
  readonly #request: BlockingRequest;
  readonly #runner: AttemptRunner<T>;
  /** Whether an attempt can change the keyspace. */
  readonly #writes: boolean;
  readonly #signal: Signal | undefined;
  readonly #owner: Owner;
  readonly #arrivedAtMs: number;
  #resolve: (reply: T) => void = () => {};
  #reject: (error: unknown) => void = () => {};
  /** The waiter id. `undefined` before the start and after the end. */
  #id: number | undefined;
  #timer: { clear(): void } | undefined;
  /** Cancels the attempt after which the client takes a ticket, or stops yielding. */
  #cancelTurnTimer: (() => void) | undefined;
  /** The number of consecutive attempts that native code has refused, without those that only followed a write. */
  #refusals = 0;
  /** Starts the next attempt of a request with `repeatMs`. */
  #repetition: { clear(): void } | undefined;
  /** The attempt in progress. */
  #attempt: OwnedAttempt<T> | undefined;
  /** Whether a complete attempt has found nothing, and no change of a key has woken the client since. */
  #hasFoundNothing = false;
  #isTimedOut = false;
  /** The id of the entry that has woken an `XREAD`, if it could not be copied. */
  #uncopiedId: string | undefined;
  /** Set if the client has to stop. Called if the attempt in progress finds nothing. */
  #end: (() => void) | undefined;

  constructor(
    request: BlockingRequest,
    runner: AttemptRunner<T>,
    writes: boolean,
    signal: Signal | undefined,
    owner: Owner,
  ) {
    this.#request = request;
    this.#runner = runner;
    this.#writes = writes;
    this.#signal = signal;
    this.#owner = owner;
    this.#arrivedAtMs = owner.platform.now();
    this.promise = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  /** Begins the wait. Throws if the client cannot wait, for example `BUSY`. */
  start(timeoutMs: number | undefined): void {
    const { kind, keys, signature, group } = this.#request;
    const { handle, format, database = 0 } = this.#runner;
    if (handle === undefined) throw new TypeError('a client can only wait for the keys of this process');
    const { wakeUps } = this.#owner.platform;
    this.#id = wakeUps.add(handle, kind, database, keys, group ?? `${format} ${signature}`, this);
    if (kind === 'stream') native.setStreamRead(this.#id, this.#request.requestFor([]).argv);
    if (this.#signal instanceof Cancellation) this.#signal.onAbort = this.#aborted;
    else if (this.#signal !== undefined) watchAbort(this.#signal, this.#aborted);
    if (timeoutMs !== undefined) this.#timer = this.#startTimer(timeoutMs, () => this.#timedOut());
    this.#try('first');
  }

  #timedOut(): void {
    this.#isTimedOut = true;
    if (this.#attempt === undefined && this.#hasFoundNothing) this.#resolveWithNothing();
    else this.#retry();
  }

  #resolveWithNothing(): void {
    if (this.#resolveWithCopy()) return;
    if (this.#uncopiedId === undefined) this.#settle(() => this.#resolve(this.#runner.nothing));
    else this.#tryLater();
  }

  /** Ends an `XREAD` with the entries that woke it (rule Q6). Returns false if there are none. */
  #resolveWithCopy(): boolean {
    if (this.#id === undefined || this.#request.kind !== 'stream') return false;
    try {
      const copied = native.takeCopiedEntries(this.#id);
      if (typeof copied !== 'object') {
        this.#uncopiedId = copied;
        return false;
      }
      const reply = this.#runner.decode(copied);
      this.#settle(() => this.#resolve(reply));
    } catch (error) {
      this.#settle(() => this.#reject(error));
    }
    return true;
  }

  /** Returns true if the reply of an `XREAD` does not count, because it may be missing the entries that woke the client. */
  #overrules(reply: T, { reason, expectsEntry }: OwnedAttempt<T>): boolean {
    if (reason === 'first') return false;
    if (this.#resolveWithCopy()) return true;
    const id = this.#uncopiedId;
    if (id === undefined || this.#isError(reply)) return false;
    if (beginsWithEntry(this.#runner.valueOf(reply), id)) return false;
    // The id `+` asks for whichever entry is the last one.
    if (this.#request.readsLast && !this.#runner.isNothing(reply)) return false;
    if (expectsEntry) this.#settle(() => this.#reject(missedEntry(id)));
    else this.#tryLater();
    return true;
  }

  #startTimer(delayMs: number, callback: () => void): { clear(): void } {
    return this.#owner.clock?.startTimer(delayMs, callback) ?? new LongTimer(delayMs, callback);
  }

  ready(): void {
    this.#hasFoundNothing = false;
    this.#retry();
  }

  #retry(): void {
    if (this.#attempt !== undefined || this.hasGone() || this.#resolveWithCopy()) return;
    this.#try(this.#isTimedOut ? 'last' : 'called');
  }

  get isAttempting(): boolean {
    return this.#attempt !== undefined;
  }

  get laterPushes(): Map<string, number> | undefined {
    return this.#attempt?.laterPushes;
  }

  hasGone(): boolean {
    return this.#runner.hasGone?.() ?? false;
  }

  attemptAfter(reason: Push['reason']): boolean {
    // In an outage, the attempt would time out and end the wait, even if the script adds nothing.
    if (reason === 'script' && this.#runner.canTimeOut) return false;
    return this.#try(reason);
  }

  failed(error: HoldfastError): void {
    this.stop(error);
  }

  stop(error: HoldfastError): void {
    this.#stop(() => this.#reject(error));
  }

  readonly #aborted = (): void => this.#stop(() => this.#reject(this.#signal?.reason));

  /** Begins an attempt. Returns false if other clients come first. */
  #try(reason: AttemptReason): boolean {
    if (this.#id === undefined) return false;
    const positions = native.beginAttempt(this.#id, reason);
    if (positions.length > 0) this.#refusals = 0;
    else if (!followsWrite(reason)) this.#refusals++;
    if (positions.length === 0) {
      this.#hasFoundNothing ||= reason === 'last';
      this.#gotNothing();
      return false;
    }
    const isComplete = reason === 'last' || positions.length === this.#request.keys.length;
    const attempt = new OwnedAttempt<T>(this, reason, isComplete);
    attempt.expectsEntry = this.#uncopiedId !== undefined;
    this.#attempt = attempt;
    try {
      const request = { ...this.#request.requestFor(positions), database: this.#runner.database, attempt };
      if ((reason === 'first' || reason === 'last') && this.#findsNothing(request)) {
        this.#replied(this.#runner.nothing, attempt);
        return true;
      }
      const reply = this.#runner.run(request);
      if (reply instanceof Promise) {
        reply.then(
          (value) => attempt.client.#replied(value, attempt),
          // Catch-all: a bug rejects the client's promise.
          (error) => attempt.client.#attemptFailed(error, attempt),
        );
      } else this.#replied(reply, attempt);
      // Without the check, two clients that move elements to each other's lists would repeat empty attempts forever.
      if (reply instanceof Promise || !this.#runner.isNothing(reply)) this.#owner.onAttempt(request);
    } catch (error) {
      this.#settle(() => this.#reject(error));
    }
    return true;
  }

  /**
   * Whether a pop needs no log entry. This is only for its first and last attempt. The others have to hold the client's place in
   * the log, or an `RPOP` that follows a push would take the client's element.
   */
  #findsNothing(request: Request): boolean {
    return isPop(this.#request) && (this.#runner.findsNothing?.(request, this.#request.keys) ?? false);
  }

  #replied(reply: T, ended: OwnedAttempt<T>): void {
    this.#attempt = undefined;
    if (this.#overrules(reply, ended)) return;
    const isNothing = this.#runner.isNothing(reply);
    this.#hasFoundNothing = isNothing && ended.isComplete && !ended.laterPushes?.size;
    if (isNothing) this.#gotNothing();
    else if (followsWrite(ended.reason) && this.#isError(reply)) this.#ignoreError();
    else this.#deliver(reply);
    // The replies of these pushes come later, so their senders cannot react in time to take the elements.
    for (const [key, count] of ended.laterPushes ?? []) this.#owner.servePush(key, count);
  }

  /**
   * The error of an attempt behind a write does not end the wait: the write can fail, add nothing, or replace the key by
   * a value of another type. But the client has ignored its wake-ups during the attempt, so it checks its keys again.
   */
  #ignoreError(): void {
    this.#gotNothing();
    this.#tryLater();
  }

  #deliver(reply: T): void {
    const receiver = this.#receiverOf(reply);
    const attempt = receiver.#attempt;
    receiver.#attempt = undefined;
    receiver.#settle(() => receiver.#resolve(reply));
    if (receiver === this) return;
    if (attempt === undefined) this.#gotNothing();
    else this.#takeOver(attempt);
  }

  /** Returns the client that receives the reply: the first one with the same request. An error goes to this client. */
  #receiverOf(reply: T): BlockedClient<T> {
    if (this.#id === undefined || !this.#writes) return this;
    // Its replies have the same type, because the signature contains the format.
    const first = this.#owner.platform.wakeUps.get(native.attemptOwner(this.#id));
    return first instanceof BlockedClient && first !== this && !this.#isError(reply) ? first : this;
  }

  #isError(reply: T): boolean {
    try {
      this.#runner.valueOf(reply);
      return false;
    } catch (error) {
      logBug(error);
      return true;
    }
  }

  /** Continues with the attempt of another client. */
  #takeOver(attempt: OwnedAttempt<T>): void {
    this.#attempt = attempt;
    attempt.client = this;
    if (this.#end !== undefined) attempt.withdraw();
  }

  /** An attempt was refused or has ended, and the client has no reply. */
  #gotNothing(): void {
    if (this.#id === undefined) return;
    if (this.#end !== undefined) this.#settle(this.#end);
    else if (this.#isTimedOut && this.#hasFoundNothing) this.#resolveWithNothing();
    else this.#keepWaiting(this.#id);
  }

  #keepWaiting(id: number): void {
    const hasChanged = native.endAttempt(id);
    this.#holdTurn(id);
    if (hasChanged || this.#isTimedOut) this.#tryLater();
    else if (this.#request.repeatMs !== undefined) {
      this.#repetition ??= this.#startTimer(this.#request.repeatMs, () => this.#repeat());
    }
  }

  #holdTurn(id: number): void {
    const { platform } = this.#owner;
    const nowMs = platform.now();
    const retryAtMs = native.holdTurn(id, this.#arrivedAtMs, nowMs);
    this.#cancelTurnTimer?.();
    this.#cancelTurnTimer =
      retryAtMs === undefined ? undefined : platform.after(Math.ceil(retryAtMs - nowMs), () => this.#retry());
  }

  /** Makes an attempt although no key has changed, as a new client does. */
  #repeat(): void {
    this.#repetition = undefined;
    if (this.#attempt === undefined && !this.hasGone()) this.#try('first');
  }

  /** Tries again in another turn of the event loop, so that a key with constant changes does not block the loop. */
  #tryLater(): void {
    const { platform } = this.#owner;
    if (this.#refusals < QUICK_RETRIES) platform.defer(() => this.ready());
    else platform.after(Math.min(RETRY_MS_MAX, this.#refusals - QUICK_RETRIES + 1), () => this.ready());
  }

  #attemptFailed(error: unknown, { reason }: OwnedAttempt<T>): void {
    this.#attempt = undefined;
    const isRefusal = error instanceof HoldfastError && !error.mayTakeEffect && !isBug(error);
    if (followsWrite(reason) && isRefusal) this.#ignoreError();
    else if (!(error instanceof HoldfastError && error.code === 'WITHDRAWN'))
      this.#settle(() => this.#reject(error));
    else if (this.#end !== undefined) this.#settle(this.#end);
    // Another client withdrew the attempt before this client took it over.
    else this.#tryLater();
  }

  #stop(end: () => void): void {
    if (this.#attempt === undefined || !this.#writes) {
      this.#settle(end);
      return;
    }
    this.#end ??= end;
    this.#attempt.withdraw();
  }

  #settle(end: () => void): void {
    if (this.#id === undefined) return;
    const id = this.#id;
    this.#id = undefined;
    if (this.#attempt !== undefined) this.#attempt.isIgnored = true;
    this.#timer?.clear();
    this.#repetition?.clear();
    this.#cancelTurnTimer?.();
    if (this.#signal instanceof Cancellation) this.#signal.onAbort = undefined;
    else if (this.#signal !== undefined) unwatchAbort(this.#signal, this.#aborted);
    this.#owner.onEnd(this);
    this.#owner.platform.wakeUps.remove(id);
    end();
  }
}

/** The blocked clients of a keyspace or store in one thread. */
export class BlockedClients {
  readonly #clients = new Set<AnyBlockedClient>();
  /** Clients that pop, by key, in order of arrival. */
  readonly #byKey = new Map<string, Set<AnyBlockedClient>>();
  /** Greatest length of a key that was ever in {@link #byKey}. */
  #keyBytesMax = 0;
  /** Pushes that {@link #follow} has not processed yet. */
  #pushes: Push[] = [];
  #refusal: HoldfastError | undefined;
  readonly #clock: TimeoutClock | undefined;
  readonly #platform: BlockingPlatform;

  /** Timeouts run by `clock` if the keyspace follows the clock of a test, and otherwise in real time. */
  constructor(clock?: TimeoutClock, platform = threadPlatform) {
    this.#clock = clock;
    this.#platform = platform;
  }

  /** Whether {@link follow} has to see the pushes. */
  get awaitPushes(): boolean {
    return this.#byKey.size > 0;
  }

  /**
   * Runs a request, and waits if its command blocks. `end` replaces the timeout in the request.
   *
   * Rejects with the error of the command, the reason of the signal, or the error passed to {@link refuse}.
   */
  async wait<T>(request: Request, runner: AttemptRunner<T>, end?: WaitEnd<Signal>): Promise<T> {
    end?.signal?.throwIfAborted();
    const parsed = parseBlocking(request);
    if (parsed === undefined) return runner.run(request);
    const run: RunArgv = (argv) => {
      // If an `XADD` that follows the call ran before this read, `$` would skip its entry. And if the client began to
      // wait only after a promise, a `DEL` behind that `XADD` could remove the entry first.
      const read = { ...requestOf(argv), database: runner.database, keepsOrder: true };
      const value = runner.handle?.call(addressedArgv(read));
      if (value !== undefined) return value;
      const reply = runner.run(read);
      return reply instanceof Promise ? reply.then(runner.valueOf) : runner.valueOf(reply);
    };
    // An `await` that is not needed would change the order in which clients are served.
    const resolved = parsed.resolveIds?.(run) ?? parsed;
    const blocking = resolved instanceof Promise ? await resolved : resolved;
    end?.signal?.throwIfAborted();
    if (this.#refusal !== undefined) throw copyError(this.#refusal);
    const { timeoutMs, signal } = end ?? { timeoutMs: blocking.timeoutMs, signal: undefined };
    const { write } = request.command;
    const keys = isPop(blocking) ? blocking.keys.map((key) => textOf(key, runner.database)) : [];
    const client = new BlockedClient(blocking, runner, write, signal, {
      platform: this.#platform,
      clock: this.#clock,
      onEnd: (ended) => this.#remove(ended, keys),
      onAttempt: (attempted) => this.#follow([attempted]),
      servePush: (key, count) => this.#serveKey(key, 'push', count),
    });
    this.#add(client, keys);
    try {
      client.start(timeoutMs);
    } catch (error) {
      this.#remove(client, keys);
      throw error;
    }
    return client.promise;
  }

  /**
   * Serves clients after writes that were just sent. Their attempts follow the writes in the log, before any later request
   * of this process. `RequestPath` calls this for all writes.
   */
  follow(requests: readonly Request[]): void {
    if (this.#byKey.size === 0) return;
    // A blocked client calls `onAttempt` for its own attempts.
    this.#follow(requests.filter(({ attempt }) => attempt === undefined));
  }

  #follow(requests: readonly Request[]): void {
    const isNested = this.#pushes.length > 0;
    for (const request of requests) {
      const push = pushOf(request);
      if (push !== undefined) this.#pushes.push(push);
    }
    // An attempt such as BLMOVE is a push itself. The loop of the outer call serves it.
    if (isNested) return;
    for (const push of this.#pushes) this.#serve(push);
    this.#pushes = [];
  }

  /** Starts at most one attempt for each new element. */
  #serve({ database, reason, keys, count }: Push): void {
    let left = count;
    for (const key of keys) {
      if (typeof key === 'object' && key.length > this.#keyBytesMax) continue;
      left = this.#serveKey(textOf(key, database), reason, left);
    }
  }

  /** Returns the number of elements for which no attempt was started. */
  #serveKey(key: string, reason: Push['reason'], count: number): number {
    let left = count;
    let laterPushes: Map<string, number> | undefined;
    for (const client of this.#byKey.get(key) ?? []) {
      if (left === 0) break;
      laterPushes ??= client.laterPushes;
      if (client.isAttempting || client.hasGone()) continue;
      if (!client.attemptAfter(reason)) break;
      left--;
    }
    if (reason === 'push' && left > 0) laterPushes?.set(key, (laterPushes.get(key) ?? 0) + left);
    return left;
  }

  #add(client: AnyBlockedClient, keys: readonly string[]): void {
    this.#clients.add(client);
    for (const key of keys) {
      this.#byKey.getOrInsertComputed(key, () => new Set()).add(client);
      this.#keyBytesMax = Math.max(this.#keyBytesMax, key.length);
    }
  }

  #remove(client: AnyBlockedClient, keys: readonly string[]): void {
    this.#clients.delete(client);
    for (const key of keys) {
      const clients = this.#byKey.get(key);
      clients?.delete(client);
      if (clients?.size === 0) this.#byKey.delete(key);
    }
  }

  /** Ends every wait with a copy of `error`, and refuses new ones. Attempts in progress are completed first. */
  refuse(error: HoldfastError): void {
    this.#refusal = error;
    for (const client of [...this.#clients]) client.stop(copyError(error));
  }
}
