/** holdfast with its default options: each application process is a peer. */
import type { OpenOptions } from 'holdfast';
import { holdfastVersion } from '../harness/machine.js';
import { type Contender, majorityOf, type Servers } from './contender.js';
import type { Site } from './site.js';

async function configure(site: Site, onDisk: boolean): Promise<Servers> {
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
export function holdfast(onDisk: boolean): Contender {
  return {
    isEmbedded: true,
    hasDataTypes: true,
    describe: (machines) => ({
      name: onDisk ? 'holdfast, synced to disk' : 'holdfast, in memory',
      version: holdfastVersion(),
      setup: `a peer in each application process, with default options${onDisk ? ' and dir' : ''}`,
      acknowledged: `${onDisk ? 'synced to disk' : 'in memory'} on ${majorityOf(machines)} of ${machines} peers`,
    }),
    unavailable: () => undefined,
    start: (site) => configure(site, onDisk),
  };
}
