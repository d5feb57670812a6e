/** Redis or Valkey with Sentinel: a primary on the first machine, replicas on the others, and a Sentinel on each. */
import type { RedisServer } from '../../test/support/rivals/redis-server.ts';
import { GROUP, type GroupAddresses, startSentinelGroup } from '../../test/support/rivals/sentinel.ts';
import type { Persistence } from '../harness/result.ts';
import { type Contender, type Description, majorityOf, type Servers } from './contender.ts';
import {
  type Brand,
  DOWN_AFTER_MS,
  describeSettings,
  missingProgram,
  serverOf,
  settingsFor,
} from './redis-server.ts';
import type { Site } from './site.ts';

/** A Sentinel pings the primary this often. */
const PING_MS = 1_000;

/** The configuration of a group. */
interface Variant {
  readonly brand: Brand;
  /** The same on the primary and on the replicas. */
  readonly persistence: Persistence;
  /** Whether each `SET` is followed by a `WAIT` for a majority. Most applications do not use `WAIT`. */
  readonly usesWait?: boolean;
}

function startGroup(site: Site, { brand, persistence }: Variant, at: GroupAddresses): Promise<RedisServer[]> {
  return startSentinelGroup(site, at, {
    path: serverOf(brand)?.path,
    settings: settingsFor(persistence),
    downAfterMs: DOWN_AFTER_MS,
    failoverTimeoutMs: 2 * DOWN_AFTER_MS,
    staggerMs: site.needs.faults ? PING_MS / site.names.length : 0,
  });
}

async function start(site: Site, variant: Variant): Promise<Servers> {
  const at = { data: await site.newAddresses(), sentinel: await site.newAddresses() };
  let servers = await startGroup(site, variant, at);
  return {
    connection: (machine) => ({
      kind: 'sentinel',
      name: GROUP,
      sentinels: [machine, ...site.names.filter((name) => name !== machine)].map(at.sentinel),
      replicasToWaitFor: variant.usesWait ? majorityOf(site.names.length) - 1 : 0,
      needs: site.needs,
    }),
    address: at.data,
    processes: (machine) => servers.filter((one) => one.machine === machine).map((one) => one.process),
    async primary() {
      for (const server of servers)
        if ((await server.call('role')).startsWith('master')) return server.machine;
      throw new Error(`no ${variant.brand} server is the primary`);
    },
    // Sentinel needs about ten seconds to turn a former primary into a replica. A new group is ready sooner.
    async restore() {
      await site.killServers();
      servers = await startGroup(site, variant, at);
    },
  };
}

/** For each persistence mode: its label in the system name, and where an acknowledged write is stored. */
const WORDING: Readonly<Record<Persistence, { feature?: string; onPrimary: string }>> = {
  memory: { onPrimary: "in the primary's memory" },
  everysec: { feature: 'fsync every second', onPrimary: 'on the primary, synced within a second' },
  always: { feature: 'fsync', onPrimary: 'synced on the primary' },
};

function describe({ brand, persistence, usesWait }: Variant, machines: number): Description {
  const { feature, onPrimary } = WORDING[persistence];
  const features = [usesWait && 'WAIT', feature].filter(Boolean).join(' and ');
  const copies = `${majorityOf(machines)} of ${machines}`;
  const afterWait =
    persistence === 'memory'
      ? `in memory on ${copies}; a failover can lose it`
      : `${onPrimary}, copies on ${copies}`;
  return {
    name: `${brand} with ${features && `${features}, `}Sentinel (${DOWN_AFTER_MS / 1_000} s timeout)`,
    version: serverOf(brand)?.version ?? '',
    setup: `a server and a Sentinel on each machine, ${describeSettings(persistence)}, down-after-milliseconds ${DOWN_AFTER_MS}; ioredis${usesWait ? '' : ', auto-pipelining under high load'}`,
    acknowledged: usesWait ? afterWait : `${onPrimary}; a failover can lose it`,
    persistence,
  };
}

/** Returns Redis or Valkey with Sentinel. */
export function withSentinel(variant: Variant): Contender {
  return {
    isEmbedded: false,
    hasDataTypes: true,
    heartbeatMs: PING_MS,
    describe: (machines) => describe(variant, machines),
    unavailable: () => missingProgram(variant.brand),
    start: (site) => start(site, variant),
  };
}
