import { rethrowBug } from '../../base/bugs.ts';
import { native } from '../../native/addon.ts';
import { formatAddress } from '../../net/address.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import type { Node, Topology } from '../nodes.ts';
import { masterNameOf, replicasOf, sentinelsOf } from './sentinel.ts';
import { topologyOf } from './view.ts';

/** A master, a replica or a sentinel in the messages of Sentinel. */
interface Instance {
  readonly type: 'master' | 'slave' | 'sentinel';
  readonly text: string;
  readonly isDown: boolean;
}

const placeOf = ({ host, port }: Node): string => `${host} ${port}`;

/** Keeps the RESP server thread's topology up to date, and publishes its changes as Sentinel does. */
export class TopologyWatcher {
  /** `undefined` before the first {@link refresh}, and after a fault. */
  topology: Topology | undefined;
  readonly #context: () => ServerContext;
  /** The last master of shard 0. */
  #master: Node | undefined;
  #instances = new Map<string, Instance>();

  constructor(context: () => ServerContext) {
    this.#context = context;
  }

  /** Reads the status again. Rejects only for a bug. */
  async refresh(): Promise<void> {
    const server = this.#context();
    const status = await server.status().catch(rethrowBug);
    this.update(status && topologyOf(server, status), server);
  }

  /** Adopts a new topology, and publishes its differences. */
  protected update(topology: Topology | undefined, server: ServerContext): void {
    this.topology = topology;
    if (this.topology === undefined) return;
    for (const [channel, text] of this.#changes(this.topology, masterNameOf(server))) {
      for (const client of server.clients.values()) deliver(client, channel, text);
    }
  }

  /**
   * Disconnects clients if another peer has a RESP port, because ioredis only looks up the master when it connects.
   * Pending requests receive their replies first. Otherwise clients would repeat writes that can still take effect.
   */
  endPortClients(): void {
    const { nodes = [], self } = this.topology ?? {};
    if (nodes.every((node) => node === self)) return;
    for (const { origin, protocol, replica, connection } of this.#context().clients.values()) {
      // Light clients change their peer by themselves, and Redis replicas cannot.
      if (origin.usesPort && protocol !== 0 && replica === undefined) connection.end({ invitesResend: true });
    }
  }

  /** Returns the messages about the differences to the previous topology. */
  *#changes(topology: Topology, name: string): Iterable<[channel: string, text: string]> {
    const oldMaster = this.#master;
    const before = this.#instances;
    const master = topology.masters[0] ?? oldMaster;
    if (master === undefined) return;
    this.#master = master;
    this.#instances = instancesOf(topology, master, name);
    if (oldMaster !== undefined && placeOf(oldMaster) !== placeOf(master))
      yield ['+switch-master', `${name} ${placeOf(oldMaster)} ${placeOf(master)}`];
    for (const [key, { type, text, isDown }] of this.#instances) {
      if (!before.has(key) && type !== 'master') yield [`+${type}`, text];
      if (isDown === (before.get(key)?.isDown ?? false)) continue;
      yield [isDown ? '+sdown' : '-sdown', text];
      if (type !== 'master') continue;
      yield isDown ? ['+odown', `${text} #quorum ${topology.reached}/${topology.quorum}`] : ['-odown', text];
    }
  }
}

/** As in Sentinel, all replicas are new after a switch. node-redis follows a switch only because of `+slave`. */
function instancesOf(topology: Topology, master: Node, name: string): Map<string, Instance> {
  const { masters, nodes, reached, quorum } = topology;
  const group = `${name} ${placeOf(master)}`;
  // A transfer of the leadership also leaves the shard without a leader for a moment.
  const isLost = reached < quorum || !nodes.some(({ id, isConnected }) => id === master.id && isConnected);
  const isDown = masters[0] === undefined && isLost;
  const instances = new Map<string, Instance>([[group, { type: 'master', text: `master ${group}`, isDown }]]);
  for (const node of replicasOf(topology, master)) {
    const text = `slave ${formatAddress(node)} ${placeOf(node)} @ ${group}`;
    instances.set(text, { type: 'slave', text, isDown: !node.isConnected });
  }
  for (const node of sentinelsOf(topology)) {
    const key = `sentinel ${node.id} ${placeOf(node)}`;
    instances.set(key, { type: 'sentinel', text: `${key} @ ${group}`, isDown: !node.isConnected });
  }
  return instances;
}

/** Patterns that start with `*` receive nothing, because applications use them for their own channels. */
function deliver({ subscriptions, protocol, connection }: Client, channel: string, text: string): void {
  if (subscriptions === undefined || protocol === 0) return;
  const push = (...head: (string | Buffer)[]) =>
    connection.push(encode.push([...head, channel, text].map(encode.bulk), protocol));
  if (subscriptions.names.channel.has(channel)) push('message');
  for (const name of subscriptions.names.pattern) {
    const isMatch = !name.startsWith('*') && native.matchesGlob(name, channel);
    // As for other messages, a pattern that is too slow ends its subscription instead of missing one silently.
    if (isMatch === null) connection.destroy();
    else if (isMatch) push('pmessage', Buffer.from(name, 'latin1'));
  }
}
