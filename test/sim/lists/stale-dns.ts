/** Scenarios for orderly stops while DNS is out of date (rules C13 and C17 to C19). */
import { TIMERS } from '../../../src/raft/limits.ts';
import { checkConnectedMajority } from '../checkers/stops.ts';
import { check } from '../checkers/violation.ts';
import type { Peer } from '../peer.ts';
import type { Swarm } from '../swarm.ts';
import { LAG_MS, scenario } from './scenarios.ts';
import type { Play, Script } from './script.ts';

type Three = [Peer, Peer, Peer];

/** The TTL of CoreDNS in a cluster of kubeadm. */
const COREDNS_TTL_MS = 30_000;

/** Three named peers with directories. A new process first gets the addresses of the start of the schedule. */
function statefulSet(hostNames: { ttlMs: number; hasNat?: boolean }, play: Play): Partial<Swarm> {
  const start: Play = async ({ deployment }) => {
    deployment.names.lagOf = () => 0.99;
    for (const slot of [1, 2, 3]) deployment.add({ slot });
  };
  const lists = { isFixed: true, isFaultless: true, hostNames, start, play };
  return scenario(lists, { withoutDirectory: 0, timers: TIMERS });
}

/** Restarts the two followers, so that each has only the old address of the other one. The second one may not be open yet. */
async function restartFollowers(script: Script): Promise<Three> {
  const [leader, first, second] = script.byRole as Three;
  await script.opened([await script.restart(first)]);
  await script.restart(second);
  await script.wait(500);
  return [leader, first, second];
}

/** Behind NAT, the followers can only wait for their caches to expire. */
const BEHIND_NAT = { ttlMs: LAG_MS, hasNat: true };

export const STALE_DNS_SCENARIOS = {
  /** The leader tells each follower where the other one is, so the rollout continues long before a cache expires. */
  learnedAddresses: statefulSet({ ttlMs: COREDNS_TTL_MS }, async (script) => {
    const { world } = script;
    const [leader, ...followers] = await restartFollowers(script);
    await script.opened(followers);
    await script.untilSafe(leader);
    check(world.scheduler.now < COREDNS_TTL_MS / 3, 'prompt rollout', () => 'it has waited for a DNS cache');
    await script.restart(leader);
    await script.wait(1_000, () => world.leader(0) !== undefined);
    check(world.leader(0) !== undefined, 'prompt rollout', () => 'writes pause for more than a second');
  }),
  /** The platform asks the leader, and kills it. */
  askedWhileSplit: statefulSet(BEHIND_NAT, async (script) => {
    const [leader] = await restartFollowers(script);
    await script.untilSafe(leader);
  }),
  /** The platform only calls `close()`. */
  closedWhileSplit: statefulSet(BEHIND_NAT, async (script) => {
    const [leader] = await restartFollowers(script);
    await script.restart(leader);
  }),
  /** The platform only waits until the followers are ready. */
  readyWhileSplit: statefulSet(BEHIND_NAT, async (script) => {
    const [leader, ...followers] = await restartFollowers(script);
    await script.opened(followers);
    checkConnectedMajority(script.world, leader, 'open()');
  }),
  /** DNS keeps serving its last list, for much longer than `listLagMs`. */
  frozenList: scenario({
    play: async (script) => {
      const { deployment, world } = script;
      const old = deployment.listed;
      deployment.names.visibleTo = (_, all) =>
        world.isCalm ? all : all.filter((address) => old.includes(deployment.at(address) as Peer));
      const added = deployment.add();
      await script.wait(7_000);
      check(!added.process?.isOpen, 'ready means listed', () => `${added.id} cannot get a vote`);
    },
  }),
  /** All processes get SIGTERM together. Their replacements start later, and DNS shows them later still. */
  allDeleted: scenario(
    {
      lagMs: LAG_MS,
      lags: 'cached',
      isFaultless: true,
      play: async (script) => {
        const { deployment, world } = script;
        const old = deployment.listed;
        await script.write(script.byRole[0] as Peer, 5);
        world.scheduler.after(2_000, () => {
          for (const _ of old) deployment.add();
        });
        await script.close(old);
        const terms = world.truths.map((_, shard) => deployment.listed[0]?.driver(shard)?.raft.term ?? 0);
        check(
          Math.max(...terms) < 10,
          'few elections',
          () => `the closing peers have reached terms ${terms}`,
        );
      },
    },
    { shards: 2 },
  ),
} as const satisfies Readonly<Record<string, Partial<Swarm>>>;
