/** Redis Cluster: each machine has a master, and replicas of the masters of the previous machines. */

import {
  assignSlots,
  ClusterNodes,
  replicate,
  untilServing,
} from '../../test/support/rivals/redis-cluster.ts';
import { IN_MEMORY, type RedisServer } from '../../test/support/rivals/redis-server.ts';
import { FAULT_TAG } from '../applications/journal.ts';
import type { Address, Contender, Servers } from './contender.ts';
import { DOWN_AFTER_MS, missingProgram, serverOf } from './redis-server.ts';
import type { Site } from './site.ts';

/** The servers of one machine. */
interface Host {
  readonly master: RedisServer;
  readonly replicas: readonly RedisServer[];
}

const SETTINGS = [
  ...IN_MEMORY,
  `cluster-node-timeout ${DOWN_AFTER_MS}`,
  // The other masters continue while one is replaced, and a replica may always replace its master.
  'cluster-require-full-coverage no',
  'cluster-replica-validity-factor 0',
  // A master counts a replica as ready only after it has replicated something, which may be this ping.
  'repl-ping-replica-period 1',
];

/** Returns an empty cluster whose nodes will use the benchmark settings, followed by `more`. */
export function newCluster(site: Site, more: readonly string[] = []): ClusterNodes {
  return new ClusterNodes(site, { path: serverOf('Redis')?.path, settings: [...SETTINGS, ...more] });
}

async function startNodes(
  site: Site,
  address: (machine: string) => Address,
  replicaCount: number,
): Promise<Host[]> {
  const nodes = newCluster(site);
  const hosts: Host[] = [];
  for (const machine of site.names) {
    const master = await nodes.add(machine, address(machine));
    const replicas: RedisServer[] = [];
    while (replicas.length < replicaCount) replicas.push(await nodes.add(machine));
    hosts.push({ master, replicas });
  }
  await assignSlots(hosts.map(({ master }) => master));
  for (const [at, { replicas }] of hosts.entries()) {
    for (const [distance, replica] of replicas.entries())
      await replicate(replica, (hosts.at(at - 1 - distance) as Host).master);
  }
  await untilServing(nodes.all);
  const knowsAllReplicas = new RegExp(`(slave.*){${hosts.length * replicaCount}}`, 's');
  for (const node of nodes.all) await node.untilReply(knowsAllReplicas, 'cluster', 'nodes');
  const allOnline = new RegExp(`(state=online,offset=[1-9].*){${replicaCount}}`, 's');
  for (const { master } of hosts) await master.untilReply(allOnline, 'info', 'replication');
  return hosts;
}

async function start(site: Site, replicaCount: number): Promise<Servers> {
  const address = await site.newAddresses();
  let hosts = await startNodes(site, address, replicaCount);
  return {
    connection: () => ({
      kind: 'cluster',
      nodes: site.names.map(address),
      needs: site.needs,
    }),
    address,
    processes: (machine) =>
      hosts
        .filter(({ master }) => master.machine === machine)
        .flatMap(({ master, replicas }) => [master, ...replicas].map((node) => node.process)),
    // The other masters reply with MOVED.
    async primary() {
      for (const { master } of hosts)
        if ((await master.call('exists', FAULT_TAG)) === '0') return master.machine;
      throw new Error(`no master owns the slot for ${FAULT_TAG}`);
    },
    // After a failover, one machine has two masters, and its failure would leave no majority of the masters.
    async restore() {
      await site.killServers();
      hosts = await startNodes(site, address, replicaCount);
    },
  };
}

/** Returns Redis Cluster without persistence, with `replicaCount` replicas of each master. */
export const redisCluster = (replicaCount: number): Contender => ({
  isEmbedded: false,
  hasDataTypes: true,
  heartbeatMs: DOWN_AFTER_MS / 2,
  describe: (machines) => ({
    name: `Redis Cluster${replicaCount === 1 ? '' : `, ${replicaCount + 1} copies`} (${DOWN_AFTER_MS / 1_000} s timeout)`,
    version: serverOf('Redis')?.version ?? '',
    setup: `${machines} masters with ${replicaCount === 1 ? 'a replica' : `${replicaCount} replicas`} each, no persistence, cluster-node-timeout ${DOWN_AFTER_MS}; ioredis, auto-pipelining under high load`,
    acknowledged: "in one master's memory; a failover can lose it",
    persistence: 'memory',
  }),
  unavailable: () => missingProgram('Redis'),
  start: (site) => start(site, replicaCount),
});
