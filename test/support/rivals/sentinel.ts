/** Redis or Valkey with Sentinel, for the torture and for benchmarks. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Address, ServerHosts } from './hosts.ts';
import { RedisServer, type ServerSetup } from './redis-server.ts';

/** The name by which clients ask the Sentinels for the primary. */
export const GROUP = 'main';

/** The addresses of a group on each machine. */
export interface GroupAddresses {
  data(machine: string): Address;
  sentinel(machine: string): Address;
}

/** How a group is set up. `settings` are those of the servers with the data. */
export interface GroupSetup extends ServerSetup {
  /** After this silence, a Sentinel counts the primary as failed. */
  readonly downAfterMs: number;
  /** After a split vote, the next election follows after twice this time. */
  readonly failoverTimeoutMs: number;
  /**
   * The time between the starts of two Sentinels. Sentinels that start together also notice a failure together. They then
   * split their votes more often than those of a real deployment, and each split adds seconds to the pause.
   */
  readonly staggerMs: number;
}

const idOf = (machine: string): string => createHash('sha1').update(machine).digest('hex');
const words = ({ host, port }: Address): string => `${host} ${port}`;

/** The Sentinels know each other and the replicas from the start. To find them would take several seconds. */
function sentinelSettings(
  names: readonly string[],
  at: GroupAddresses,
  setup: GroupSetup,
  own: string,
): string[] {
  const [primary = '', ...replicas] = names;
  const others = names.filter((name) => name !== own);
  const majority = Math.floor(names.length / 2) + 1;
  return [
    `myid ${idOf(own)}`,
    `monitor ${GROUP} ${words(at.data(primary))} ${majority}`,
    `down-after-milliseconds ${GROUP} ${setup.downAfterMs}`,
    `failover-timeout ${GROUP} ${setup.failoverTimeoutMs}`,
    ...replicas.map((name) => `known-replica ${GROUP} ${words(at.data(name))}`),
    ...others.map((name) => `known-sentinel ${GROUP} ${words(at.sentinel(name))} ${idOf(name)}`),
  ].map((line) => `sentinel ${line}`);
}

/**
 * Starts a primary on the first machine, replicas on the others, and a Sentinel on each. Resolves when the group could
 * survive a fault: to the servers with the data, and then the Sentinels, each in the order of the machines.
 */
export async function startSentinelGroup(
  hosts: ServerHosts,
  at: GroupAddresses,
  setup: GroupSetup,
): Promise<RedisServer[]> {
  const { path, staggerMs } = setup;
  const [first = '', ...others] = hosts.names;
  const start = (machine: string, ...own: string[]) =>
    new RedisServer(hosts, machine, at.data(machine), { path, settings: [...setup.settings, ...own] });
  const primary = start(first);
  // A replica that starts before its primary tries again only after a second.
  await primary.untilReply(/PONG/, 'ping');
  const replicas = others.map((machine) => start(machine, `replicaof ${words(primary.address)}`));
  for (const replica of replicas) await replica.untilReply(/master_link_status:up/, 'info', 'replication');
  const sentinels: RedisServer[] = [];
  for (const machine of hosts.names) {
    if (machine !== first) await sleep(staggerMs);
    const settings = sentinelSettings(hosts.names, at, setup, machine);
    sentinels.push(
      new RedisServer(hosts, machine, at.sentinel(machine), { path, settings, isSentinel: true }),
    );
  }
  await primary.untilReplicated(replicas.length);
  const allLinked = new RegExp(`(master-link-status\\s+ok.*){${replicas.length}}`, 's');
  for (const sentinel of sentinels) {
    await sentinel.untilReply(allLinked, 'sentinel', 'replicas', GROUP);
    await sentinel.untilReply(/^OK/, 'sentinel', 'ckquorum', GROUP);
  }
  return [primary, ...replicas, ...sentinels];
}
