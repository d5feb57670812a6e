/**
 * The wake-up socket of a thread. Native code writes to it when a blocked client of this thread may make an attempt,
 * whichever thread changed the key. It also reports new messages for subscribers, and the end of a long log entry. The
 * socket keeps the process alive only while there are waiters.
 */

import { Socket } from 'node:net';
import { detached } from '../base/async-context.ts';
import { HoldfastError, toHoldfastError } from '../base/errors.ts';
import { checkPermission } from '../base/permissions.ts';
import { setImmediate } from '../base/timers.ts';
import { type Argument, type NativeHandle, type NativeSubscriber, native, type WaiterKind } from './addon.ts';

/** Receives the events of a waiter id. */
export interface Waiter {
  /** The waiter may make an attempt. */
  ready(): void;
  /** There will be no further events. */
  failed(error: HoldfastError): void;
}

/** The part of the wake-up socket that the shards of a worker use. The simulator replaces it. */
export interface WakeUps {
  register<T extends Pick<NativeSubscriber, 'id' | 'close'>>(open: (socket: number) => T, waiter: Waiter): T;
  close(registered: Pick<NativeSubscriber, 'id' | 'close'>): void;
}

/** The part of the wake-up socket that blocked clients use. The simulator replaces it. */
export type WaiterWakeUps = Pick<WakeUpSocket, 'add' | 'get' | 'remove'>;

/** The bytes of a wake-up mean nothing, so all sockets of a thread read them into this buffer. */
const IGNORED = Buffer.allocUnsafeSlow(64);

/** Reads the end of a native waker (`native/src/platform/`). The socket does not keep the process alive. */
function readWakeUps(fd: number, onWake: () => void, onClose: () => void): Socket {
  const callback = (): boolean => {
    onWake();
    return true;
  };
  const socket = new Socket({ fd, readable: true, writable: false, onread: { buffer: IGNORED, callback } });
  // A runtime without `onread` emits the bytes instead.
  return socket
    .unref()
    .on('data', onWake)
    .on('error', () => socket.destroy())
    .on('close', onClose);
}

/**
 * Calls `onWake` at once for each wake-up through the descriptor that `open` returns. Calls `onError` with `IO` if the
 * descriptor cannot be opened, or is closed by other code. Returns a function that closes it.
 */
export function listenForWakeUps(
  open: () => number,
  onWake: () => void,
  onError: (error: HoldfastError) => void,
): () => void {
  const onClose = () =>
    onError(new HoldfastError('IO', 'a socket between the threads of the store was closed'));
  try {
    const socket = readWakeUps(open(), onWake, onClose);
    return () => void socket.off('close', onClose).destroy();
  } catch (error) {
    onError(toHoldfastError(error));
    return () => {};
  }
}

class WakeUpSocket {
  readonly #waiters = new Map<number, Waiter>();
  #socket: Socket | undefined;
  #id = -1;
  #isScheduled = false;
  #keepsAlive = true;

  /**
   * Adds a waiter for keys of one shard, and returns its id. See {@link NativeHandle.addWaiter} for `signature`.
   *
   * @throws HoldfastError `CLOSED`, `FAULTED`, `CROSSSLOT`; `BUSY` if there are too many waiters; `IO` if the socket
   * cannot be opened; `NOT_SUPPORTED` if the permission model denies it.
   */
  add(
    handle: NativeHandle,
    kind: WaiterKind,
    database: number,
    keys: readonly Argument[],
    signature: string | Uint8Array,
    waiter: Waiter,
  ): number {
    this.#socket ??= this.#open();
    const id = handle.addWaiter(kind, keys, signature, this.#id, database);
    if (this.#waiters.size === 0 && this.#keepsAlive) this.#socket.ref();
    this.#waiters.set(id, waiter);
    return id;
  }

  /** Creates a subscriber for the store with these keyspaces. Throws `CLOSED` or `IO`. */
  subscriber(keyspaces: readonly number[], waiter: Waiter): NativeSubscriber {
    return this.register((socket) => native.subscriberOpen(keyspaces, socket), waiter);
  }

  /** Like {@link subscriber}, for the native object that `open` creates with the id of the socket. */
  register<T extends { readonly id: number }>(open: (socket: number) => T, waiter: Waiter): T {
    this.#socket ??= this.#open();
    const subscriber = open(this.#id);
    if (this.#keepsAlive) this.#socket.ref();
    this.#waiters.set(subscriber.id, waiter);
    return subscriber;
  }

  /** Closes a subscriber. Further calls do nothing. */
  close(subscriber: Pick<NativeSubscriber, 'id' | 'close'>): void {
    subscriber.close();
    this.remove(subscriber.id);
  }

  /** Returns the waiter with this id, or `undefined` if it was removed. */
  get(id: number): Waiter | undefined {
    return this.#waiters.get(id);
  }

  remove(id: number): void {
    if (!this.#waiters.delete(id)) return;
    if (this.#waiters.size === 0) this.#socket?.unref();
    native.removeWaiter(id);
  }

  /** Sets whether waiters keep the process alive. After the last test, a forgotten subscriber must not. */
  setKeepsAlive(keepsAlive: boolean): void {
    this.#keepsAlive = keepsAlive;
    if (keepsAlive && this.#waiters.size > 0) this.#socket?.ref();
    else this.#socket?.unref();
  }

  #open(): Socket {
    checkPermission('net', 'the local socket that wakes blocked commands and subscribers');
    const [id, fd] = native.openWakeUpSocket();
    this.#id = id;
    const onWake = () => this.#schedule();
    return detached(() => readWakeUps(fd, onWake, () => this.#closed()));
  }

  /** Notifies waiters after the other events of this turn: a client that has disconnected must not be served. */
  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => this.#notify());
  }

  #notify(): void {
    this.#isScheduled = false;
    for (const id of native.readyWaiters(this.#id)) this.#waiters.get(id)?.ready();
  }

  #closed(): void {
    this.#socket = undefined;
    native.closeWakeUpSocket(this.#id);
    const error = new HoldfastError(
      'IO',
      'the wake-up socket of this thread was closed; call the command again',
    );
    for (const waiter of [...this.#waiters.values()]) waiter.failed(error);
  }
}

/** The wake-up socket of this thread. Each copy of the package in a thread has its own. */
export const wakeUpSocket = new WakeUpSocket();
