/** A real Redis Cluster, for tests and for benchmarks. */
import { type Address, ServerHosts } from './hosts.ts';
import { RedisServer, type ServerSetup } from './redis-server.ts';

/** The number of hash slots. */
export const SLOTS = 16_384;

/** The nodes of one Redis Cluster. */
export class ClusterNodes {
  /** In the order of their start. */
  readonly all: RedisServer[] = [];
  readonly #hosts: ServerHosts;
  readonly #setup: ServerSetup;

  constructor(hosts: ServerHosts, setup: ServerSetup) {
    this.#hosts = hosts;
    this.#setup = setup;
  }

  /** Starts a node without slots, and introduces it to the others, which is faster than to wait for their gossip. */
  async add(machine: string, given?: Address): Promise<RedisServer> {
    const address = given ?? (await this.#hosts.newAddress(machine));
    // The default port of the cluster bus is 10,000 higher, where another test or an outgoing connection may have it.
    const busPort = (await this.#hosts.newAddress(machine)).port;
    const settings = ['cluster-enabled yes', `cluster-port ${busPort}`, ...this.#setup.settings];
    const node = new RedisServer(this.#hosts, machine, address, { ...this.#setup, settings });
    await node.untilReply(/PONG/, 'ping');
    await node.call('cluster', 'set-config-epoch', this.all.length + 1);
    for (const other of this.all) await other.call('cluster', 'meet', address.host, address.port, busPort);
    this.all.push(node);
    return node;
  }
}

/** Divides all slots equally among `masters`, in their order. */
export async function assignSlots(masters: readonly RedisServer[]): Promise<void> {
  const firstSlot = (at: number) => Math.floor((at * SLOTS) / masters.length);
  for (const [at, master] of masters.entries())
    await master.call('cluster', 'addslotsrange', firstSlot(at), firstSlot(at + 1) - 1);
}

/** Makes `replica` follow `master`, as soon as it has heard of that node. */
export async function replicate(replica: RedisServer, master: RedisServer): Promise<void> {
  await replica.untilReply(/^OK/, 'cluster', 'replicate', await master.call('cluster', 'myid'));
}

/** Waits until each node reports that all slots are served. */
export async function untilServing(nodes: readonly RedisServer[]): Promise<void> {
  for (const node of nodes)
    await node.untilReply(/cluster_state:ok.*cluster_slots_ok:16384/s, 'cluster', 'info');
}

/** Running masters. */
export interface RedisCluster extends AsyncDisposable {
  readonly ports: readonly number[];
}

/** Starts a cluster of three masters on the loopback. `settings` are further lines of their configuration. */
export async function startRedisCluster(settings: readonly string[] = []): Promise<RedisCluster> {
  const hosts = new ServerHosts(['a', 'b', 'c']);
  const stop = () => hosts[Symbol.asyncDispose]();
  try {
    const nodes = new ClusterNodes(hosts, { settings: ['save ""', ...settings] });
    for (const machine of hosts.names) await nodes.add(machine);
    await assignSlots(nodes.all);
    await untilServing(nodes.all);
    return { ports: nodes.all.map(({ address }) => address.port), [Symbol.asyncDispose]: stop };
  } catch (error) {
    await stop();
    throw error;
  }
}
