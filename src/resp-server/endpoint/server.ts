import type { Duplex } from 'node:stream';
import { HoldfastError, storeClosed } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { within } from '../../base/wait.ts';
import { native } from '../../native/addon.ts';
import { descriptorOf, writeText } from '../../net/socket-io.ts';
import type { RequestPath } from '../../requests/path.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { StoreStatus } from '../../status/status.ts';
import { PROTECTED } from '../acl/gate.ts';
import { Client, type ServerContext, type StoreServices } from '../client.ts';
import { ClientLimits } from '../client-limits.ts';
import { descriptorCeiling } from '../client-settings.ts';
import { Connection } from '../connection/connection.ts';
import { Dispatcher } from '../connection/dispatcher.ts';
import { PartialModeDispatcher } from '../partial/dispatcher.ts';
import { partialModeDistribution } from '../partial/distribution.ts';
import { CLUSTER_STEPS } from '../partial/topology.ts';
import { ReplicaOfSettings } from '../replicaof-settings.ts';
import type { SharedCounters } from '../shared/shared-counters.ts';
import { activityId } from '../statistics.ts';
import { runTask } from '../threads.ts';
import type { AclSetup } from '../users/setup.ts';
import { TRUSTED, Users } from '../users/users.ts';
import { FULL_COPIES } from './full-copies.ts';

const TOO_MANY_CLIENTS = encode.error('ERR max number of clients reached');

/** How long the last error replies may take to leave the sockets. */
const LAST_REPLIES_MS = 100;

/** Where a client connects from. `path`: a Unix domain socket. */
export type Origin = 'in-process' | 'path' | 'loopback' | 'network';

/** Plain data that the servers of both threads receive. */
export interface SharedSetup
  extends Pick<ServerContext, 'startedAtMs' | 'keyspaces' | 'settings' | 'discovery'> {
  /** `undefined` if the store has only in-process clients. */
  readonly acl: AclSetup | undefined;
}

/** What the server needs of its store. */
export interface RespDependencies extends SharedSetup {
  readonly requestPath: RequestPath;
  status(): Promise<StoreStatus>;
  readonly store: StoreServices;
  readonly counters: SharedCounters;
  readonly clientSettings: ServerContext['clientSettings'];
  readonly otherThread: ServerContext['otherThread'];
  readonly shareUsers?: ServerContext['shareUsers'];
  readonly askSiblings?: ServerContext['askSiblings'];
  readonly confirmSubscribers?: ServerContext['confirmSubscribers'];
  readonly recentTopology?: ServerContext['recentTopology'];
}

const plainDispatcher = (client: Client, server: ServerContext, path = server.requestPath): Dispatcher =>
  server.distribution === FULL_COPIES
    ? new Dispatcher(path, client, server)
    : new PartialModeDispatcher(path, client, server);

/** For a connection whose data commands wait out an outage (rule X8). Server commands such as `CONFIG SET` still time out. */
export function patientDispatcher(socket: Duplex): typeof plainDispatcher {
  const hasGone = () => socket.destroyed;
  return (client, server) => plainDispatcher(client, server, server.requestPath.patient(hasGone));
}

/** The server for the Redis clients of one thread. It supports RESP2 and RESP3. */
export class RespServer {
  readonly #dependencies: RespDependencies & Pick<ServerContext, 'distribution'>;
  readonly #clients = new Map<number, Client & { connection: Connection }>();
  readonly #replicaOf = new ReplicaOfSettings();
  readonly #users: Users;
  readonly #limits: ClientLimits;

  constructor(dependencies: RespDependencies) {
    const leaderReads = dependencies.requestPath.logs?.forwarding;
    const nodeSteps = dependencies.discovery?.isCluster ? CLUSTER_STEPS : FULL_COPIES;
    const distribution =
      leaderReads === undefined ? FULL_COPIES : partialModeDistribution(leaderReads, nodeSteps);
    this.#dependencies = { ...dependencies, distribution };
    this.#users = new Users(dependencies.acl);
    this.#limits = new ClientLimits({ ...dependencies, clients: this.#clients });
  }

  /** Runs a task of `onEveryThread` for the other thread. */
  runTask(name: string, args: readonly unknown[]): unknown {
    return runTask(this.context(), name, args);
  }

