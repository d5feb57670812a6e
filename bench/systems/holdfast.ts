/** holdfast with its default options: each application process is a peer. */
import type { OpenOptions } from 'holdfast';
import { TIMERS } from '../../src/raft/limits.js';
import { holdfastVersion } from '../harness/machine.js';
import type { Persistence } from '../harness/result.js';
import { type Contender, majorityOf, type Servers, STORED } from './contender.js';
import type { Site } from './site.js';

/** The wording for each persistence mode in the setup description, appended to "default options". */
const DISK_SETUP: Readonly<Record<Persistence, string>> = {
  memory: '',
  everysec: ", dir and fsync: 'everysec'",
  always: ' and dir',
};

/** Lets a slow machine finish slow commands. ioredis has no timeout at all. */
const LONG_TIMEOUT_MS = 120_000;

const diskOptions = (site: Site, persistence: Persistence): OpenOptions =>
  persistence === 'memory' ? {} : { dir: site.newDirectory(), fsync: persistence };

async function configure(site: Site, persistence: Persistence, shared: OpenOptions): Promise<Servers> {
  const [peerAddress, address] = [await site.newAddresses(), await site.newAddresses()];
  const peers = Object.fromEntries(
    site.names.map((name) => [name, `${peerAddress(name).host}:${peerAddress(name).port}`]),
  );
  const disks = new Map(site.names.map((name) => [name, diskOptions(site, persistence)]));
  return {
    connection(name) {
      const options: OpenOptions = {
        name,
        peers,
        ...shared,
        insecure: true,
        ...disks.get(name),
        ...(site.needs.port && { resp: address(name) }),
        ...(site.needs.slowCommands && { timeoutMs: LONG_TIMEOUT_MS }),
      };
      return { kind: 'holdfast', options };
    },
    address,
    processes: () => [],
    restore: async () => {},
  };
}

/** Returns holdfast with a peer in each application process. */
export function holdfast(persistence: Persistence, shards = 1): Contender {
  const sharded = shards === 1 ? '' : `, ${shards} shards`;
  return {
    isEmbedded: true,
    hasDataTypes: true,
    heartbeatMs: TIMERS.heartbeatMs,
    describe: (machines) => ({
      name: `holdfast, ${STORED[persistence]}${sharded}`,
      version: holdfastVersion(),
      setup: `a peer in each application process, with default options${DISK_SETUP[persistence]}${sharded}`,
      acknowledged: `${STORED[persistence]} on ${majorityOf(machines)} of ${machines} peers`,
      persistence,
    }),
    unavailable: () => undefined,
    start: (site) => configure(site, persistence, { shards }),
  };
}

/**
 * Returns holdfast in a single process. With `dir`, the store has no peers. In memory, it is a cluster of one peer,
 * because a store with neither `dir` nor peers bypasses the log, and would not show how fast a log can be.
 */
export function singleHoldfast(persistence: Persistence): Contender {
  const isInMemory = persistence === 'memory';
  return {
    ...holdfast(persistence),
    describe: () => ({
      name: `holdfast, one process, ${STORED[persistence]}`,
      version: holdfastVersion(),
      setup: `${isInMemory ? 'a single-peer cluster' : 'a store with no peers'}, with default options${DISK_SETUP[persistence]}`,
      acknowledged: `${STORED[persistence]} on one machine`,
      persistence,
    }),
    async start(site) {
      const servers = await configure(site, 'memory', {});
      if (isInMemory) return servers;
      const options = diskOptions(site, persistence);
      return { ...servers, connection: () => ({ kind: 'holdfast', options }) };
    },
  };
}

/** Returns holdfast with a secret, which encrypts the connections between the peers. */
export function holdfastWithSecret(persistence: Persistence): Contender {
  const plain = holdfast(persistence);
  return {
    ...plain,
    describe(machines) {
      const { name, setup, ...rest } = plain.describe(machines);
      return { ...rest, name: `${name}, encrypted`, setup: `${setup} and secret` };
    },
    start: (site) => configure(site, persistence, { secret: 'the secret of the benchmark' }),
  };
}

/** Returns holdfast in memory, with a directory as its archive. */
export function holdfastWithBackup(): Contender {
  const plain = holdfast('memory');
  return {
    ...plain,
    describe(machines) {
      const { name, setup, ...rest } = plain.describe(machines);
      return {
        ...rest,
        name: `${name}, with backup`,
        setup: `${setup} and backup.archive set to a directory`,
      };
    },
    start: (site) => configure(site, 'memory', { backup: { archive: site.newDirectory() } }),
  };
}
