/** Shows one store as a master and a replica, so that Sentinel clients can follow a failover. Both have the same keys. */

import { formatAddress } from '../../net/address.ts';
import type { ServerContext } from '../../resp-server/client.ts';
import { TopologyWatcher } from '../../resp-server/topology/watcher.ts';
import type { StoreStatus } from '../../status/status.ts';
import { OWN_PORT } from '../network/addresses.ts';

const FIRST_PORT = OWN_PORT + 1;
const SECOND_PORT = OWN_PORT + 2;
const nameOf = (port: number): string => `node-${port}`;

/** The two nodes. They have the IP address of the store, and are identified by their ports. */
export class SentinelGroup {
  readonly #host: string;
  readonly #masterName: string;
  readonly #watcher: TopologyWatcher;
  #failovers = 0;

  constructor(host: string, masterName: string, context: () => ServerContext) {
    this.#host = host;
    this.#masterName = masterName;
    this.#watcher = new TopologyWatcher(() => this.contextOf(context(), undefined));
  }

  get masterPort(): number {
    return this.#failovers % 2 === 0 ? FIRST_PORT : SECOND_PORT;
  }

  /** Whether the address is that of a node. All other addresses of the store are sentinels. */
  isNode(host: string, port: number): boolean {
    return host === this.#host && (port === FIRST_PORT || port === SECOND_PORT);
  }

  /** Returns what commands see on the node with the port `node`. A sentinel has no port, and sees what the master sees. */
  contextOf(server: ServerContext, node: number | undefined): ServerContext {
    const ownPort = () => node ?? this.masterPort;
    const discovery = {
      host: this.#host,
      get port() {
        return ownPort();
      },
      isTls: false,
      isShared: true,
      masterName: this.#masterName,
      isCluster: false,
    };
    const status = async () => this.#statusOf(await server.status(), ownPort());
    return { ...server, port: ownPort(), discovery, status };
  }

  /** Swaps the roles, and publishes the messages of Sentinel, such as `+switch-master`. */
  async swap(): Promise<void> {
    // The watcher reports the differences to the topology that it has seen last.
    await this.#watcher.refresh();
    this.#failovers++;
    await this.#watcher.refresh();
  }

  #statusOf(status: StoreStatus, ownPort: number): StoreStatus {
    const { masterPort } = this;
    const role = ownPort === masterPort ? 'leader' : 'follower';
    return {
      ...status,
      name: nameOf(ownPort),
      shards: status.shards.map((shard) => ({
        ...shard,
        role,
        leader: nameOf(masterPort),
        term: this.#failovers,
      })),
      // Each further member would be announced as a further sentinel.
      peers: [FIRST_PORT, SECOND_PORT].map((port) => ({
        name: nameOf(port),
        address: '',
        isMember: port === masterPort,
        hasVote: port === masterPort,
        isConnected: true,
        resp: { address: formatAddress({ host: this.#host, port }), isTls: false },
      })),
    };
  }
}
