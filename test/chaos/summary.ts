/** What the page shows of a round. A history has hundreds of thousands of calls, so a long run keeps only this. */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { formatNumber } from '../../bench/report/format.ts';
import { AT_OPEN, type Call, isOk, nowMs } from './history.ts';
import type { Judgement } from './judge.ts';
import type { Round } from './run.ts';

/** The calls that began in this time form one point of a plot. */
export const SLICE_MS = 250;
/** The text of an error is cut to this number of characters. */
const ERROR_LENGTH = 60;

/** The calls of one kind that began on one machine in one slice of time. */
export interface Slice {
  readonly peer: string;
  readonly kind: Call['kind'];
  /** Since the start of the round, like all times of a summary. */
  readonly seconds: number;
  /** Of the calls with a reply. NaN if there was none. */
  readonly medianMs: number;
  readonly longestMs: number;
  readonly failed: number;
}

/** The calls of one way, such as `mget`. */
export interface WayTotals {
  readonly kind: Call['kind'];
  /** Of the calls with a reply. */
  readonly microseconds: RecordableHistogram;
  refused: number;
  unknown: number;
}

/** A finished round. */
export interface Summary
  extends Pick<
    Round,
    | 'options'
    | 'names'
    | 'moves'
    | 'setup'
    | 'problems'
    | 'gaps'
    | 'replies'
    | 'leaseReads'
    | 'pageReads'
    | 'elections'
    | 'healMs'
  > {
  /** The errors of the failed calls with their numbers, in words. */
  readonly errors: string;
  readonly readsBehindSlowWrites: number;
  readonly judgement: Judgement;
  /** Whether the final values were read. If not, a lost write shows only if a later call has missed it. */
  readonly isComplete: boolean;
  readonly faults: readonly { kind: string; peer: string; from: number; to: number }[];
  readonly slices: readonly Slice[];
}

/** Adds the calls of a round to the totals of a run, which are by way. */
export function addToTotals(totals: Map<string, WayTotals>, { history }: Round): void {
  for (const { way, kind, outcome, beganMs, endedMs } of history.calls) {
    const total = totals.get(way) ?? { kind, microseconds: createHistogram(), refused: 0, unknown: 0 };
    totals.set(way, total);
    if (outcome === 'ok') total.microseconds.record(Math.max(1, Math.round((endedMs - beganMs) * 1_000)));
    else total[outcome]++;
  }
}

function slicesOf({ history }: Round): Slice[] {
  const groups = new Map<string, Pick<Slice, 'peer' | 'kind' | 'seconds'> & { calls: Call[] }>();
  for (const call of history.calls) {
    if (call.way === AT_OPEN) continue;
    const { peer, kind } = call;
    const seconds = (Math.floor((call.beganMs - history.zeroMs) / SLICE_MS) * SLICE_MS) / 1_000;
    const name = `${peer} ${kind} ${seconds}`;
    const group = groups.get(name) ?? { peer, kind, seconds, calls: [] };
    groups.set(name, group);
    group.calls.push(call);
  }
  return [...groups.values()].map(({ calls, ...place }) => {
    const ms = Float64Array.from(calls.filter(isOk), (call) => call.endedMs - call.beganMs).sort();
    const [medianMs = Number.NaN, longestMs = Number.NaN] = [ms[ms.length >> 1], ms.at(-1)];
    return { ...place, medianMs, longestMs, failed: calls.length - ms.length };
  });
}

function errorsOf({ history }: Round): string {
  const counts = new Map<string, number>();
  for (const { error } of history.calls) {
    if (error === undefined) continue;
    // The messages of one kind differ in their times and addresses.
    const text = error.replace(/\d+/g, 'N').slice(0, ERROR_LENGTH);
    counts.set(text, (counts.get(text) ?? 0) + 1);
  }
  const sorted = [...counts].sort(([, a], [, b]) => b - a);
  return sorted.map(([text, count]) => `${formatNumber(count)} × ${text}`).join('; ') || 'none';
}

/** Returns the summary of a round that has ended. */
export function summarize(round: Round, judgement: Judgement): Summary {
  const { options, setup, problems, gaps, replies, leaseReads, elections, healMs, history } = round;
  const seconds = (ms: number) => (ms - history.zeroMs) / 1_000;
  const faults = [...round.faults].map(({ kind, peer, beganMs, endedMs = nowMs() }) => {
    return { kind, peer, from: seconds(beganMs), to: seconds(endedMs) };
  });
  const isComplete = [...history.keys.values()].some(({ final }) => final !== undefined);
  const slices = slicesOf(round);
  return {
    options,
    names: round.names,
    moves: round.moves,
    setup,
    problems,
    gaps,
    errors: errorsOf(round),
    replies,
    leaseReads,
    pageReads: round.pageReads,
    readsBehindSlowWrites: history.readsBehindSlowWrites,
    elections,
    healMs,
    judgement,
    isComplete,
    faults,
    slices,
  };
}

/** Returns the number of violations of each kind, such as "3 × lost write", and the first few of each kind. */
export function digestOf({ violations }: Judgement, examples: number): { counts: string[]; first: string[] } {
  const kinds = new Map<string, string[]>();
  for (const violation of violations) {
    const [, kind = ''] = violation.split(': ');
    const same = kinds.get(kind) ?? [];
    kinds.set(kind, same);
    same.push(violation);
  }
  return {
    counts: [...kinds].map(([kind, same]) => `${formatNumber(same.length)} × ${kind}`),
    first: [...kinds.values()].flatMap((same) => same.slice(0, examples)),
  };
}

/** Returns the result of each checker in words. */
export function findingsOf(judgement: Judgement): { own: string; porcupine: string } {
  const { keys, illegal, undecided } = judgement;
  const parts = [
    `${keys - illegal.length - undecided.length} of ${keys} keys linearizable`,
    ...(illegal.length > 0 ? [`${illegal.length} not linearizable`] : []),
    ...(undecided.length > 0 ? [`${undecided.length} undecided`] : []),
  ];
  return { own: digestOf(judgement, 0).counts.join(', ') || 'no violation', porcupine: parts.join(', ') };
}

/** Returns the command that runs a round with the same seed and options. */
export function commandOf({ options }: Summary): string {
  const { seed, seconds, target, harmless, starved, moves, workers, localReads } = options;
  const flags = [
    target === 'sentinel' && '--target sentinel',
    harmless && '--harmless',
    starved && '--starved',
    moves && '--moves',
    workers && '--workers',
    localReads && '--local-reads',
  ];
  return [`npm run torture -- --seed ${seed} --seconds ${seconds}`, ...flags.filter(Boolean)].join(' ');
}
