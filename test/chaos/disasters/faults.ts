/** What happens to a cluster before its disaster. The kill of all processes can interrupt each of these faults. */
import type { SeededRandom } from '../../support/random.ts';
import { type DoomedCluster, INTERVAL_MS, type Kind } from './cluster.ts';

type Fault = (cluster: DoomedCluster, random: SeededRandom) => Promise<void>;

/** Returns the leader of a random shard, as the last status names it. */
function someLeader({ status, site }: DoomedCluster, random: SeededRandom): string {
  const shard = random.below(site.kind.options.shards ?? 1);
  return status?.shards[shard]?.leader ?? site.kind.names[0] ?? '';
}

/** The faults, by the names under which they are counted. */
export const FAULTS = {
  'outages of the archive': (cluster, random) =>
    cluster.duringOutage(async () => {
      cluster.access.cut(random.once(2));
      await cluster.sleep(random.below(4 * INTERVAL_MS));
      cluster.access.heal();
    }),
  'kills of a leader': (cluster, random) => cluster.restart(someLeader(cluster, random), random.below(300)),
  /** The others notice a pause later than a kill, and that can take more than this short interval. */
  'pauses of a leader': (cluster, random) =>
    cluster.duringOutage(async () => {
      const { process } = cluster.instance(someLeader(cluster, random));
      process.signal('SIGSTOP');
      await cluster.sleep(INTERVAL_MS + random.below(2 * INTERVAL_MS));
      process.signal('SIGCONT');
    }),
  /** A single store uploads nothing while its only process is down. */
  'restarts of a single store': (cluster) =>
    cluster.duringOutage(() => cluster.restart(cluster.site.kind.names[0] ?? '', 0)),
  /** The shards of the member move to the others, and some move back. */
  'changes of the members': async (cluster, random) => {
    const [name = '', caller = ''] = random.shuffled(cluster.site.kind.names);
    for (const method of ['remove', 'add'])
      await cluster
        .instance(caller)
        .process.ask('changeMembers', method, name)
        .catch((error) => {
          // On a busy host the call can give up, while the recorded change continues.
          if (error.code !== 'TIMEOUT') throw error;
        });
  },
} satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

/** Picks the faults of a round. At most one of them affects processes, so that no shard loses its majority. */
export function pickFaults({ names, durable, options }: Kind, random: SeededRandom): FaultName[] {
  const faults: FaultName[] = [];
  if (random.once(3)) faults.push('outages of the archive');
  if (names.length === 1)
    return durable && random.once(3) ? [...faults, 'restarts of a single store'] : faults;
  if (options.copies !== undefined && !random.once(3)) return [...faults, 'changes of the members'];
  if (random.once(2)) faults.push(random.once(4) ? 'pauses of a leader' : 'kills of a leader');
  return faults;
}
