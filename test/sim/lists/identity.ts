/** Scenarios for the rules of identity (I5, I6 and I9): reused addresses, copied directories and killed pods. */
import { readdirSync } from 'node:fs';
import { HoldfastError } from '../../../src/base/errors.ts';
import { limits } from '../../../src/base/limits.ts';
import { lostName } from '../../../src/disk/lost-files.ts';
import { check } from '../checkers/violation.ts';
import type { VirtualLink } from '../link.ts';
import type { Peer } from '../peer.ts';
import type { Swarm } from '../swarm.ts';
import type { Neighbour } from './neighbour.ts';
import { LAG_MS, PLAIN, ROLL_CALL_MS, scenario, writeAmong } from './scenarios.ts';
import { Script } from './script.ts';

type Three = [Peer, Peer, Peer];

/** Makes the next probe of a process take as long as a handshake may. */
function delayNextProbe({ process }: Peer, fails: boolean): void {
  const link = process?.link as VirtualLink;
  const probe = link.probe.bind(link);
  link.probe = async (address) => {
    link.probe = probe;
    await new Promise<void>((resolve) => process?.after(limits.linkHandshakeMs, 'io', resolve));
    if (fails) throw new HoldfastError('IO', 'the probe has timed out');
    return probe(address);
  };
}

/**
 * A successor advertises another spelling of its listed address, and catches up before a follower has probed that address.
 * `open()` must wait for the probe, or a rollout would stop the next voter too early (rules I5, C13). If the probe fails,
 * the successor opens as a spare, and the next probe earns it the vote.
 */
function respelledSuccessor(probeFails: boolean): Partial<Swarm> {
  return scenario({
    isFixed: true,
    play: async (script) => {
      const { deployment } = script;
      const [, follower, old] = script.byRole as Three;
      await script.close([old]);
      delayNextProbe(follower, probeFails);
      const successor = deployment.add({ ...deployment.specOf(old), alias: 'alias.test:7000' });
      await script.wait(limits.linkHandshakeMs - 100);
      check(successor.driver(0)?.isReady === true, 'liveness', () => `${successor.id} has not caught up`);
      check(!successor.process?.isOpen, 'ready means voting', () => `${successor.id} opens during a probe`);
      await script.opened([successor]);
      if (probeFails) check(!successor.votes(0), 'liveness', () => `${successor.id} waits for a retry`);
      else check(successor.votes(0), 'ready means voting', () => `${successor.id} is ready as a spare`);
      await script.require(() => (successor.votes(0) ? undefined : `${successor.id} gets no vote`));
    },
  });
}

/** A single voter whose addresses are always reused. */
const SMALL = { processes: 1, voters: 1, lagMs: LAG_MS, reuse: 1 } as const;

const neighbourOf = ({ world }: Script) => new Script(world, world.neighbour as Neighbour);

/** Lets both applications run with one process each, until even the oldest answers of their lists show that. */
async function startBoth(script: Script): Promise<[Script, Peer, Peer]> {
  const blog = neighbourOf(script);
  const [theirs] = (await blog.open(1)) as [Peer];
  await script.wait(LAG_MS);
  return [blog, script.deployment.listed[0] as Peer, theirs];
}