  /** Accepts no further requests. Closes the connections after their last reply, and fails requests that exceed `respCloseMs`. */
  async close(): Promise<void> {
    const closed = storeClosed();
    const finishing = [...this.#clients.values()].map(({ connection }) => connection.close(closed));
    await within(Promise.all(finishing), limits.respCloseMs);
    // A pending write can still commit. Without a reply, ioredis would resend it, and it would run twice.
    const text = 'the store was closed before the command finished; it may still take effect';
    const unfinished = new HoldfastError('CLOSED', text, { mayTakeEffect: true });
    for (const { connection } of this.#clients.values()) connection.failPending(unfinished);
    await within(Promise.all(finishing), LAST_REPLIES_MS);
    for (const { connection } of this.#clients.values()) connection.destroy();
  }

  /**
   * Closes a new socket if it has one of the file descriptors that are left for the store and the application. Returns
   * whether it did. The socket is closed in the same turn, before a TLS handshake: otherwise a burst of refused clients
   * would still take all descriptors.
   */
  refuseWithoutDescriptors(socket: Duplex, remote: string): boolean {
    if (descriptorOf(socket) < descriptorCeiling()) return false;
    writeText(
      socket.on('error', () => {}),
      TOO_MANY_CLIENTS,
    );
    socket.destroy();
    this.#dependencies.counters.add('connectionsRejected', 1);
    const reason = `most of the ${native.descriptorLimit()} file descriptors of the process are in use`;
    this.#limits.report(remote, 'BUSY', `${reason}; close unused connections, or raise ulimit -n`);
    return true;
  }

  /** Runs the requests that all clients have sent at once, as far as they can run. */
  runReceived(): void {
    for (const { connection } of this.#clients.values()) connection.runReceived();
  }

  /**
   * Ends the subscriptions and waits of all clients and forgets them, but leaves their connections open. A client that
   * a test has not closed would otherwise reconnect forever. The garbage collector frees the connection with its client.
   */
  abandonClients(): void {
    for (const { connection } of this.#clients.values()) connection.abandon();
    this.#clients.clear();
    this.#limits.clientsChanged();
  }

  /**
   * Serves a client. `remote` and `local` are its addresses in `CLIENT LIST`. With `dispatcherOf`, a store for tests
   * sees each request before it runs. Returns `undefined` if the client is refused.
   */
  accept(
    socket: Duplex,
    remote: string,
    local: string,
    origin: Origin,
    dispatcherOf = plainDispatcher,
  ): Connection | undefined {
    const { counters } = this.#dependencies;
    const refusal = this.#refusalOf(remote, origin);
    if (refusal !== undefined) {
      counters.add('connectionsRejected', 1);
      socket.on('error', () => socket.destroy());
      socket.end(refusal, () => socket.destroy());
      return undefined;
    }
    counters.add('connectedClients', 1);
    counters.add('connectionsReceived', 1);
    const id = counters.add('lastClientId', 1);
    const client = new Client(id, remote, local, native.boottimeMs());
    client.origin.isRemote = origin === 'network';
    client.origin.isInProcess = origin === 'in-process';
    if (origin === 'in-process') client.user = TRUSTED;
    else this.#users.permissionsOf(client);
    client.origin.usesPort = origin === 'loopback' || origin === 'network';
    client.cluster.isEnabled = client.origin.usesPort && this.#dependencies.discovery?.isCluster === true;
    if (client.cluster.isEnabled) client.cluster.firstTopology = this.#dependencies.recentTopology?.();
    const dispatcher = dispatcherOf(client, this.context());
    const events = {
      onInput: (bytes: number) => {
        client.lastCommandAtMs = native.boottimeMs();
        native.recordTraffic(activityId(this.#dependencies), bytes, 0);
      },
      onOutput: (bytes: number) => native.recordTraffic(activityId(this.#dependencies), 0, bytes),
      checkInput: () => this.#limits.checkInput(client),
      checkPush: () => this.#limits.checkPush(client),
      onClosed: () => {
        this.#clients.delete(id);
        counters.add('connectedClients', -1);
        this.#limits.clientsChanged();
      },
    };
    const connection = new Connection(socket, dispatcher, events);
    this.#clients.set(id, Object.assign(client, { connection }));
    this.#limits.clientsChanged();
    return connection;
  }

  /** Returns the error reply for a client that may not connect. A full port must not lock out the application itself. */
  #refusalOf(remote: string, origin: Origin): string | undefined {
    if (origin === 'network' && this.#users.isProtected) return PROTECTED;
    const { maxClients } = this.#dependencies.clientSettings.get();
    if (origin === 'in-process' || this.#dependencies.counters.get('connectedClients') < maxClients)
      return undefined;
    const advice = 'close unused connections, or raise resp.maxClients (maxclients)';
    this.#limits.report(remote, 'BUSY', `the limit of ${maxClients} clients is reached; ${advice}`);
    return TOO_MANY_CLIENTS;
  }

  /** Returns what commands read from the server. */
  context(): ServerContext {
    return {
      ...this.#dependencies,
      nowMs: () => native.boottimeMs(),
      clients: this.#clients,
      clientLimits: this.#limits,
      users: this.#users,
      replicaOf: this.#replicaOf,
      port: this.#dependencies.counters.get('port'),
    };
  }
}
