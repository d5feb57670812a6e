/** The entry point of the thread that serves the port and the Unix domain socket. */

import type { AddressInfo, Server, Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import { attachEngine } from '../cluster/attached-engine.js';
import { limits } from '../limits.js';
import { Acceptor, startsTls } from '../net/acceptor.js';
import { isLoopback } from '../net/address.js';
import type { TlsMaterial } from '../net/tls.js';
import type { CheckedRespOptions } from '../options.js';
import type { StoreServices } from './client.js';
import * as encode from './encode.js';
import type { ApplicationFunctions, RespAddress, RespWorkerSetup, WorkerFunctions } from './endpoint.js';
import { listenOnPath, listenOnPort } from './listen.js';
import { RespServer } from './server.js';
import { SharedCounters } from './shared-counters.js';
import { withSharedReadBuffer, writeText } from './socket-io.js';
import { ThreadLink } from './thread-link.js';
import { TopologyWatcher } from './topology/watcher.js';

const KEEP_ALIVE_MS = 300_000;
const HANDSHAKE_LIMITS = { timeoutMs: 10_000, pendingMax: limits.respConnectionsMax };

if (parentPort === null) throw new Error('this file is the entry of a worker thread');
const setup: RespWorkerSetup = workerData;
const engine = attachEngine(setup.attachment);
const counters = new SharedCounters(setup.counters);
const listeners: Server[] = [];
/** Set if the port uses TLS. */
let acceptor: Acceptor | undefined;
const link = new ThreadLink<WorkerFunctions, ApplicationFunctions>(parentPort, {
  listen,
  setTls: (tls) => acceptor?.setTls(tls),
  endPortClients: () => watcher.endPortClients(),
  close,
  task: (name, args) => server.runTask(name, args),
});
const server: RespServer = new RespServer({
  ...setup.shared,
  counters,
  executor: engine.executor,
  status: () => engine.status(),
  store: new Proxy({} as StoreServices, {
    get:
      (_, name: keyof StoreServices) =>
      (...args: unknown[]) =>
        link.call('store', name, args),
  }),
  otherThread: (name, args) => link.call('task', name, args),
  recentTopology: () => watcher.topology,
});
const watcher = new TopologyWatcher(() => server.context());
engine.onChange = () => void watcher.refresh();

async function listen({ tcp, path, tls }: CheckedRespOptions<TlsMaterial>): Promise<RespAddress | undefined> {
  acceptor = tls && new Acceptor(HANDSHAKE_LIMITS, tls);
  let address: RespAddress | undefined;
  if (tcp !== undefined) {
    const listener = await listenOnPort(tcp);
    const { address: host, port } = listener.address() as AddressInfo;
    address = { host, port };
    counters.set('port', port);
    serve(listener);
    await watcher.refresh();
  }
  if (path !== undefined) serve(await listenOnPath(path), `${path}:0`);
  return address;
}

/** `path`: the address in `CLIENT LIST`, if the sockets have no port. */
function serve(listener: Server, path?: string): void {
  listeners.push(listener);
  const admit = (socket: Socket): void => {
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    const remote = path ?? `${socket.remoteAddress}:${socket.remotePort}`;
    const origin = isLoopback(socket.remoteAddress ?? '') ? 'loopback' : 'network';
    const local = path ?? `${socket.localAddress}:${socket.localPort}`;
    server.accept(socket, remote, local, path === undefined ? origin : 'path');
  };
  listener.on('connection', (socket) => {
    if (acceptor === undefined || path !== undefined) admit(refusingTls(withSharedReadBuffer(socket)));
    else acceptor.accept(socket, { admit, refuse: ({ message }) => encode.error(`TLS ${message}`) });
  });
  // A connection could not be accepted. The server continues, and the client can try again.
  listener.on('error', () => {});
}

/** A TLS handshake looks like an incomplete inline command, so its client would wait for a timeout. */
function refusingTls(socket: Socket): Socket {
  return socket.once('data', (piece: Buffer) => {
    if (!startsTls(piece)) return;
    writeText(socket, encode.error('TLS the port does not use TLS'));
    socket.destroy();
  });
}

function close(): Promise<void> {
  acceptor?.close();
  for (const listener of listeners) listener.close();
  return server.close();
}
