/** The server for Redis clients. It supports RESP2 and RESP3. */
import type { Server, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { StoreStatus } from '../cluster/engine.js';
import type { EncodedExecutor } from '../commands/executor.js';
import { HoldfastError } from '../errors.js';
import { limits } from '../limits.js';
import { native } from '../native/addon.js';
import type { CheckedRespOptions } from '../options.js';
import { Client, type ServerContext, type StoreServices } from './client.js';
import type { Settings } from './config.js';
import { Connection } from './connection.js';
import { Dispatcher } from './dispatcher.js';
import * as encode from './encode.js';
import { listenOnPath, listenOnPort } from './listen.js';
import { SharedCounters } from './shared-counters.js';

const KEEP_ALIVE_MS = 300_000;

/** The address for Redis clients. */
export interface RespAddress {
  /** Host name or IP address. */
  readonly host: string;
  /** The port, 1 to 65535. */
  readonly port: number;
}

/** What the server needs of its store. */
export interface RespDependencies {
  readonly executor: EncodedExecutor;
  status(): Promise<StoreStatus>;
  readonly store: StoreServices;
  /** The ids of the keyspaces, in the order of the shards. */
  readonly keyspaces: readonly number[];
  /** The reply of `CONFIG GET`. */
  readonly settings: Settings;
}

/** Accepts connections of Redis clients. */
export class RespServer {
  readonly #servers: Server[] = [];
  readonly #dependencies: RespDependencies;
  readonly #startedAtMs = native.boottimeMs();
  readonly #clients = new Map<number, Client>();
  readonly #connections = new Map<number, Connection>();
  #address: RespAddress | undefined;
  readonly #counters = new SharedCounters();

  private constructor(dependencies: RespDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * Starts a server. Port 0 selects a free port.
   *
   * @throws HoldfastError `IO` if an address cannot be used, for example because the port is in use.
   */
  static async listen(
    { tcp, path }: CheckedRespOptions,
    dependencies: RespDependencies,
  ): Promise<RespServer> {
    const server = new RespServer(dependencies);
    try {
      if (tcp !== undefined) server.#serve(await listenOnPort(tcp));
      if (path !== undefined) server.#serve(await listenOnPath(path));
    } catch (error) {
      await server.close();
      throw error;
    }
    return server;
  }

  /** The address of the port, if there is one. */
  get address(): RespAddress | undefined {
    return this.#address;
  }

  /** Accepts no further requests. Closes the connections after their last reply, but after `respCloseMs` at the latest. */
  async close(): Promise<void> {
    for (const server of this.#servers) server.close();
    const closed = new HoldfastError('CLOSED', 'the store is closed');
    const connections = [...this.#connections.values()];
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise((resolve) => {
      timer = setTimeout(resolve, limits.respCloseMs);
    });
    await Promise.race([Promise.all(connections.map((connection) => connection.finish(closed))), timeout]);
    clearTimeout(timer);
    for (const connection of this.#connections.values()) connection.destroy();
  }

  #serve(server: Server): void {
    this.#servers.push(server);
    const address = server.address();
    const isPath = typeof address === 'string' || address === null;
    if (!isPath) {
      this.#address = { host: address.address, port: address.port };
      this.#counters.set('port', address.port);
    }
    server.on('connection', (socket) => this.#acceptSocket(socket, isPath ? `${address}:0` : undefined));
    // A connection could not be accepted. The server continues, and the client can try again.
    server.on('error', () => {});
  }

  /** `path`: the address in `CLIENT LIST`, if the socket has no port. */
  #acceptSocket(socket: Socket, path: string | undefined): void {
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    const remote = path ?? `${socket.remoteAddress}:${socket.remotePort}`;
    this.accept(socket, remote, path ?? `${socket.localAddress}:${socket.localPort}`);
  }

  /** Serves a client. `remote` and `local` are its addresses in `CLIENT LIST`. */
  accept(socket: Duplex, remote: string, local: string): void {
    const counters = this.#counters;
    if (counters.get('connectedClients') >= limits.respConnectionsMax) {
      socket.on('error', () => socket.destroy());
      socket.end(encode.error('ERR max number of clients reached'), () => socket.destroy());
      return;
    }
    counters.add('connectedClients', 1);
    const id = counters.add('lastClientId', 1);
    const client = new Client(id, remote, local, native.boottimeMs());
    const dispatcher = new Dispatcher(this.#dependencies.executor, client, this.#context());
    const events = {
      onInput: () => {
        client.lastCommandAtMs = native.boottimeMs();
      },
      onRequests: (count: number) => {
        counters.add('commandsProcessed', count);
      },
      onClosed: () => {
        this.#connections.delete(id);
        this.#clients.delete(id);
        counters.add('connectedClients', -1);
      },
    };
    this.#clients.set(id, client);
    const connection = new Connection(socket, dispatcher, events);
    client.connection = connection;
    this.#connections.set(id, connection);
  }

  #context(): ServerContext {
    return {
      nowMs: () => native.boottimeMs(),
      status: () => this.#dependencies.status(),
      store: this.#dependencies.store,
      counters: this.#counters,
      keyspaces: this.#dependencies.keyspaces,
      settings: this.#dependencies.settings,
      clients: this.#clients,
      port: this.#counters.get('port'),
      startedAtMs: this.#startedAtMs,
    };
  }
}
