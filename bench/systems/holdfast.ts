/** holdfast with its default options: each application process is a peer. */
import type { OpenOptions } from 'holdfast';
import { TIMERS } from '../../src/raft/limits.js';
import { holdfastVersion } from '../harness/machine.js';
import { type Contender, majorityOf, type Servers } from './contender.js';
import type { Site } from './site.js';

async function configure(site: Site, onDisk: boolean, shared: OpenOptions): Promise<Servers> {
  const [peerAddress, address] = [await site.newAddresses(), await site.newAddresses()];
  const peers = Object.fromEntries(
    site.names.map((name) => [name, `${peerAddress(name).host}:${peerAddress(name).port}`]),
  );
  const directories = new Map(site.names.map((name) => [name, onDisk ? site.newDirectory() : undefined]));
  return {
    connection(name) {
      const dir = directories.get(name);
      const options: OpenOptions = {
        name,
        peers,
        ...shared,
        insecure: true,
        ...(dir !== undefined && { dir }),
        ...(site.needs.port && { resp: address(name) }),
      };
      return { kind: 'holdfast', options };
    },
    address,
    processes: () => [],
    restore: async () => {},
  };
}

/** Returns holdfast in memory, or with a log that is synced before each acknowledgement. */
export function holdfast(onDisk: boolean, shards = 1): Contender {
  const sharded = shards === 1 ? '' : `, ${shards} shards`;
  return {
    isEmbedded: true,
    hasDataTypes: true,
    heartbeatMs: TIMERS.heartbeatMs,
    describe: (machines) => ({
      name: `holdfast, ${onDisk ? 'synced to disk' : 'in memory'}${sharded}`,
      version: holdfastVersion(),
      setup: `a peer in each application process, with default options${onDisk ? ' and dir' : ''}${sharded}`,
      acknowledged: `${onDisk ? 'synced to disk' : 'in memory'} on ${majorityOf(machines)} of ${machines} peers`,
    }),
    unavailable: () => undefined,
    start: (site) => configure(site, onDisk, { shards }),
  };
}

/** Returns holdfast in memory, with a secret, which encrypts the connections between the peers. */
export function holdfastWithSecret(): Contender {
  const plain = holdfast(false);
  return {
    ...plain,
    describe(machines) {
      const { name, setup, ...rest } = plain.describe(machines);
      return { ...rest, name: `${name}, encrypted`, setup: `${setup} and secret` };
    },
    start: (site) => configure(site, false, { secret: 'the secret of the benchmark' }),
  };
}

/** Returns holdfast in memory, with a directory as its archive. */
export function holdfastWithBackup(): Contender {
  const plain = holdfast(false);
  return {
    ...plain,
    describe(machines) {
      const { name, setup, ...rest } = plain.describe(machines);
      return { ...rest, name: `${name}, with backup`, setup: `${setup} and backup.to, which is a directory` };
    },
    start: (site) => configure(site, false, { backup: { to: site.newDirectory() } }),
  };
}
