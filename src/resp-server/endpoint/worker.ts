/** Entry point for the RESP server thread, which serves the TCP port and the Unix domain socket. */

import type { AddressInfo, Server, Socket } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import { limits } from '../../base/limits.ts';
import { attachEngine } from '../../cluster/app/attached-engine.ts';
import { PartialModeClient } from '../../cluster/partial/app/forwarding.ts';
import { ThreadLink } from '../../native/thread-link.ts';
import { Acceptor, startsTls } from '../../net/acceptor.ts';
import { formatAddress, isLoopback } from '../../net/address.ts';
import { retryWhileInUse } from '../../net/address-in-use.ts';
import { withSharedReadBuffer, writeText } from '../../net/socket-io.ts';
import type { TlsMaterial } from '../../net/tls.ts';
import type { CheckedRespOptions, RespAddress } from '../../options/resp.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { StoreServices } from '../client.ts';
import { sharedClientSettings } from '../client-settings.ts';
import { PartialModeWatcher } from '../partial/topology.ts';
import { SharedCounters } from '../shared/shared-counters.ts';
import { TopologyWatcher } from '../topology/watcher.ts';
import type { ApplicationFunctions, RespWorkerSetup, WorkerFunctions } from './endpoint.ts';
import { listenOnPath, listenOnPort } from './listen.ts';
import { RespServer } from './server.ts';

const HANDSHAKE_LIMITS = { timeoutMs: 10_000, pendingMax: limits.respConnectionsMax };

if (parentPort === null) throw new Error('this file is the entry point of a worker thread');
const setup: RespWorkerSetup = workerData;
const isPartialMode = setup.attachment.status.placement !== undefined;
const engine = attachEngine(setup.attachment, isPartialMode ? PartialModeClient : undefined);
const counters = new SharedCounters(setup.counters);
const clientSettings = sharedClientSettings(setup.clientSettings);
const listeners: Server[] = [];
/** Set if the port uses TLS. */
let acceptor: Acceptor | undefined;
/** Set when the port is open. `listen` is called again if only the path has failed. */
let address: RespAddress | undefined;
const link = ThreadLink.over<WorkerFunctions, ApplicationFunctions>(parentPort, {
  loaded: () => {},
  listen,
  setTls: (tls) => acceptor?.setTls(tls),
  endPortClients: () => watcher.endPortClients(),
  close,
  task: (name, args) => server.runTask(name, args),
});
const server: RespServer = new RespServer({
  ...setup.shared,
  counters,
  clientSettings,
  requestPath: engine.requestPath,
  status: () => engine.status(),
  store: new Proxy({} as StoreServices, {
    get:
      (_, name: keyof StoreServices) =>
      (...args: unknown[]) =>
        link.call('store', name, args),
  }),
  otherThread: (name, args) => link.call('task', name, args),
  askSiblings: engine.askSiblings?.bind(engine),
  confirmSubscribers: engine.confirmSubscribers?.bind(engine),
  recentTopology: () => watcher.topology,
});
const watcher = new (isPartialMode ? PartialModeWatcher : TopologyWatcher)(() => server.context());
engine.onChange = () => void watcher.refresh();

async function listen(
  { tcp, path, tls }: CheckedRespOptions<TlsMaterial>,
  isPromoted: boolean,
): Promise<RespAddress | undefined> {
  acceptor ??= tls && new Acceptor(HANDSHAKE_LIMITS, { tls });
  if (tcp !== undefined && address === undefined) {
    const listener = await retryWhileInUse(() => listenOnPort(tcp), isPromoted);
    const { address: host, port } = listener.address() as AddressInfo;
    address = { host, port };
    counters.set('port', port);
    serve(listener);
    await watcher.refresh();
  }
  const dataDir = setup.shared.settings.get('dir') || undefined;
  if (path !== undefined)
    serve(await retryWhileInUse(() => listenOnPath(path, dataDir), isPromoted), `${path}:0`);
  return address;
}

/** `path`: the address in `CLIENT LIST`, if the sockets have no port. */
function serve(listener: Server, path?: string): void {
  listeners.push(listener);
  const remoteOf = (socket: Socket): string => path ?? addressOf(socket.remoteAddress, socket.remotePort);
  const admit = (socket: Socket): void => {
    const { keepAliveSeconds } = clientSettings.get();
    if (keepAliveSeconds > 0) socket.setKeepAlive(true, keepAliveSeconds * 1000);
    const origin = isLoopback(socket.remoteAddress ?? '') ? 'loopback' : 'network';
    const local = path ?? addressOf(socket.localAddress, socket.localPort);
    server.accept(socket, remoteOf(socket), local, path === undefined ? origin : 'path');
  };
  listener.on('connection', (socket) => {
    if (server.refuseWithoutDescriptors(socket, remoteOf(socket))) return;
    if (acceptor === undefined || path !== undefined) admit(refusingTls(withSharedReadBuffer(socket)));
    else acceptor.accept(socket, { admit, refuse: ({ message }) => encode.error(`TLS ${message}`) });
  });
  // A connection could not be accepted, for example because the application has used all file descriptors. The server
  // continues, and the client can try again.
  listener.on('error', () => {});
}

/** A port on `::` sees an IPv4 client as `::ffff:192.0.2.1`. Redis shows the plain address, and tools search for that. */
function addressOf(host = '', port = 0): string {
  return formatAddress({ host: host.replace(/^::ffff:(?=\d+\.)/, ''), port });
}

/** A TLS handshake looks like an incomplete inline command, so its client would wait for a timeout. */
function refusingTls(socket: Socket): Socket {
  return socket.once('data', (piece: Buffer) => {
    if (!startsTls(piece)) return;
    writeText(socket, encode.error('TLS the RESP server does not use TLS'));
    socket.destroy();
  });
}

function close(): Promise<void> {
  acceptor?.close();
  for (const listener of listeners) listener.close();
  return server.close();
}
