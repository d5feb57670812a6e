import type { Duplex } from 'node:stream';
import { logBug } from '../../base/bugs.ts';
import { native } from '../../native/addon.ts';
import { type Address, formatAddress } from '../../net/address.ts';
import type { Client, ServerContext, Settings } from '../../resp-server/client.ts';
import { sharedClientSettings } from '../../resp-server/client-settings.ts';
import { allSettings, applySettings, settingsOf } from '../../resp-server/commands/config.ts';
import { endPause } from '../../resp-server/commands/pause.ts';
import { InProcessClients } from '../../resp-server/endpoint/in-process-clients.ts';
import { MemorySocket } from '../../resp-server/endpoint/memory-socket.ts';
import { RespServer } from '../../resp-server/endpoint/server.ts';
import { SharedCounters } from '../../resp-server/shared/shared-counters.ts';
import { activityId, resetStatistics } from '../../resp-server/statistics.ts';
import { TRUSTED } from '../../resp-server/users/users.ts';
import { OWN_PORT } from '../network/addresses.ts';
import { CommandLog } from './command-log.ts';
import { TestDispatcher } from './dispatcher.ts';
import { Faults } from './faults.ts';
import type { MemoryStore } from './memory-store.ts';
import type { CheckedTestOptions } from './options.ts';
import { SentinelGroup } from './sentinel.ts';

/** Clients appear to connect from the ports that systems use for that. */
const CLIENT_PORT_MIN = 49_152;
const CLIENT_PORTS = 16_384;

/** An open connection. */
interface Session {
  readonly dispatcher: TestDispatcher;
  /** Whether it leads to the master or the replica of {@link SentinelGroup}. */
  readonly isToNode: boolean;
}

/** What clients can configure in a server. */
export interface Configuration {
  readonly users: CheckedTestOptions['acl']['initial'];
  /** Missing if no client has sent `CONFIG` yet. */
  readonly settings: Settings | undefined;
}

/** Serves the redirected connections of one test store. To clients, it looks like the RESP server. */
export class TestServer {
  readonly commands = new CommandLog();
  readonly faults = new Faults();
  /** Missing without the option `sentinel`. */
  readonly group: SentinelGroup | undefined;
  readonly #options: CheckedTestOptions;
  readonly #server: RespServer;
  readonly #sessions = new Map<Client, Session>();
  readonly #clientEnds = new InProcessClients();
  #connections = 0;
  #isDown = false;
  #closedReply: string | undefined;
  /** The settings before the first `CONFIG` of a client. Reading them for each new store would take too long. */
  #initialSettings: Settings | undefined;

  constructor({ store, keys, requestPath, options }: MemoryStore, host: string, checked: CheckedTestOptions) {
    const counters = new SharedCounters();
    counters.set('port', OWN_PORT);
    this.#options = checked;
    this.#server = new RespServer({
      startedAtMs: native.boottimeMs(),
      keyspaces: [keys.id],
      settings: new Map([...settingsOf(options), ['cluster-enabled', checked.cluster ? 'yes' : 'no']]),
      acl: checked.acl,
      discovery: undefined,
      store: store.services(),
      counters,
      clientSettings: sharedClientSettings(),
      requestPath,
      status: () => store.status(),
      otherThread: undefined,
    });
    const { sentinel } = checked;
    this.group =
      sentinel === undefined ? undefined : new SentinelGroup(host, sentinel, () => this.#server.context());
  }

  get hasClients(): boolean {
    return this.#sessions.size > 0;
  }

  /** Returns the client's end of a new connection to `address`, or `undefined` while the server is down. */
  dial(address: Address): Duplex | undefined {
    if (this.#isDown) return undefined;
    const [clientEnd, serverEnd] = MemorySocket.pair();
    const remote = `127.0.0.1:${CLIENT_PORT_MIN + (this.#connections++ % CLIENT_PORTS)}`;
    const local = formatAddress(address);
    clientEnd.server = this.#server.accept(serverEnd, remote, local, 'loopback', (client, server) => {
      serverEnd.once('close', () => this.#sessions.delete(client));
      return this.#dispatcherOf(client, server, address);
    });
    return this.#clientEnds.add(clientEnd);
  }

  /** While the server is down, it has no connections and refuses new ones. */
  setDown(isDown: boolean): void {
    this.#isDown = isDown;
    if (isDown) for (const { connection } of this.#sessions.keys()) connection.destroy();
  }

  /** Closes the connections to the master and the replica, as Sentinel does after a failover. */
  disconnectNodes(): void {
    for (const [{ connection }, { isToNode }] of this.#sessions) if (isToNode) connection.end();
  }

  /** Ends all faults and a `CLIENT PAUSE`. The requests that they have held back run before this method returns. */
  endFaults(): void {
    this.#isDown = false;
    this.faults.clear();
    for (const { dispatcher } of this.#sessions.values()) dispatcher.endFaults();
    endPause(this.#server.context());
    this.#server.runReceived();
  }

  /** Returns the present users and settings, for {@link reset}. */
  configuration(): Configuration {
    const server = this.#server.context();
    return { users: server.users.state.get(), settings: this.#initialSettings && allSettings(server) };
  }

  /** Undoes faults, clears logs and statistics, and returns to `wanted` or the first configuration. Connections stay open. */
  reset(wanted?: Configuration): void {
    const server = this.#server.context();
    this.endFaults();
    this.commands.clear();
    // Without a log, the reset is synchronous.
    void resetStatistics(server);
    for (const part of ['slowLog', 'spikes'] as const) native.resetActivity(activityId(server), part);
    server.users.log.entries.length = 0;
    server.users.state.update(() => wanted?.users ?? this.#options.acl.initial);
    const settings = wanted?.settings ?? this.#initialSettings;
    if (settings === undefined) return;
    const present = allSettings(server);
    const changes = [...settings].filter(([name, value]) => present.get(name) !== value);
    // The keyspace changes at once, and the other settings before the next request. Only a closed store can fail.
    applySettings(new Map(changes), server).catch(logBug);
  }

  /** Finishes the commands that the clients have already been given. No fault delays them any longer. */
  drain(): Promise<void> {
    if (!this.#isDown) this.endFaults();
    return this.#clientEnds.drain();
  }

  /** Stops serving. Clients stay connected, and receive `reply` for each further request. */
  close(reply: string): void {
    this.#closedReply = reply;
    this.#server.abandonClients();
    this.#sessions.clear();
  }

  #dispatcherOf(client: Client, server: ServerContext, { host, port }: Address): TestDispatcher {
    const { group } = this;
    const { cluster: isCluster, checkCredentials } = this.#options;
    const isToNode = group?.isNode(host, port) === true;
    // `CLUSTER SLOTS` and `INFO` must name the address that the client has dialled.
    const discovery = { host, port, isTls: false, isShared: true, masterName: 'mymaster', isCluster };
    const context = group?.contextOf(server, isToNode ? port : undefined) ?? { ...server, port, discovery };
    client.cluster.isEnabled = isCluster;
    // Sentinels have their own passwords, and usually none.
    if (group !== undefined && !isToNode) client.user = TRUSTED;
    const dispatcher = new TestDispatcher(client, context, {
      checksCredentials: checkCredentials,
      receive: (name, argv) => {
        if (name === 'CONFIG') this.#initialSettings ??= allSettings(server);
        this.commands.add(name, argv);
        return this.faults.take(name, argv);
      },
      isReplica: () => isToNode && port !== group?.masterPort,
      closedReply: () => this.#closedReply,
    });
    this.#sessions.set(client, { dispatcher, isToNode });
    return dispatcher;
  }
}
