/**
 * The calls of a light client. They are sent in their order, and those of one turn of the event loop together. If the
 * connection closes, the client connects to the next address. Then it repeats reads, and writes that the peer has refused
 * because it is closing. Another write without a reply is not sent again, because it may have taken effect.
 */

import { backoffMs, type PauseRange } from '../../base/backoff.ts';
import { logBug } from '../../base/bugs.ts';
import { copyError, HoldfastError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { clearTimeout, queueMicrotask, setTimeout } from '../../base/timers.ts';
import { deferred, Waiters, within } from '../../base/wait.ts';
import type { ReplyValue } from '../../native/addon.ts';
import { replyTimers } from '../../net/reply-timers.ts';
import type { StoreEvents } from '../../status/events.ts';
import { Call, type CallOptions } from './call.ts';
import { Connection } from './connection.ts';
import type { ConnectOptions } from './options.ts';

const RECONNECT_PAUSES: PauseRange = { minMs: limits.linkRetryMsMin, maxMs: limits.linkRetryMsMax };
/** Errors of a peer that cannot serve calls. Others may be able to. */
const UNABLE: readonly string[] = ['CLOSED', 'FAULTED', 'NO_QUORUM', 'NOT_READY'];

/** Errors of a peer that does not accept the credentials. */
const DENIED: readonly string[] = ['WRONGPASS', 'NOAUTH', 'DENIED'];

/** The events of a {@link LightClient}. */
export interface LightClientEvents {
  /** The connection to an address was opened or closed. */
  onPeer(change: StoreEvents['peer'][0]): void;
  /** The server at an address cannot be used. */
  onRefused(address: string, error: HoldfastError): void;
  /** Receives the messages of a client that only subscribes. */
  onPush?: (push: Buffer) => void;
}

export class LightClient {
  readonly #options: ConnectOptions;
  readonly #events: LightClientEvents;
  /** Calls that are not sent yet. */
  #unsent = new Set<Call>();
  #pendingCalls = 0;
  #pendingBytes = 0;
  /** The connection for further calls. */
  #connection: Connection | undefined;
  /** All connections. Others than `#connection` only wait for their last results. */
  readonly #connections = new Set<Connection>();
  /** Index of the next address, among repetitions of the list. */
  #next = 0;
  /** Number of connections that were closed since the last result. */
  #failures = 0;
  /** Why each address of the options could not be used. */
  readonly #reasons = new Map<string, HoldfastError>();
  #retry: NodeJS.Timeout | undefined;
  #isFlushing = false;
  #refusal: HoldfastError | undefined;
  #isClosed = false;
  readonly #opened = deferred();
  /** Woken when the last pending call or the last connection has ended. */
  readonly #closing = new Waiters();

  constructor(options: ConnectOptions, events: LightClientEvents) {
    this.#options = options;
    this.#events = events;
  }

  /** The address of the current connection, or of the last attempt. */
  get address(): string {
    const { addresses } = this.#options;
    return addresses[(this.#next - 1) % addresses.length] ?? '';
  }

  /** Reports that a connection of a Redis client to `address` has failed. After `close()`, nothing else changes the address. */
  noteFailure(address: string): void {
    if (this.#isClosed && address === this.address) this.#next++;
  }

  /** Number of open connections. */
  get connections(): number {
    return [...this.#connections].filter(({ isOpen }) => isOpen).length;
  }

  /** Resolves when the first connection is open. Rejects if all addresses refuse the credentials. */
  start(): Promise<void> {
    this.#connect();
    return this.#opened.promise;
  }

  /** Returns an error that contains why each address cannot be used. */
  unreachable(ms: number): HoldfastError {
    const reasons = this.#options.addresses.map((address) => {
      return `${address} (${this.#reasons.get(address)?.message ?? 'no reply'})`;
    });
    return new HoldfastError('NO_QUORUM', `no peer was reached within ${ms} ms: ${reasons.join(', ')}`);
  }

  /** Adds a call. Blocking commands have no time limit. */
  call(options: CallOptions): Call {
    const refusal = this.#refusal === undefined ? this.#busy() : copyError(this.#refusal);
    const call = this.#newCall(options);
    if (refusal !== undefined) call.settle(refusal);
    else this.#enqueue(call);
    return call;
  }

  /** Ends a blocking command. Its result is `null`, unless it has already removed an element. */
  unblock(call: Call, unblocking: Buffer): void {
    const { sent } = call;
    const { writes } = call.options;
    call.isStopped = true;
    if (sent === undefined || !writes) call.settle(null);
    if (sent === undefined) return;
    // If the peer does not reply to this request, the connection is closed, which also ends the blocking command.
    const request = this.#newCall({ resp: unblocking, writes: false, bytes: false });
    request.promise.catch(logBug);
    sent.connection.send([request]);
  }

  /** Rejects further calls, and waits for the pending ones. Then it closes all connections. */
  async close(error: HoldfastError): Promise<void> {
    this.#refusal = error;
    const isIdle = () => this.#pendingCalls === 0;
    if (!isIdle()) await within(this.#closing.until(isIdle), limits.closeDrainMs);
    this.#isClosed = true;
    clearTimeout(this.#retry);
    for (const call of [...this.#unsent]) call.settle(copyError(error));
    for (const connection of this.#connections) connection.destroy(error);
    await this.#closing.until(() => this.#connections.size === 0);
  }

  #newCall(options: CallOptions): Call {
    const { resp, waitId } = options;
    const { timeoutMs } = this.#options;
    const cancelTimer =
      waitId === undefined ? replyTimers.after(timeoutMs, () => this.#expire(call)) : undefined;
    const call: Call = new Call(options, () => {
      cancelTimer?.();
      this.#pendingCalls--;
      this.#pendingBytes -= resp.length;
      this.#unsent.delete(call);
      if (this.#pendingCalls === 0) this.#closing.wake();
    });
    this.#pendingCalls++;
    this.#pendingBytes += resp.length;
    return call;
  }

  #busy(): HoldfastError | undefined {
    const isFull =
      this.#pendingCalls >= limits.pendingCallsMax || this.#pendingBytes >= limits.pendingBytesMax;
    if (!isFull) return undefined;
    const text = `${this.#pendingCalls} calls with ${this.#pendingBytes} bytes are already pending; this one was not sent`;
    return new HoldfastError('BUSY', text);
  }

  #enqueue(call: Call): void {
    this.#unsent.add(call);
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    queueMicrotask(() => this.#flush());
  }

  #flush(): void {
    this.#isFlushing = false;
    if (!this.#connection?.isOpen || this.#unsent.size === 0) return;
    const calls = [...this.#unsent];
    this.#unsent.clear();
    this.#connection.send(calls);
  }

  #connect(): void {
    const { addresses } = this.#options;
    const address = addresses[this.#next++ % addresses.length] ?? '';
    const { onPush } = this.#events;
    let wasOpen = false;
    const connection: Connection = new Connection(address, this.#options, {
      onOpen: () => {
        wasOpen = true;
        this.#events.onPeer({ name: address, isConnected: true });
        this.#opened.resolve();
        this.#flush();
      },
      // A connection that is being left could repeat the messages of the new one.
      onPush: onPush && ((push) => connection === this.#connection && onPush(push)),
      onResult: (call, result) => this.#accept(connection, call, result),
      onClosed: (reason, pending) => {
        const isPlanned = this.#isClosed || connection.isPeerClosing;
        if (wasOpen) this.#events.onPeer({ name: address, isConnected: false, isPlanned });
        this.#disconnected(connection, reason, pending);
      },
    });
    this.#connection = connection;
    this.#connections.add(connection);
  }

  #accept(connection: Connection, call: Call, result: ReplyValue): void {
    this.#failures = 0;
    const error = result instanceof HoldfastError ? result : undefined;
    const isClosing = error?.code === 'CLOSED';
    connection.isPeerClosing ||= isClosing;
    if (isClosing || (UNABLE.includes(error?.code ?? '') && this.#options.addresses.length > 1)) {
      connection.leave();
      if (connection === this.#connection) this.#reconnect();
    }
    // The peer has refused the call because it is closing. Another one can run it.
    if (isClosing && !error?.mayTakeEffect && !call.isSettled && !this.#isClosed) {
      this.#repeat(call);
    } else call.settle(result);
  }

  /** Sends a call again that has had no effect. */
  #repeat(call: Call): void {
    call.sent = undefined;
    if (call.isStopped) call.settle(null);
    else this.#enqueue(call);
  }

  #disconnected(connection: Connection, reason: HoldfastError, pending: readonly Call[]): void {
    const { address } = connection;
    this.#connections.delete(connection);
    if (this.#options.addresses.includes(address)) this.#reasons.set(address, reason);
    if (this.#options.addresses.every((one) => DENIED.includes(this.#reasons.get(one)?.code ?? '')))
      this.#opened.reject(
        new HoldfastError(
          reason.code,
          `${address}: ${reason.message} (see the options username and password)`,
        ),
      );
    if (reason.code !== 'IO' && !this.#isClosed) this.#events.onRefused(address, reason);
    const canRepeat = ({ options }: Call) => !this.#isClosed && (connection.isRefused || !options.writes);
    const repeated = pending.filter(canRepeat);
    const earlier = this.#unsent;
    this.#unsent = new Set();
    for (const call of repeated) this.#repeat(call);
    for (const call of earlier) this.#unsent.add(call);
    const text = `${address}: ${reason.message}; the call was sent, and its result is unknown`;
    for (const call of pending) {
      const { writes } = call.options;
      if (call.sent !== undefined)
        call.settle(new HoldfastError(reason.code, text, { mayTakeEffect: writes }));
    }
    if (connection === this.#connection) this.#reconnect();
    if (this.#connections.size === 0) this.#closing.wake();
  }

  /** Connects to the next address: at once, or after a delay if all of them have failed. */
  #reconnect(): void {
    this.#connection = undefined;
    if (this.#isClosed) return;
    const rounds = Math.floor(++this.#failures / this.#options.addresses.length);
    const delayMs = rounds === 0 ? 0 : backoffMs(rounds - 1, RECONNECT_PAUSES);
    this.#retry = setTimeout(() => this.#connect(), delayMs);
  }

  #expire(call: Call): void {
    const { timeoutMs } = this.#options;
    if (call.sent === undefined) {
      call.settle(this.unreachable(timeoutMs));
      return;
    }
    const { connection } = call.sent;
    const text = `${connection.address}: no reply within ${timeoutMs} ms`;
    call.settle(new HoldfastError('TIMEOUT', text, { mayTakeEffect: call.options.writes }));
    // The peer or the network may have failed without closing the connection.
    connection.closeIfSilent(call, timeoutMs);
  }
}
