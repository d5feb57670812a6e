/**
 * The entry point `holdfast/node-redis`: connects node-redis clients to an in-process store, with no TCP port.
 *
 * node-redis has no option for a custom connection, but passes its option `socket` to `net.connect`. That function
 * hands the options to the constructor of `stream.Duplex`, which calls `construct` with the new socket. So the options
 * alone can make one socket read from and write to a store, and neither `node:net` nor node-redis needs a patch.
 */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { setTimeout } from '../base/timers.ts';
import { array, bulk, error, OK } from '../resp/codec/encode.ts';
import { ReplySplitter } from '../resp/codec/reply-splitter.ts';
import { ClientTarget, RETRY_STEP_MS, refuseSurplus } from '../store/clients/store-clients.ts';
import type { Store } from '../store/store.ts';

const CLOSED = error('CLOSED the store is closed');
const QUIT = Buffer.from(array([bulk('QUIT')]));

/**
 * `createClient(socketOptions(store))` looks like the call for ioredis, and would silently connect to a Redis server on
 * localhost. Only in that case does node-redis find this value as its `url`, and each use of it throws. Sockets ignore it.
 */
const MISPLACED = { toString: refuseMisplaced, startsWith: refuseMisplaced };

function refuseMisplaced(): never {
  throw new TypeError(
    'pass socketOptions(store) as the socket option: createClient({ socket: socketOptions(store) })',
  );
}

/**
 * In its RESP3 handshake, node-redis resolves the host name of `url` for maintenance notifications. It calls `node:dns`
 * itself, so no socket option can prevent that. An in-process store resolves no names, so such a failure is never ours.
 */
function isFailedLookup(cause: NodeJS.ErrnoException | undefined): cause is Error {
  return cause?.syscall === 'getaddrinfo';
}

function leftoverHost(cause: Error): TypeError {
  const advice = "remove url and socket.host, or use url: 'redis://127.0.0.1' as a placeholder";
  return new TypeError(
    `node-redis looks up a host name that socketOptions(store) does not use (${cause.message}); ${advice}`,
    { cause },
  );
}

/** The `socket` option that connects a node-redis 4.7, 5 or 6 client to a store. */
export interface StoreSocketOptions {
  /** Always 0, on which no server can listen. */
  readonly port: number;
  /** Makes node-redis 5 and 6 reject a leftover `rediss://` URL. */
  readonly tls: false;
  /** Never resolves an address, which keeps the socket off the network. */
  readonly lookup: () => void;
  /** Connects a new socket to the store. */
  readonly construct: (done: () => void) => void;
  /**
   * Returns the milliseconds before a reconnect, or `false` if the store is closed, is faulted or has failed to open.
   * Returns an error if node-redis cannot resolve a leftover host name.
   */
  readonly reconnectStrategy: (retries: number, cause?: Error) => number | false | Error;
}

/**
 * Returns the `socket` option for `createClient` in node-redis 4.7, 5 or 6. The connection is an in-memory stream, and
 * commands run on the calling thread. For a light client, the connection is a socket to one of its addresses. Do not
 * combine it with `url`, `socket.path` or `socket.tls`. If a library requires a URL, pass `redis://127.0.0.1`.
 *
 * `duplicate()` opens another connection to the store. `store.close()` drains every client's pending commands. Once it
 * has resolved, commands reject, and idle clients do not keep the process alive.
 *
 * @param store - A store, or the promise from `open()`. `connect()` then waits until the store is open, regardless of
 * `connectTimeout`. If `open()` fails, the client emits an error with that `cause`, `connect()` rejects with it, and
 * there is no retry. Unless the application handles the promise itself, the failure is also an uncaught exception.
 * @throws TypeError if `store` is neither a store nor a promise.
 * @example
 * const socket = socketOptions(store); // for node-redis: createClient({ socket })
 */
export function socketOptions(store: Store | PromiseLike<Store>): StoreSocketOptions;
export function socketOptions(store: Store | PromiseLike<Store>, surplus?: unknown): StoreSocketOptions {
  refuseSurplus(surplus, 'socketOptions', 'createClient({ socket: socketOptions(store), database: 2 })');
  const target = new ClientTarget(store);
  const options: StoreSocketOptions = {
    port: 0,
    tls: false,
    lookup: () => {},
    construct(this: Socket, done) {
      connect(this, target);
      done();
    },
    reconnectStrategy(retries, cause) {
      if (target.isInProcess && isFailedLookup(cause)) return leftoverHost(cause);
      return target.isFinalFailure(cause) ? false : target.scheduleReconnect(retries + 1);
    },
  };
  return Object.assign(options, { url: MISPLACED });
}

