/** Runs a measurement on every installed system. */
import type { Context } from '../../harness/question.ts';
import { BASELINES } from '../../harness/result.ts';
import type { Contender } from '../../systems/contender.ts';
import { Deployment } from '../../systems/deployment.ts';
import { CONTENDERS, type ContenderName, EVERYSEC_PAIR, SINGLE_PAIR } from '../../systems/index.ts';
import type { Needs } from '../../systems/site.ts';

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
  /** Whether the turn runs only in the first round, to save time. */
  readonly runsOnce?: boolean;
  measure(deployment: Deployment): Promise<void>;
}

const nameOfTurn = ({ contender, label }: Turn): string =>
  label === undefined ? nameOf(contender) : `${nameOf(contender)}, ${label}`;

/** Returns the turns that `--only` selects, and reports an empty selection as missing. */
function selectTurns(context: Context, turns: readonly Turn[]): readonly Turn[] {
  const { only } = context;
  if (only.length === 0 || turns.length === 0) return turns;
  const selected = turns.filter((turn) => only.some((text) => nameOfTurn(turn).includes(text)));
  const flags = only.map((text) => `--only "${text}"`).join(' ');
  if (selected.length === 0) context.missing(flags, `matches none of: ${turns.map(nameOfTurn).join('; ')}`);
  return selected;
}

/**
 * Runs the turns sequentially, so that systems don't compete for CPU. With several `rounds`, the systems are
 * interleaved so that a temporary slowdown of the machine affects them all. Two builds get at least two rounds.
 */
export async function takeTurns(context: Context, turns: readonly Turn[], rounds = 1): Promise<void> {
  const length = Math.max(rounds, context.otherBuild === undefined ? 1 : 2);
  const selected = selectTurns(context, turns);
  const repeated = selected.filter(({ runsOnce }) => !runsOnce);
  const all = Array.from({ length }, (_, round) => (round === 0 ? selected : repeated)).flat();
  for (const [at, turn] of all.entries()) {
    const { contender, needs, measure } = turn;
    const name = nameOfTurn(turn);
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

/** The systems to compare, by the number of application processes. */
export type Setups = Readonly<Record<number, readonly ContenderName[]>>;

const BOTH_POLICIES = [...SINGLE_PAIR, ...EVERYSEC_PAIR];

/** One process and four workers on one directory, with both `fsync` policies. */
export const WORKERS: Setups = { 1: BOTH_POLICIES, 4: BOTH_POLICIES };

/** The part of {@link WORKERS} that a smoke test needs. */
export const FEW_WORKERS: Setups = { 1: EVERYSEC_PAIR, 4: ['singleHoldfastOnDisk'] };

/** Returns a string such as "4 processes". */
export const processesOf = (count: number): string => (count === 1 ? '1 process' : `${count} processes`);

/** Gives each setup a turn. Only the systems that sync each write, which is the default, repeat theirs. */
export function measureSetups(
  context: Context,
  setups: Setups,
  measure: Turn['measure'],
  rounds = 1,
): Promise<void> {
  const turns = Object.entries(setups).flatMap(([processes, names]) => {
    const machines = Number(processes);
    return available(context, names).map((contender) => ({
      contender,
      needs: { machines },
      label: processesOf(machines),
      runsOnce: contender.describe(machines).persistence !== 'always',
      measure,
    }));
  });
  return takeTurns(context, turns, rounds);
}
