/** The entry point of the thread that serves the port and the Unix domain socket. */
import type { AddressInfo, Server } from 'node:net';
import { parentPort, workerData } from 'node:worker_threads';
import { attachEngine } from '../cluster/attached-engine.js';
import type { CheckedRespOptions } from '../options.js';
import type { StoreServices } from './client.js';
import type { ApplicationFunctions, RespAddress, RespWorkerSetup, WorkerFunctions } from './endpoint.js';
import { listenOnPath, listenOnPort } from './listen.js';
import { RespServer } from './server.js';
import { SharedCounters } from './shared-counters.js';
import { withSharedReadBuffer } from './socket-io.js';
import { ThreadLink } from './thread-link.js';

const KEEP_ALIVE_MS = 300_000;

if (parentPort === null) throw new Error('this file is the entry of a worker thread');
const setup: RespWorkerSetup = workerData;
const engine = attachEngine(setup.attachment);
const counters = new SharedCounters(setup.counters);
const listeners: Server[] = [];
const link = new ThreadLink<WorkerFunctions, ApplicationFunctions>(parentPort, {
  listen,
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
});

async function listen({ tcp, path }: CheckedRespOptions): Promise<RespAddress | undefined> {
  let address: RespAddress | undefined;
  if (tcp !== undefined) {
    const listener = await listenOnPort(tcp);
    const { address: host, port } = listener.address() as AddressInfo;
    address = { host, port };
    counters.set('port', port);
    serve(listener);
  }
  if (path !== undefined) serve(await listenOnPath(path), `${path}:0`);
  return address;
}

/** `path`: the address in `CLIENT LIST`, if the sockets have no port. */
function serve(listener: Server, path?: string): void {
  listeners.push(listener);
  listener.on('connection', (accepted) => {
    const socket = withSharedReadBuffer(accepted);
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    const remote = path ?? `${socket.remoteAddress}:${socket.remotePort}`;
    server.accept(socket, remote, path ?? `${socket.localAddress}:${socket.localPort}`);
  });
  // A connection could not be accepted. The server continues, and the client can try again.
  listener.on('error', () => {});
}

function close(): Promise<void> {
  for (const listener of listeners) listener.close();
  return server.close();
}
