/** Shows the progress of a round: redrawn in place on a terminal, and otherwise as a line every few seconds. */
import logUpdate from 'log-update';
import { formatNumber } from '../../bench/report/format.ts';
import { nowMs } from './history.ts';
import type { Round } from './run.ts';

const REDRAW_MS = 200;
const LINE_MS = 5_000;
const BAR_WIDTH = 30;

/** Returns the numbers of faults, moves and replies of a round, in words. */
export function countsOf({ faults, moves, replies }: Round): string {
  const moved = moves === undefined ? '' : ` ${moves} moves,`;
  return `${faults.size} faults,${moved} ${formatNumber(replies.write)} writes, ${formatNumber(replies.read)} reads`;
}

const elapsedOf = ({ history }: Round): number => (nowMs() - history.zeroMs) / 1_000;

function screenOf(round: Round): string {
  const filled = Math.round(Math.min(1, elapsedOf(round) / round.options.seconds) * BAR_WIDTH);
  const bar = '█'.repeat(filled).padEnd(BAR_WIDTH, '░');
  const present = [...round.faults].filter(({ endedMs }) => endedMs === undefined);
  const machines = round.names.map((name) => {
    const kinds = present.filter(({ peer }) => peer === name).map(({ kind }) => kind);
    return `  machine ${name}: ${kinds.join(', ') || '-'}`;
  });
  const head = `  ${bar} ${Math.floor(elapsedOf(round))} s, ${round.phase}`;
  return [head, `  ${countsOf(round)}`, ...machines].join('\n');
}

/** Shows `round` until the result is disposed. */
export function showProgress(round: Round): Disposable {
  const isTerminal = process.stdout.isTTY && process.env.TERM !== 'dumb';
  const printLine = () =>
    console.log(`  ${Math.floor(elapsedOf(round))} s, ${round.phase}: ${countsOf(round)}`);
  const timer = isTerminal
    ? setInterval(() => logUpdate(screenOf(round)), REDRAW_MS)
    : setInterval(printLine, LINE_MS);
  return {
    [Symbol.dispose]() {
      clearInterval(timer);
      if (!isTerminal) return;
      logUpdate.clear();
      logUpdate.done();
    },
  };
}
