/** The conclusion of a result in words. Every verdict is computed from the samples, so a loss cannot be left out. */
import type { Answer, Result, Table } from '../harness/result.ts';
import { LEVEL, type Standing, standingsIn, type Verdict } from './comparison.ts';
import { byGroup, formatFactor, formatNumber } from './format.ts';

const LIST = new Intl.ListFormat('en');

/** The fault table columns that count guarantee violations, each with its noun. */
const VIOLATIONS = [
  ['lost', 'lost write'],
  ['duplicated', 'duplicated write'],
  ['stale', 'stale read'],
] as const;

/** The headings under which the questions are listed, in this order. */
const OUTCOMES = {
  better: 'Where holdfast is better',
  worse: 'Where holdfast is worse',
  mixed: 'Where results are mixed',
  open: 'Where the systems are tied, or there are too few samples',
} as const;

const counted = (count: number, noun: string): string =>
  `${formatNumber(count)} ${noun}${count === 1 ? '' : 's'}`;

const standingsOf = ({ figures }: Answer): Standing[] =>
  figures.flatMap((figure) => (figure.kind === 'bars' ? standingsIn(figure) : []));

const withVerdict = (standings: readonly Standing[], wanted: Verdict): Standing[] =>
  standings.filter(({ verdict }) => verdict === wanted);

/** Returns a string such as "Redis or Valkey in 2 cases (median latency)". */
function describeRivals(standings: readonly Standing[]): string {
  // Strip the configuration from the name. The question's details show it.
  const rivals = new Set(standings.map(({ rival }) => rival.system.name.replace(/(,| with | \().*/, '')));
  const quantities = new Set(standings.map(({ quantity }) => quantity.name));
  return `${[...rivals].join(' or ')} in ${counted(standings.length, 'case')} (${[...quantities].join(', ')})`;
}

/** Returns, say, "1.5× to 3× worse than Redis in 2 cases (pause)". All `standings` must match `direction`. */
function describeCases(standings: readonly Standing[], direction: 'better' | 'worse'): string {
  const factors = standings.map(({ advantage }) => Math.max(advantage, 1 / advantage));
  const range = new Set([Math.min(...factors), Math.max(...factors)].map(formatFactor));
  return `${[...range].join(' to ')} ${direction} than ${describeRivals(standings)}`;
}

/** Describes how holdfast compares with its rivals in one question. Undefined if no bar chart has both. */
export function verdictOn(answer: Answer): string | undefined {
  const standings = standingsOf(answer);
  if (standings.length === 0) return undefined;
  const clear = (['better', 'worse'] as const).flatMap((direction) => {
    const cases = withVerdict(standings, direction);
    return cases.length === 0 ? [] : [describeCases(cases, direction)];
  });
  const level = withVerdict(standings, 'within noise');
  const sentences = [
    clear.length > 0 && `holdfast is ${clear.join(', and ')}.`,
    level.length > 0 && `No clear difference from ${describeRivals(level)}.`,
    describeUncertain(withVerdict(standings, 'too few samples')),
  ];
  return sentences.filter((sentence) => sentence !== false).join(' ');
}

/** A quick run takes too few samples for a verdict, and so do questions such as `memory`. Their medians still inform. */
function describeUncertain(standings: readonly Standing[]): string | false {
  if (standings.length === 0) return false;
  const sides = (['better', 'worse', 'tied'] as const).flatMap((side) => {
    const cases = standings.filter((standing) => sideOf(standing) === side);
    if (cases.length === 0) return [];
    return side === 'tied' ? `tied with ${describeRivals(cases)}` : describeCases(cases, side);
  });
  return `With too few samples for a verdict, holdfast's median is ${sides.join(', and ')}.`;
}

/** Compares only the medians. */
function sideOf({ advantage }: Standing): 'better' | 'worse' | 'tied' {
  if (Math.max(advantage, 1 / advantage) < LEVEL) return 'tied';
  return advantage > 1 ? 'better' : 'worse';
}

function outcomeOf(standings: readonly Standing[]): string {
  const wins = withVerdict(standings, 'better').length > 0;
  const loses = withVerdict(standings, 'worse').length > 0;
  if (wins) return loses ? OUTCOMES.mixed : OUTCOMES.better;
  return loses ? OUTCOMES.worse : OUTCOMES.open;
}

/** Returns the questions that compare holdfast with a rival, under headings such as "Where holdfast is worse". */
export function answersByOutcome({ answers }: Result): [heading: string, answers: Answer[]][] {
  const compared = answers.filter((answer) => standingsOf(answer).length > 0);
  return Object.values(OUTCOMES).flatMap((heading) => {
    const members = compared.filter((answer) => outcomeOf(standingsOf(answer)) === heading);
    return members.length === 0 ? [] : [[heading, members]];
  });
}

function describeStandings({ answers }: Result): string {
  const standings = answers.flatMap(standingsOf);
  if (standings.length === 0) return 'This run does not compare holdfast with any rival.';
  const count = (verdict: Verdict) => withVerdict(standings, verdict).length;
  const uncertain = withVerdict(standings, 'too few samples');
  const countSide = (side: string) => uncertain.filter((standing) => sideOf(standing) === side).length;
  const sentences = [
    `This run compares holdfast with the best rival in ${counted(standings.length, 'case')}.`,
    uncertain.length < standings.length &&
      `holdfast is better in ${count('better')} and worse in ${count('worse')}. ` +
        `The difference is small or within the noise in ${count('within noise')}.`,
    uncertain.length > 0 &&
      `There are too few samples for a verdict in ${uncertain.length}, ` +
        `where holdfast's median is better in ${countSide('better')} and worse in ${countSide('worse')}.`,
  ];
  return sentences.filter((sentence) => sentence !== false).join(' ');
}

/** Returns the rows of a table that counts faults, each with a function that reads a column by its name. */
function faultRowsOf({ columns, rows }: Table) {
  const names = columns.map(({ name }) => name);
  if (!names.includes('faults')) return [];
  return rows.map(({ system, cells }) => ({
    // Every holdfast configuration gives the same guarantees, so their counts are summed.
    group: system.name.startsWith('holdfast') ? 'holdfast' : system.name,
    count: (column: string) => Number(cells[names.indexOf(column)] ?? 0),
  }));
}

/** Returns one sentence per fault-tested system, listing any guarantee violations. */
function describeFaults({ answers }: Result): string {
  const rows = answers.flatMap(({ figures }) =>
    figures.flatMap((figure) => (figure.kind === 'table' ? faultRowsOf(figure) : [])),
  );
  const sentences = [...byGroup(rows)].map(([name, members]) => {
    const sum = (column: string) => members.reduce((total, { count }) => total + count(column), 0);
    const broken = VIOLATIONS.filter(([column]) => sum(column) > 0).map(([column, noun]) =>
      counted(sum(column), noun),
    );
    const found =
      broken.length === 0 ? 'no lost writes, duplicated writes or stale reads' : LIST.format(broken);
    return `In ${counted(sum('faults'), 'fault')}, ${name} had ${found}.`;
  });
  return sentences.join(' ');
}

/** Returns the paragraphs with which the report begins. */
export function conclusionOf(result: Result): string[] {
  return [describeStandings(result), describeFaults(result)].filter((paragraph) => paragraph !== '');
}
