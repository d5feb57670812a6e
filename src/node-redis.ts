/**
 * The entry point `holdfast/node-redis`: node-redis clients that use a store of this process, without a port.
 *
 * node-redis has no option for a custom connection, but passes its option `socket` to `net.connect`. That function hands
 * the options to the constructor of `stream.Duplex`, which calls `construct` with the new socket. So the options alone can
 * make one socket read from and write to a store, and neither `node:net` nor node-redis needs a patch.
 */
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { HoldfastError } from './errors.js';
import { codeOf, isMisuse } from './kinds.js';
import type { Store } from './store.js';
import { checkStore, retryDelayMs } from './store-clients.js';

/** After these errors of `Store.connectClient`, no further attempt can succeed. */
const FINAL_CODES = ['CLOSED', 'FAULTED', 'NOT_PEER', 'NOT_SUPPORTED'];

/** The option `socket` that connects a client of node-redis 4.7, 5 or 6 to a store. */
export interface StoreSocketOptions {
  /** Always 0, on which no server can listen. */
  readonly port: number;
  /** With it, node-redis 5 and 6 refuse a forgotten `rediss://` address. */
  readonly tls: false;
  /** Never finds an address, so that the socket does not use the network. */
  readonly lookup: () => void;
  /** Connects a new socket to the store. */
  readonly construct: (done: () => void) => void;
  /** Returns the milliseconds before a reconnect, or `false` if the store is closed. */
  readonly reconnectStrategy: (retries: number, cause?: Error) => number | false;
}

/**
 * Returns the option `socket` for `createClient` and `createClientPool` of node-redis 4.7, 5 or 6. The connection is a
 * stream in memory, and its commands run on this thread. For a light client, the connection is a socket to one of its
 * addresses. Do not combine it with `url`, `socket.path` or `socket.tls`.
 *
 * `duplicate()` opens another connection to the store. If the store closes first, a client emits `error` with the code
 * `CLOSED`, and ends. As with a server, node-redis ends the process if that event has no listener.
 *
 * @throws TypeError if `store` is not a store.
 * @example
 * const socket = socketOptions(store); // for node-redis: await createClient({ socket }).connect()
 */
export function socketOptions(store: Store): StoreSocketOptions {
  checkStore(store);
  return {
    port: 0,
    tls: false,
    lookup: () => {},
    construct(this: Socket, done) {
      connect(this, store);
      done();
    },
    reconnectStrategy(retries, cause) {
      const isFinal = store.isClosed || isMisuse(cause) || FINAL_CODES.includes(codeOf(cause) ?? '');
      return isFinal ? false : retryDelayMs(retries + 1);
    },
  };
}

/** Replaces the network of `socket` by a connection to `store`. The socket emits `connect` or `error`, as usual. */
function connect(socket: Socket, store: Store): void {
  // With a `path`, Node.js is already connecting, and would fail an assertion when it finds the flag below cleared.
  if (Reflect.get(socket, '_handle')?.constructor.name === 'Pipe') {
    socket.destroy(new TypeError('socketOptions(store) cannot be combined with a path; remove socket.path'));
    return;
  }
  // A library can add an IP address as `host`, which needs no `lookup`. Node.js dials it only while this flag is set.
  Object.assign(socket, { connecting: false });
  socket._read = () => {};
  store.connectClient().then(
    (stream) => {
      if (socket.destroyed) return void stream.destroy();
      forwardWrites(socket, stream);
      forwardReads(socket, stream, store);
      socket.emit('connect');
    },
    (error) => socket.destroy(error),
  );
}

function forwardWrites(socket: Socket, stream: Duplex): void {
  const write = (pieces: readonly { chunk: unknown; encoding: BufferEncoding }[], done: () => void): void => {
    restartIdleTimer(socket);
    stream.cork();
    // The events of `stream` report a failed write, so its callback only continues the writing.
    for (const [index, { chunk, encoding }] of pieces.entries())
      stream.write(chunk, encoding, index === pieces.length - 1 ? () => done() : undefined);
    stream.uncork();
  };
  socket._writev = write;
  socket._write = (chunk, encoding, done) => write([{ chunk, encoding }], done);
  socket._final = (done) => void stream.end(() => done());
  socket.once('close', () => stream.destroy());
}

function forwardReads(socket: Socket, stream: Duplex, store: Store): void {
  stream.on('data', (bytes) => {
    restartIdleTimer(socket);
    if (!socket.push(bytes)) stream.pause();
  });
  socket._read = () => void stream.resume();
  stream.on('error', (error) => socket.destroy(error));
  // The client first reads the replies that have arrived, such as that to `QUIT`.
  stream.once('close', () => socket.push(null));
  socket.once('end', () => socket.destroy(store.isClosed ? closedFirst() : undefined));
  stream.resume();
}

/** Node.js restarts the timer of `socketTimeout` only for traffic on the network. */
function restartIdleTimer(socket: Socket): void {
  if (socket.timeout && socket.listenerCount('timeout') > 0) socket.setTimeout(socket.timeout);
}

/** node-redis alone would report "Socket closed unexpectedly", although there is no socket to look for. */
function closedFirst(): HoldfastError {
  return new HoldfastError('CLOSED', 'the store is closed; close the clients of node-redis before the store');
}
