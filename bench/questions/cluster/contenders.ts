/** Runs a measurement on every installed system. */
import type { Context } from '../../harness/question.js';
import { BASELINES } from '../../harness/result.js';
import type { Contender } from '../../systems/contender.js';
import { Deployment } from '../../systems/deployment.js';
import { CONTENDERS, type ContenderName } from '../../systems/index.js';
import type { Needs } from '../../systems/site.js';

/** Returns the name of a system in messages. */
export const nameOf = (contender: Contender): string => contender.describe(3).name;

/** Returns `contender`, followed by the same configuration of the other build if it is holdfast. */
function inEachBuild(contender: Contender, build: string | undefined): Contender[] {
  const name = BASELINES['other build'](nameOf(contender));
  if (build === undefined || name === nameOf(contender)) return [contender];
  return [
    contender,
    { ...contender, build, describe: (machines) => ({ ...contender.describe(machines), name }) },
  ];
}

/** Returns the systems that can run, and reports the rest as missing. */
export function available(
  context: Context,
  names: readonly ContenderName[],
  needsDataTypes = false,
): Contender[] {
  return names
    .flatMap((name) => inEachBuild(CONTENDERS[name], context.otherBuild))
    .filter((contender) => {
      const isUnfit = needsDataTypes && !contender.hasDataTypes;
      const reason = isUnfit ? 'does not support Redis data types and commands' : contender.unavailable();
      if (reason !== undefined) context.missing(nameOf(contender), reason);
      return reason === undefined;
    });
}

/** One measurement on newly started processes. */
export interface Turn {
  readonly contender: Contender;
  readonly needs?: Needs;
  /** Distinguishes the turns of one system in messages. */
  readonly label?: string;
  measure(deployment: Deployment): Promise<void>;
}

/**
 * Runs the turns sequentially, so that systems don't compete for CPU. With several `rounds`, the systems are
 * interleaved so that a temporary slowdown of the machine affects them all. Two builds get at least two rounds.
 */
export async function takeTurns(context: Context, turns: readonly Turn[], rounds = 1): Promise<void> {
  const length = Math.max(rounds, context.otherBuild === undefined ? 1 : 2);
  const all = Array.from({ length }, () => turns).flat();
  for (const [at, { contender, needs, label, measure }] of all.entries()) {
    const name = label === undefined ? nameOf(contender) : `${nameOf(contender)}, ${label}`;
    context.progress(name, at / all.length);
    await context.attempt(name, async () => {
      await using deployment = await Deployment.start(contender, context.scratch, needs);
      await measure(deployment);
    });
  }
}

/** Gives each available system the same turn. */
export function measureEach(
  context: Context,
  names: readonly ContenderName[],
  turn: Omit<Turn, 'contender'>,
  rounds = 1,
): Promise<void> {
  const turns = available(context, names).map((contender) => ({ ...turn, contender }));
  return takeTurns(context, turns, rounds);
}
