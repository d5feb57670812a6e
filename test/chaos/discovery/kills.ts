/** Kills of voters at random moments: alone, during a rollout, or during another fault. */
import { setTimeout as sleep } from 'node:timers/promises';
import { nowMs } from '../history.ts';
import { type DiscoveredCluster, type Instance, POOL, VOTERS } from './cluster.ts';
import { type Change, ROLLOUTS } from './rollouts.ts';

/** The machines of the name servers. */
export const NAME_SERVERS = ['dns1', 'dns2'];

/** The kill comes within this time after the start of a rollout or a fault. */
const KILL_WITHIN_MS = 3_000;
/** The platform starts the next processes within this time after a kill. */
const RESTART_WITHIN_MS = 1_000;
/** A fault lasts up to this time after the kill. A roll call that wrongly overlooks a process needs about half of it. */
const FAULT_MS = 9_000;

/** Begins a fault that spares `witness` from pauses, and returns the function that ends it. */
type Disturbance = (cluster: DiscoveredCluster, witness: Instance) => Promise<() => unknown>;

const DISTURBANCES: Readonly<Record<string, Disturbance>> = {
  /** The machines that are still free are divided too, so new processes start on both sides. */
  async 'a partition'({ site: { machines, random, platform } }) {
    const side = POOL.filter(() => random.once(2));
    platform.note(`cut off: ${side.map((machine) => machines.host(machine)).join(' ')}`);
    await machines.partition(
      side,
      POOL.filter((machine) => !side.includes(machine)),
    );
    return () => machines.heal();
  },

  async 'a pause'({ site: { random, platform }, open }, witness) {
    const paused = random.shuffled(open.filter((other) => other !== witness)).slice(0, 1 + random.below(2));
    platform.note(`pause of ${paused.map(({ tag }) => tag).join(', ')}`);
    for (const { process } of paused) process.signal('SIGSTOP');
    return () => paused.map(({ process }) => process.signal('SIGCONT'));
  },

  async 'silent name servers'({ site: { machines, random } }) {
    await machines.partition(NAME_SERVERS.slice(random.below(NAME_SERVERS.length)), POOL);
    return () => machines.heal();
  },

  async 'a name without records'({ site: { nameServers } }) {
    for (const server of nameServers) server.isEmpty = true;
    return () => {
      for (const server of nameServers) server.isEmpty = false;
    };
  },
};

/**
 * Kills up to `count` of the voters that `witness` knows, and returns them. Without `dir`, one open process is always
 * left, because otherwise no data would remain to be judged.
 */
export async function killVoters(
  cluster: DiscoveredCluster,
  count: number,
  witness = cluster.open.at(-1) as Instance,
): Promise<Instance[]> {
  const { random, durable } = cluster.site;
  const voters = random.shuffled(await cluster.voters(witness)).slice(0, count);
  const spared = durable || cluster.open.some((one) => !voters.includes(one)) ? undefined : cluster.open[0];
  const victims = voters.filter((one) => one !== spared);
  if (victims.length > 1) cluster.hasLostMajority = true;
  if (victims.length > 1 && !durable) {
    const survives = (one: Instance) => ['opening', 'open'].includes(one.state) && !victims.includes(one);
    const tagsOf = (instances: Instance[]) => new Set(instances.map(({ tag }) => tag));
    cluster.losses.push({
      atMs: nowMs(),
      survivors: tagsOf(cluster.instances.filter(survives)),
      gone: tagsOf(cluster.instances.filter((one) => !survives(one))),
    });
  }
  await cluster.kill(victims);
  return victims;
}

/** With `dir`, the directories of `victims` return at new addresses. Without it, new processes take their place. */
async function restart(cluster: DiscoveredCluster, victims: readonly Instance[]): Promise<void> {
  await sleep(cluster.site.random.below(RESTART_WITHIN_MS));
  await Promise.all(victims.map(({ dir }) => cluster.start(dir)));
}

async function killDuring(cluster: DiscoveredCluster, count: number, change: Change): Promise<void> {
  const kill = async () => {
    await sleep(cluster.site.random.below(KILL_WITHIN_MS));
    await restart(cluster, await killVoters(cluster, count));
  };
  await Promise.all([change(cluster), kill()]);
}

async function killWith(cluster: DiscoveredCluster, count: number, disturb: Disturbance): Promise<void> {
  const { random, platform } = cluster.site;
  const witness = random.pick(cluster.open);
  cluster.beginOutage();
  const end = await disturb(cluster, witness);
  await sleep(random.below(KILL_WITHIN_MS));
  const victims = await killVoters(cluster, count, witness);
  const endLater = async () => {
    await sleep(random.below(FAULT_MS));
    await end();
    platform.note('the fault has ended');
  };
  await Promise.all([restart(cluster, victims), endLater()]);
}

/** What else happens around a kill, by name. */
const CIRCUMSTANCES = Object.entries<(cluster: DiscoveredCluster, count: number) => Promise<void>>({
  nothing: (cluster, count) => killDuring(cluster, count, async () => {}),
  ...Object.fromEntries([
    ...Object.entries(ROLLOUTS).map(([name, rollout]) => [
      `a rollout, ${name}`,
      (cluster: DiscoveredCluster, count: number) => killDuring(cluster, count, rollout),
    ]),
    ...Object.entries(DISTURBANCES).map(([name, disturb]) => [
      name,
      (cluster: DiscoveredCluster, count: number) => killWith(cluster, count, disturb),
    ]),
  ]),
});

/**
 * Kills one, two or all voters, and waits until the cluster has returned. Any 24 consecutive values of `step` give each
 * number of kills in each circumstance.
 */
export async function killAndRecover(cluster: DiscoveredCluster, step: number): Promise<void> {
  const count = 1 + (step % VOTERS);
  const [name, kill] = CIRCUMSTANCES[step % CIRCUMSTANCES.length] as (typeof CIRCUMSTANCES)[number];
  // The data outlives all voters only on a process without a vote.
  cluster.size = VOTERS + (count === VOTERS ? 1 : 0) + cluster.site.random.below(2);
  await cluster.recover();
  await cluster.timed(`kill of ${count} of ${VOTERS} voters`, async () => {
    cluster.site.platform.note(`circumstance: ${name}`);
    await kill(cluster, count);
    await cluster.recover();
  });
}