/** Replaces the network of `socket` by a connection to the store. The socket emits `connect` or `error`, as usual. */
function connect(socket: Socket, target: ClientTarget): void {
  // With a `path`, Node.js is already connecting, and would fail an assertion when it finds the flag below cleared.
  if (Reflect.get(socket, '_handle')?.constructor.name === 'Pipe') {
    socket.destroy(new TypeError('socketOptions(store) cannot be combined with a path; remove socket.path'));
    return;
  }
  // A library can add an IP address as `host`, which needs no `lookup`. Node.js dials it only while this flag is set.
  Object.assign(socket, { connecting: false });
  socket._read = () => {};
  // `open()` has its own time limit. Loading a large store takes longer than the default `connectTimeout` of 5 seconds.
  const { timeout } = socket;
  if (target.opening !== undefined && timeout) {
    socket.setTimeout(0);
    target.opening.then(() => socket.setTimeout(timeout));
  }
  target.connect({ followsRestarts: true }).then(
    (stream) => (socket.destroyed ? stream.destroy() : new Bridge(socket, stream, target).start()),
    // Catch-all: node-redis emits the error of its socket.
    (error) => socket.destroy(error),
  );
}

/**
 * Passes the bytes between the socket of a client and its connection to a store.
 *
 * When the store closes or faults, the socket stays open, and each request receives an error reply. If it closed, the client would
 * emit `error`. Without a listener, that ends the process while `close()` still passes on the vote of this peer. A closed
 * client also rejects at once, so a library that retries without a pause would block the event loop forever.
 */
class Bridge {
  readonly #socket: Socket;
  readonly #stream: Duplex;
  readonly #target: ClientTarget;
  /** A request has the form of an array reply. */
  readonly #requests = new ReplySplitter();
  readonly #replies = new ReplySplitter();
  /**
   * Requests without a reply. A message for a subscriber counts as a reply, so the number can be too low. It is never
   * too high, which matters more: node-redis emits `error` for a reply that it does not expect.
   */
  #pending = 0;
  #isRefusing = false;

  constructor(socket: Socket, stream: Duplex, target: ClientTarget) {
    this.#socket = socket;
    this.#stream = stream;
    this.#target = target;
  }

  start(): void {
    const socket = this.#socket;
    const stream = this.#stream;
    socket._writev = (pieces, done) => this.#write(Buffer.concat(pieces.map(bytesOf)), done);
    socket._write = (chunk, encoding, done) => this.#write(bytesOf({ chunk, encoding }), done);
    socket._final = (done) => void stream.end(() => done());
    socket._read = () => void stream.resume();
    socket.once('end', () => socket.destroy()).once('close', () => stream.destroy());
    stream.on('data', (bytes) => this.#receive(bytes));
    stream.on('error', (error) => this.#target.hasEnded || socket.destroy(error));
    stream.once('close', () => this.#end()).resume();
    socket.emit('connect');
  }

  #write(bytes: Buffer, done: () => void): void {
    this.#restartIdleTimer();
    const requests = this.#requests.split(bytes);
    if (this.#isRefusing) {
      // A shutdown that closes the store before its clients must not fail.
      const replies = requests.map((request) => (QUIT.equals(request) ? OK : CLOSED));
      setTimeout(() => {
        this.#socket.push(replies.join(''));
        done();
      }, RETRY_STEP_MS);
      return;
    }
    this.#pending += requests.length;
    // The events of the stream report a failed write, so its callback only continues the writing.
    this.#stream.write(bytes, () => done());
  }

  /** Passes on only complete replies, because the error replies of `#end` cannot follow a part of one. */
  #receive(bytes: Buffer): void {
    this.#restartIdleTimer();
    let replies: Buffer[];
    try {
      replies = this.#replies.split(bytes);
    } catch (error) {
      // Catch-all: node-redis emits the error of its socket.
      this.#socket.destroy(error as Error);
      return;
    }
    this.#pending = Math.max(0, this.#pending - replies.length);
    if (replies.length > 0 && !this.#socket.push(Buffer.concat(replies))) this.#stream.pause();
  }

  /** The client first reads the replies that have arrived, such as that to `QUIT`. */
  #end(): void {
    if (this.#socket.destroyed) return;
    this.#isRefusing = this.#target.hasEnded;
    this.#socket.push(this.#isRefusing ? CLOSED.repeat(this.#pending) : null);
  }

  /** Node.js restarts the timer of `socketTimeout` only for traffic on the network. */
  #restartIdleTimer(): void {
    const socket = this.#socket;
    if (socket.timeout && socket.listenerCount('timeout') > 0) socket.setTimeout(socket.timeout);
  }
}

function bytesOf({ chunk, encoding }: { chunk: string | Buffer; encoding: BufferEncoding }): Buffer {
  return typeof chunk === 'string' ? Buffer.from(chunk, encoding) : chunk;
}
