/** Redis or Valkey with Sentinel: a primary on the first machine, replicas on the others, and a Sentinel on each. */
import { IN_MEMORY, type RedisServer } from '../../test/support/rivals/redis-server.js';
import { GROUP, type GroupAddresses, startSentinelGroup } from '../../test/support/rivals/sentinel.js';
import type { System } from '../harness/result.js';
import { type Contender, majorityOf, type Servers } from './contender.js';
import { type Brand, DOWN_AFTER_MS, missingProgram, serverOf } from './redis-server.js';
import type { Site } from './site.js';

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

function startGroup(
  site: Site,
  brand: Brand,
  waitsFor: WaitsFor,
  at: GroupAddresses,
): Promise<RedisServer[]> {
  return startSentinelGroup(site, at, {
    path: serverOf(brand)?.path,
    settings: syncs(waitsFor) ? [...IN_MEMORY, 'appendonly yes', 'appendfsync always'] : IN_MEMORY,
    downAfterMs: DOWN_AFTER_MS,
    failoverTimeoutMs: 2 * DOWN_AFTER_MS,
    staggerMs: site.needs.faults ? PING_MS / site.names.length : 0,
  });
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
