/** Redis Cluster: each machine has a master, and the replica of the previous machine's master. */
import { FAULT_TAG } from '../applications/journal.js';
import type { Address, Contender, Servers } from './contender.js';
import { DOWN_AFTER_MS, IN_MEMORY, missingProgram, RedisServer, serverOf } from './redis-server.js';
import type { Site } from './site.js';

/** The number of hash slots. */
export const SLOTS = 16_384;

/** The servers of one machine. */
interface Pair {
  readonly master: RedisServer;
  readonly replica: RedisServer;
}

/** Starts a node and introduces it to the nodes in `known`, which is faster than to wait for their gossip. */
export async function startNode(
  site: Site,
  machine: string,
  address: Address,
  known: RedisServer[],
  settings: readonly string[] = [],
) {
  const busPort = (await site.newAddress(machine)).port;
  const node = new RedisServer(site, 'Redis', { machine, address }, [
    ...IN_MEMORY,
    'cluster-enabled yes',
    `cluster-port ${busPort}`,
    `cluster-node-timeout ${DOWN_AFTER_MS}`,
    // The other masters continue while one is replaced, and a replica may always replace its master.
    'cluster-require-full-coverage no',
    'cluster-replica-validity-factor 0',
    // A master counts a replica as ready only after it has replicated something, which may be this ping.
    'repl-ping-replica-period 1',
    ...settings,
  ]);
  await node.untilReply(/PONG/, 'ping');
  await node.call('cluster', 'set-config-epoch', known.length + 1);
  for (const other of known) await other.call('cluster', 'meet', address.host, address.port, busPort);
  known.push(node);
  return node;
}

async function startNodes(site: Site, address: (machine: string) => Address): Promise<Pair[]> {
  const nodes: RedisServer[] = [];
  const pairs: Pair[] = [];
  const firstSlot = (at: number) => Math.floor((at * SLOTS) / site.names.length);
  for (const [at, machine] of site.names.entries()) {
    const master = await startNode(site, machine, address(machine), nodes);
    await master.call('cluster', 'addslotsrange', firstSlot(at), firstSlot(at + 1) - 1);
    pairs.push({ master, replica: await startNode(site, machine, await site.newAddress(machine), nodes) });
  }
  for (const [at, { replica }] of pairs.entries()) {
    const id = await (pairs.at(at - 1) as Pair).master.call('cluster', 'myid');
    await replica.untilReply(/^OK/, 'cluster', 'replicate', id);
  }
  const knowsAllReplicas = new RegExp(`(slave.*){${pairs.length}}`, 's');
  for (const node of nodes) {
    await node.untilReply(/cluster_state:ok.*cluster_slots_ok:16384/s, 'cluster', 'info');
    await node.untilReply(knowsAllReplicas, 'cluster', 'nodes');
  }
  for (const { master } of pairs) await master.untilReply(/state=online,offset=[1-9]/, 'info', 'replication');
  return pairs;
}

async function start(site: Site): Promise<Servers> {
  const address = await site.newAddresses();
  let pairs = await startNodes(site, address);
  return {
    connection: () => ({
      kind: 'cluster',
      nodes: site.names.map(address),
      needs: site.needs,
    }),
    address,
    processes: (machine) =>
      pairs
        .filter(({ master }) => master.machine === machine)
        .flatMap(({ master, replica }) => [master.process, replica.process]),
    // The other masters reply with MOVED.
    async primary() {
      for (const { master } of pairs)
        if ((await master.call('exists', FAULT_TAG)) === '0') return master.machine;
      throw new Error(`no master has the slot of ${FAULT_TAG}`);
    },
    // After a failover, one machine has two masters, and its failure would leave no majority of the masters.
    async restore() {
      await site.killServers();
      pairs = await startNodes(site, address);
    },
  };
}

/** Redis Cluster without persistence. */
export const redisCluster: Contender = {
  isEmbedded: false,
  hasDataTypes: true,
  heartbeatMs: DOWN_AFTER_MS / 2,
  describe: (machines) => ({
    name: `Redis Cluster (waits ${DOWN_AFTER_MS / 1_000} s)`,
    version: serverOf('Redis')?.version ?? '',
    setup: `${machines} masters with a replica each, no persistence, cluster-node-timeout ${DOWN_AFTER_MS}; ioredis, auto-pipelining under high load`,
    acknowledged: "in one master's memory; a failover can lose it",
  }),
  unavailable: () => missingProgram('Redis'),
  start,
};
