/** Turns a `net.Socket` into the end of a connection in memory. The client keeps the object that it has created. */

import { AsyncResource } from 'node:async_hooks';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { isError } from '../../base/kinds.ts';
import { errnoOf } from '../../base/system-error.ts';
import { clearTimeout, nextTick, setImmediate, setTimeout } from '../../base/timers.ts';
import { type Address, formatAddress } from '../../net/address.ts';

type Done = (error?: Error | null) => void;

/** Returns the error of Node.js for a port on which no server listens. `reason` is appended to its message. */
export function refused({ host, port }: Address, reason?: string): Error {
  const facts = { errno: errnoOf('ECONNREFUSED'), code: 'ECONNREFUSED', syscall: 'connect' };
  const message = `connect ECONNREFUSED ${formatAddress({ host, port })}${reason ? `: ${reason}` : ''}`;
  return Object.assign(new Error(message), facts, { address: host, port });
}

/** The state of one connection attempt of a socket. */
class Redirection {
  readonly #socket: Socket;
  /** The client's end of the connection in memory. `undefined` while the socket is connecting. */
  #link: Duplex | undefined;
  /** The one write or end that waits for the connection. A stream starts the next one only after it. */
  #waiting: ((link: Duplex) => void) | undefined;
  /** The callback of the write that waits for capacity. */
  #onWritten: Done | undefined;
  #idleTimer: NodeJS.Timeout | undefined;

  /** These replace the methods of the socket that need a handle of the system. */
  readonly methods = {
    _read: () => void this.#link?.resume(),
    _write: (piece: Buffer | string, encoding: BufferEncoding, done: Done) =>
      this.#whenLinked((link) => {
        this.#idleTimer?.refresh();
        // After `QUIT`, the link ends before the client knows it. A kernel accepts such a write, too.
        this.#onWritten = done;
        if (link.writable) link.write(piece, encoding, () => this.#endWrite());
        else this.#endWrite();
      }),
    _writev: null,
    _final: (done: Done) =>
      this.#whenLinked((link) => {
        link.end();
        done();
      }),
    // A client reconnects in its `close` listener, and must not move to the async context of whoever destroys the socket.
    _destroy: AsyncResource.bind((error: Error | null, done: Done) => this.#destroy(error, done)),
    setTimeout: (ms: number, onTimeout?: () => void) => this.#setTimeout(ms, onTimeout),
    ref: () => this.#socket,
    unref: () => this.#socket,
  };

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  connect(link: Duplex, events: readonly string[]): void {
    const socket = this.#socket;
    this.#link = link;
    link.on('data', (piece: Buffer) => {
      this.#idleTimer?.refresh();
      if (this.#link === link && !socket.push(piece)) link.pause();
    });
    link.on('close', () => {
      if (this.#link !== link) return;
      // Otherwise the socket could not finish, and would never emit `close`.
      this.#endWrite();
      socket.push(null);
      // As in `node:net`, this emits `end` even if the client does not read.
      socket.read(0);
    });
    Object.assign(socket, { connecting: false });
    this.#waiting?.(link);
    for (const event of events) if (!socket.destroyed) socket.emit(event);
  }

  #endWrite(): void {
    const done = this.#onWritten;
    this.#onWritten = undefined;
    done?.();
  }

  #whenLinked(work: (link: Duplex) => void): void {
    if (this.#link === undefined) this.#waiting = work;
    else work(this.#link);
  }

  #setTimeout(ms: number, onTimeout: (() => void) | undefined): Socket {
    const socket = this.#socket;
    clearTimeout(this.#idleTimer);
    this.#idleTimer = ms > 0 ? setTimeout(() => socket.emit('timeout'), ms).unref() : undefined;
    if (onTimeout !== undefined) socket[ms > 0 ? 'once' : 'off']('timeout', onTimeout);
    return socket;
  }

  #destroy(error: Error | null, done: Done): void {
    const socket = this.#socket;
    const link = this.#link;
    this.#link = undefined;
    clearTimeout(this.#idleTimer);
    // The socket can connect again, also to an address that is not redirected.
    for (const name of Object.keys(this.methods)) Reflect.deleteProperty(socket, name);
    Object.assign(socket, { connecting: false });
    // A kernel still delivers what was written before, and the link does so in an earlier immediate.
    if (link !== undefined) setImmediate(() => link.destroy());
    done(error);
    nextTick(() => socket.emit('close', error !== null));
  }
}

/** Leaves `socket` in the state `connecting`, without any event. It keeps the written data, and not the process alive. */
export function silenceSocket(socket: Socket): Socket {
  return Object.assign(socket.setTimeout(0), { connecting: true, setTimeout: () => socket });
}

/**
 * Connects `socket` to the stream that `dial` returns, and then emits `events`. If `dial` returns an error, the socket
 * fails with it. The socket does not keep the process alive.
 */
export function redirectSocket(
  socket: Socket,
  dial: () => Duplex | Error,
  events: readonly string[],
): Socket {
  const redirection = new Redirection(socket);
  // Node.js has no public method to reuse a closed socket. Its own `connect` calls this one.
  if (socket.destroyed) (socket as { _undestroy?(): void })._undestroy?.();
  Reflect.deleteProperty(socket, 'write');
  // The option `timeout` has started a timer of Node.js, which would not notice the traffic.
  const { timeout = 0 } = socket;
  Object.assign(socket.setTimeout(0), redirection.methods, { connecting: true });
  socket.setTimeout(timeout);
  // As with a kernel, the result arrives in a later turn. Clients add their listeners only after some promises.
  setImmediate(() => {
    if (socket._destroy !== redirection.methods._destroy || socket.destroyed) return;
    const link = dial();
    if (isError(link)) socket.destroy(link);
    else redirection.connect(link, events);
  });
  return socket;
}
