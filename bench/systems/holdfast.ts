/** holdfast as it is deployed: in each application process, and with a secret if it has peers. */
import { fileURLToPath } from 'node:url';
import type { OpenOptions } from 'holdfast';
import { TIMERS } from '../../src/raft/limits.ts';
import { OWN_BUILD } from '../harness/compile.ts';
import { holdfastVersion } from '../harness/machine.ts';
import { BASELINES, type Persistence } from '../harness/result.ts';
import { type Contender, majorityOf, type Servers, STORED } from './contender.ts';
import type { Site } from './site.ts';

/** Peers on different machines need a secret, which also encrypts their connections. */
export const SECRET = 'the secret of the benchmark';

/** Lets a slow machine finish slow commands. ioredis has no timeout at all. */
const LONG_TIMEOUT_MS = 120_000;

const diskOptions = (site: Site, persistence: Persistence): OpenOptions =>
  persistence === 'memory' ? {} : { dir: site.newDirectory(), fsync: persistence };

/** How a cluster differs from the usual one. */
interface Variant {
  readonly shards?: number;
  readonly isUnencrypted?: boolean;
  /** Whether the peers upload to an archive, which is a directory. */
  readonly hasBackup?: boolean;
  /** Whether applications call `holdfast/ioredis` instead of the store's methods. */
  readonly usesIoredis?: boolean;
}

const listOf = (...parts: (string | false | undefined)[]): string => parts.filter(Boolean).join(', ');

async function configure(site: Site, persistence: Persistence, variant: Variant): Promise<Servers> {
  const shared: OpenOptions = {
    shards: variant.shards ?? 1,
    ...(!variant.isUnencrypted && { secret: SECRET }),
    ...(variant.hasBackup && { backup: { archive: site.newDirectory() } }),
  };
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
        ...disks.get(name),
        ...(site.needs.port && { resp: address(name) }),
        ...(site.needs.slowCommands && { timeoutMs: LONG_TIMEOUT_MS }),
      };
      return { kind: 'holdfast', options, usesIoredis: variant.usesIoredis === true };
    },
    address,
    processes: () => [],
    restore: async () => {},
  };
}

/** Returns holdfast with a peer in each application process. */
export function holdfast(persistence: Persistence, variant: Variant = {}): Contender {
  const { shards, isUnencrypted, hasBackup, usesIoredis } = variant;
  const features = listOf(
    shards !== undefined && `${shards} shards`,
    hasBackup && 'with backup',
    usesIoredis && 'through ioredis',
  );
  const name = listOf('holdfast', STORED[persistence], features);
  const disk = persistence !== 'memory' && `dir, fsync: '${persistence}'`;
  return {
    isEmbedded: true,
    hasDataTypes: true,
    heartbeatMs: TIMERS.heartbeatMs,
    describe: (machines) => ({
      name: isUnencrypted ? BASELINES['without secret'](name) : name,
      version: holdfastVersion(),
      setup: listOf('a peer in each application process', !isUnencrypted && 'with secret', disk, features),
      acknowledged: `${STORED[persistence]} on ${majorityOf(machines)} of ${machines} peers`,
      persistence,
    }),
    unavailable: () => undefined,
    start: (site) => configure(site, persistence, variant),
  };
}

/** Returns holdfast without peers. All application processes open the same directory, as workers on one machine do. */
export function singleHoldfast(persistence: Exclude<Persistence, 'memory'>): Contender {
  return {
    ...holdfast(persistence),
    describe: () => ({
      name: `holdfast, one machine, ${STORED[persistence]}`,
      version: holdfastVersion(),
      setup: `a store with no peers, with dir, fsync: '${persistence}'`,
      acknowledged: `${STORED[persistence]} on one machine`,
      persistence,
    }),
    async start(site) {
      const address = await site.newAddress(site.names[0] ?? '');
      const options = { ...diskOptions(site, persistence), ...(site.needs.port && { resp: address }) };
      const connection = () => ({ kind: 'holdfast', options }) as const;
      return { ...(await configure(site, 'memory', {})), connection, address: () => address };
    },
  };
}

/** `holdfast serve` on the first machine, with a light client in each application process. */
export const servedHoldfast: Contender = {
  ...singleHoldfast('always'),
  isEmbedded: false,
  describe: (machines) => ({
    ...singleHoldfast('always').describe(machines),
    name: `holdfast, serve with light clients, ${STORED.always}`,
    setup: 'holdfast serve with dir; light clients over TCP',
  }),
  async start(site) {
    const [machine = ''] = site.names;
    const address = await site.newAddress(machine);
    const cli = fileURLToPath(new URL('cli/main.js', this.build ?? OWN_BUILD));
    const flags = ['--dir', site.newDirectory(), '--resp-port', String(address.port)];
    const server = site.spawn(machine, [process.execPath, cli, 'serve', ...flags]);
    return {
      connection: () => ({ kind: 'holdfast', options: { connect: `${address.host}:${address.port}` } }),
      address: () => address,
      processes: (name) => (name === machine ? [server] : []),
      restore: async () => {},
    };
  },
};
