/** etcd: a member on each machine, which the application process on that machine uses. */
import { spawnSync } from 'node:child_process';
import { type Address, type Contender, majorityOf, type Servers } from './contender.ts';
import type { Site } from './site.ts';

/** The heartbeat matches holdfast's, with the shortest election timeout that etcd allows for it. */
const HEARTBEAT_MS = 50;
const ELECTION_MS = 5 * HEARTBEAT_MS;

const url = ({ host, port }: Address): string => `http://${host}:${port}`;

function version(): string | undefined {
  return /etcd Version: (\S+)/.exec(spawnSync('etcd', ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1];
}

async function start(site: Site): Promise<Servers> {
  const [peerAddress, address] = [await site.newAddresses(), await site.newAddresses()];
  const directories = new Map(site.names.map((name) => [name, site.newDirectory()]));
  const startMember = (name: string) =>
    site.spawn(name, [
      'etcd',
      `--name=${name}`,
      `--data-dir=${directories.get(name)}`,
      `--listen-peer-urls=${url(peerAddress(name))}`,
      `--initial-advertise-peer-urls=${url(peerAddress(name))}`,
      `--listen-client-urls=${url(address(name))}`,
      `--advertise-client-urls=${url(address(name))}`,
      `--initial-cluster=${site.names.map((member) => `${member}=${url(peerAddress(member))}`).join()}`,
      `--heartbeat-interval=${HEARTBEAT_MS}`,
      `--election-timeout=${ELECTION_MS}`,
      '--pre-vote=true',
      // The applications load their data in transactions of many keys.
      '--max-txn-ops=1000',
      '--logger=zap',
      '--log-level=error',
    ]);
  const members = new Map(site.names.map((name) => [name, startMember(name)]));
  return {
    connection: (name) => ({
      kind: 'etcd',
      url: url(address(name)),
      needs: site.needs,
    }),
    address,
    processes: (name) => [members.get(name) ?? []].flat(),
    async restore(name) {
      if (members.get(name)?.signalCode !== null) members.set(name, startMember(name));
    },
  };
}

/** etcd, which always syncs its log and reads linearizably. */
export const etcd: Contender = {
  isEmbedded: false,
  hasDataTypes: false,
  heartbeatMs: HEARTBEAT_MS,
  describe: (machines) => ({
    name: 'etcd',
    version: version() ?? '',
    setup: `a member on each machine, heartbeat ${HEARTBEAT_MS} ms, election timeout ${ELECTION_MS} ms, pre-vote; etcd3`,
    acknowledged: `synced to disk on ${majorityOf(machines)} of ${machines} members`,
    persistence: 'always',
  }),
  unavailable: () => (version() === undefined ? 'install etcd on the PATH (Debian: etcd-server)' : undefined),
  start,
};
