/** The orderly deployments of a platform that only waits for `open()` and `close()`. No call may fail in them. */
import type { Play } from './script.ts';

const SCALED_UP = 10;

/** The rolling update of a StatefulSet: each named process restarts when the previous one is open, and it is safe to stop. */
export const restartInTurn: Play = async (script) => {
  for (const old of script.deployment.listed.toReversed()) {
    await script.untilSafe(old);
    await script.opened([await script.restart(old)]);
  }
};

/** For discovered processes. */
export const ROLLOUTS = {
  /** Each old process closes as soon as one new process is open. */
  oneAtATime: async (script) => {
    for (const old of script.world.random.shuffle(script.deployment.listed)) {
      await script.open(1);
      await script.close([old]);
    }
  },
  /** All new processes open, and then all old ones close together. */
  allAtOnce: async (script) => {
    const old = script.deployment.listed;
    await script.open(old.length);
    await script.close(old);
  },
  /** After its first step, a rollout is taken back. The second new process closes wherever its `open()` is by then. */
  rolledBack: async (script) => {
    const { world, deployment } = script;
    const old = world.random.pick(deployment.listed);
    const first = await script.open(1);
    await script.close([old]);
    const second = deployment.add();
    await script.wait(world.random.between(0, world.random.pick([30, 1.5 * deployment.swarm.lagMs])));
    await script.close([second]);
    await script.open(1);
    await script.close(first);
  },
  /** An autoscaler adds processes, and later closes any of them together. */
  scaling: async (script) => {
    const { world, deployment } = script;
    const added = await script.open(SCALED_UP - deployment.listed.length);
    await script.close(world.random.shuffle(deployment.listed).slice(0, added.length));
  },
} as const satisfies Readonly<Record<string, Play>>;
