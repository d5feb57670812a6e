/** Redis or Valkey with Sentinel: a primary on the first machine, replicas on the others, and a Sentinel on each. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { System } from '../harness/result.js';
import { type Address, type Contender, majorityOf, type Servers } from './contender.js';
import {
  type Brand,
  DOWN_AFTER_MS,
  IN_MEMORY,
  missingProgram,
  RedisServer,
  serverOf,
} from './redis-server.js';
import type { Site } from './site.js';

const GROUP = 'main';
/** A Sentinel pings the primary this often. */
const PING_MS = 1_000;

/**
 * What a write waits for. `primary` is the usual way to run Redis. With `replicas`, each `SET` is followed by a `WAIT`
 * for a majority. With `disk`, all servers also sync their append-only file before they reply. With `ownDisk`, they
 * sync in the same way, but there is no `WAIT`.
 */
export type WaitsFor = 'primary' | 'replicas' | 'disk' | 'ownDisk';

const syncs = (waitsFor: WaitsFor): boolean => waitsFor === 'disk' || waitsFor === 'ownDisk';
const usesWait = (waitsFor: WaitsFor): boolean => waitsFor === 'disk' || waitsFor === 'replicas';

const idOf = (machine: string): string => createHash('sha1').update(machine).digest('hex');
const words = ({ host, port }: Address): string => `${host} ${port}`;

/** The addresses of a group. They stay the same when its servers are replaced. */
interface Addresses {
  data(machine: string): Address;
  sentinel(machine: string): Address;
}

/** The Sentinels know each other and the replicas from the start. To find them would take several seconds. */
function sentinelSettings({ names }: Site, { data, sentinel }: Addresses, own: string): string[] {
  const [primary = '', ...replicas] = names;
  const others = names.filter((name) => name !== own);
  return [
    `myid ${idOf(own)}`,
    `monitor ${GROUP} ${words(data(primary))} ${majorityOf(names.length)}`,
    `down-after-milliseconds ${GROUP} ${DOWN_AFTER_MS}`,
    // After a split vote, the next election follows after twice this time.
    `failover-timeout ${GROUP} ${2 * DOWN_AFTER_MS}`,
    ...replicas.map((name) => `known-replica ${GROUP} ${words(data(name))}`),
    ...others.map((name) => `known-sentinel ${GROUP} ${words(sentinel(name))} ${idOf(name)}`),
  ].map((line) => `sentinel ${line}`);
}

async function startGroup(
  site: Site,
  brand: Brand,
  waitsFor: WaitsFor,
  at: Addresses,
): Promise<RedisServer[]> {
  const [first = '', ...others] = site.names;
  const settings = syncs(waitsFor) ? [...IN_MEMORY, 'appendonly yes', 'appendfsync always'] : IN_MEMORY;
  const start = (machine: string, ...own: string[]) =>
    new RedisServer(site, brand, { machine, address: at.data(machine) }, [...settings, ...own]);
  const primary = start(first);
  // A replica that starts before its primary tries again only after a second.
  await primary.untilReply(/PONG/, 'ping');
  const replicas = others.map((machine) => start(machine, `replicaof ${words(primary.address)}`));
  for (const replica of replicas) await replica.untilReply(/master_link_status:up/, 'info', 'replication');
  const sentinels: RedisServer[] = [];
  for (const machine of site.names) {
    // Sentinels that start together also notice a failure together. They then split their votes more often than
    // those of a real deployment, and each split adds seconds to the pause.
    if (site.needs.faults && machine !== first) await sleep(PING_MS / site.names.length);
    const place = { machine, address: at.sentinel(machine) };
    sentinels.push(new RedisServer(site, brand, place, sentinelSettings(site, at, machine), ['--sentinel']));
  }
  await primary.untilReplicated(replicas.length);
  const allLinked = new RegExp(`(master-link-status\\s+ok.*){${replicas.length}}`, 's');
  for (const sentinel of sentinels) {
    await sentinel.untilReply(allLinked, 'sentinel', 'replicas', GROUP);
    await sentinel.untilReply(/^OK/, 'sentinel', 'ckquorum', GROUP);
  }
  return [primary, ...replicas, ...sentinels];
}

async function start(site: Site, brand: Brand, waitsFor: WaitsFor): Promise<Servers> {
  const at = { data: await site.newAddresses(), sentinel: await site.newAddresses() };
  let servers = await startGroup(site, brand, waitsFor, at);
  return {
    connection: (machine) => ({
      kind: 'sentinel',
      name: GROUP,
      sentinels: [machine, ...site.names.filter((name) => name !== machine)].map(at.sentinel),
      replicasToWaitFor: usesWait(waitsFor) ? majorityOf(site.names.length) - 1 : 0,
      needs: site.needs,
    }),
    address: at.data,
    processes: (machine) => servers.filter((one) => one.machine === machine).map((one) => one.process),
    async primary() {
      for (const server of servers)
        if ((await server.call('role')).startsWith('master')) return server.machine;
      throw new Error(`no server of ${brand} is the primary`);
    },
    // Sentinel needs about ten seconds to turn a former primary into a replica. A new group is ready sooner.
    async restore() {
      await site.killServers();
      servers = await startGroup(site, brand, waitsFor, at);
    },
  };
}

function describe(brand: Brand, waitsFor: WaitsFor, machines: number): System {
  const copies = `${majorityOf(machines)} of ${machines}`;
  const [variant, acknowledged] = {
    primary: ['with Sentinel', "in the primary's memory; a failover can lose it"],
    replicas: ['with WAIT, Sentinel', `in memory on ${copies}; a failover can lose it`],
    disk: ['with WAIT and fsync, Sentinel', `synced on the primary, copies on ${copies}`],
    ownDisk: ['with fsync, Sentinel', 'synced on the primary; a failover can lose it'],
  }[waitsFor];
  const storage = syncs(waitsFor) ? 'appendfsync always' : 'no persistence';
  return {
    name: `${brand} ${variant} (waits ${DOWN_AFTER_MS / 1_000} s)`,
    version: serverOf(brand)?.version ?? '',
    setup: `a server and a Sentinel on each machine, ${storage}, down-after-milliseconds ${DOWN_AFTER_MS}; ioredis${usesWait(waitsFor) ? '' : ', auto-pipelining under high load'}`,
    acknowledged: acknowledged ?? '',
  };
}

/** Returns Redis or Valkey with Sentinel. */
export function withSentinel(brand: Brand, waitsFor: WaitsFor): Contender {
  return {
    isEmbedded: false,
    hasDataTypes: true,
    heartbeatMs: PING_MS,
    describe: (machines) => describe(brand, waitsFor, machines),
    unavailable: () => missingProgram(brand),
    start: (site) => start(site, brand, waitsFor),
  };
}
