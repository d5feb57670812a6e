/** The orderly changes that a platform makes. None of them may fail a call or lose a write. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { DiscoveredCluster, Instance } from './cluster.ts';

/** The most processes that an autoscaler starts. */
const SCALED_SIZE = 10;

/** A change that begins with a sound cluster. It ends early if the cluster loses its majority. */
export type Change = (cluster: DiscoveredCluster) => Promise<void>;

/** Opens a new process for each of `old` before that one closes. Returns the new processes. */
async function replaceInTurn(cluster: DiscoveredCluster, old: readonly Instance[]): Promise<Instance[]> {
  const started: Instance[] = [];
  for (const instance of old) {
    if (!cluster.hasLostMajority) started.push(await cluster.start());
    if (!cluster.hasLostMajority) await cluster.close(instance);
  }
  return started;
}

/** The ways to replace the processes, by name. */
export const ROLLOUTS = {
  async 'one at a time'(cluster) {
    await replaceInTurn(cluster, cluster.open);
  },

  async 'all together'(cluster) {
    const old = cluster.open;
    await cluster.startMany(old.length);
    if (!cluster.hasLostMajority) await cluster.close(...old);
  },

  /** One process is replaced and a second new one is open. Then both new ones close, while the first old one is made up for. */
  async 'rolled back'(cluster) {
    const started = await replaceInTurn(cluster, [cluster.site.random.pick(cluster.open)]);
    if (!cluster.hasLostMajority) started.push(await cluster.start());
    if (!cluster.hasLostMajority) await Promise.all([cluster.start(), cluster.close(...started)]);
  },
} satisfies Record<string, Change>;

/**
 * The rolling update of a StatefulSet. Each named process closes when it is safe to stop, and restarts with its directory on
 * another machine. Packets to its old address are dropped. `beforeLastStart` runs when only new processes are left.
 */
export async function restartInTurn(
  cluster: DiscoveredCluster,
  beforeLastStart = async () => {},
): Promise<void> {
  const old = cluster.open.toReversed();
  for (const instance of old) {
    while (!(await instance.process.ask('safeToStop'))) await sleep(20);
    await cluster.close(instance);
    await cluster.site.machines.isolate(instance.machine);
    if (instance === old.at(-1)) await beforeLastStart();
    await cluster.start(instance.dir);
  }
}

/** Grows to ten processes, and closes random ones until the former number is left: together, or one after the other. */
export const scale: Change = async (cluster) => {
  const { random } = cluster.site;
  await cluster.startMany(SCALED_SIZE - cluster.size);
  const surplus = random.shuffled(cluster.open).slice(cluster.size);
  if (random.once(2)) await cluster.close(...surplus);
  else for (const instance of surplus) await cluster.close(instance);
};