export const IDENTITY_SCENARIOS = {
  /**
   * Both applications have a function in `peers`. The blog's process dies, and the shop's new voter gets its address. The
   * list of the blog's next process then contains nothing but that address.
   */
  reusedAddress: scenario({
    ...SMALL,
    neighbour: { ...PLAIN, ...SMALL, reuse: 0 },
    play: async (script) => {
      const [blog, old, theirs] = await startBoth(script);
      script.deployment.names.lagOf = () => 0;
      blog.crash(theirs);
      await script.open(1);
      await script.close([old]);
      await blog.open(1);
    },
  }),
  /** The applications have different DNS names. Each replaces its process, and gets the previous address of the other. */
  swappedAddresses: scenario({
    ...SMALL,
    dnsName: 'shop',
    neighbour: { ...PLAIN, ...SMALL, dnsName: 'blog' },
    play: async (script) => {
      const [blog, old, theirs] = await startBoth(script);
      script.deployment.names.lagOf = () => 0;
      blog.crash(theirs);
      await script.open(1);
      script.deployment.names.lagOf = undefined;
      await script.close([old]);
      await blog.open(1);
    },
  }),
  /** The shop's list still has the address of a dead member, at which a member of the blog with the same name starts. */
  staleFixedEntry: scenario({
    isFixed: true,
    neighbour: { ...PLAIN, isFixed: true },
    play: async (script) => {
      const blog = neighbourOf(script);
      const dead = script.deployment.listed[2] as Peer;
      script.crash(dead);
      const started = [3, 4, 5].map((slot) => blog.deployment.add({ slot, slots: [3, 4, 5] }));
      await blog.opened(started);
      blog.crash(...started);
      script.deployment.replace(dead);
    },
  }),
  /** A copy of a member's directory starts elsewhere. At first it reaches all members except the original. */
  clonedMember: scenario(
    {
      isFixed: true,
      neighbour: { ...PLAIN, isFixed: true },
      play: async (script) => {
        const neighbour = script.world.neighbour as Neighbour;
        const [original] = script.deployment.listed as Three;
        await script.wait(1_000);
        const clone = neighbour.clone(original, { slot: 1, slots: [1, 2, 3], listen: '10.0.9.9:7000' });
        await script.wait(1_000);
        neighbour.cut(clone, original);
        neighbour.replace(clone);
        await writeAmong(script, script.deployment.listed);
        neighbour.heal();
        await script.require(() => (clone.isAlive ? 'the copy does not stop' : undefined));
      },
    },
    { withoutDirectory: 0 },
  ),
  /** A member restarts without its log. `open()` starts again, and the member returns under a new id (rule C10). */
  repairedMember: scenario(
    {
      isFixed: true,
      play: async (script) => {
        const { deployment, world } = script;
        const damaged = world.random.pick(deployment.listed);
        await writeAmong(script, deployment.listed);
        script.crash(damaged);
        damaged.loseLog(0);
        deployment.replace(damaged);
        await script.require(() => (damaged.isGone ? undefined : `${damaged.id} does not start a repair`));
        await script.opened(deployment.running);
        const files = readdirSync((deployment.running.at(-1) as Peer).disk.dir);
        check(
          files.some((name) => lostName.test(name)),
          'repair',
          () => `the old files are not among ${files}`,
        );
      },
    },
    { withoutDirectory: 0 },
  ),
  /** A rollout kills each pod together with its directory, as soon as the previous successor is ready. */
  killedInRollout: scenario(
    {
      play: async (script) => {
        for (const old of script.deployment.listed) {
          script.crash(old);
          old.isGone = true;
          await script.wait(50);
          const [successor] = (await script.open(1)) as [Peer];
          check(successor.votes(0), 'ready means voting', () => `${successor.id} is ready as a spare`);
        }
      },
    },
    { withoutDirectory: 0 },
  ),
  slowAliasProbe: respelledSuccessor(false),
  failedAliasProbe: respelledSuccessor(true),
  /** A voter is partitioned from the others, and its list shrinks to itself, which violates rule M5. */
  shrunkenList: scenario({
    play: async (script) => {
      const { deployment, world } = script;
      const [first, second, lone] = script.byRole as Three;
      deployment.names.visibleTo = (peer, all) =>
        peer === lone && !world.isCalm ? all.filter((address) => deployment.at(address) === lone) : all;
      deployment.isolate(lone);
      await writeAmong(script, [first, second]);
      await script.wait(2 * ROLL_CALL_MS);
    },
  }),
} as const satisfies Readonly<Record<string, Partial<Swarm>>>;
