/** Results as text for a terminal or a log. */
import CliTable from 'cli-table3';
import type { Question } from '../harness/question.ts';
import type { Answer, Figure, Result } from '../harness/result.ts';
import { byFigure, CHANGE_HEADS, cellsOf, changesBetween, describeComparison } from './comparison.ts';
import { describeQuantity, formatDuration, nameWithUnit } from './format.ts';
import { RATIO_HEADS, ratiosIn } from './ratios.ts';
import { circumstancesOf, numbersOf, systemsIn, warningsOf } from './summary.ts';

const EDGES = ['top', 'bottom', 'left', 'right'].flatMap((edge) => [edge, `${edge}-mid`]);
const CORNERS = ['top-left', 'top-right', 'bottom-left', 'bottom-right'];
const NO_BORDERS = Object.fromEntries(
  [...EDGES, ...CORNERS, 'mid', 'mid-mid', 'middle'].map((name) => [name, '']),
);
/** Longer column headers wrap. */
const HEAD_WIDTH = 14;

/** Returns aligned columns. All but the first and the last are aligned to the right, unless `isText` is set. */
function columns(rows: readonly (readonly string[])[], isText = false): string {
  const last = (rows[0]?.length ?? 0) - 1;
  const table = new CliTable({
    chars: NO_BORDERS,
    colAligns: rows[0]?.map((_, at) => (isText || at === 0 || at === last ? 'left' : 'right')) ?? [],
    style: { head: [], border: [], 'padding-left': 2, 'padding-right': 0 },
  });
  table.push(...rows.map((row) => [...row]));
  return table.toString().replace(/ +$/gm, '');
}

function figureText(figure: Figure): string {
  if (figure.kind === 'timeline') return `${figure.title}: see the report`;
  const { heads, groups } = numbersOf(figure);
  const rows = [...groups].flatMap(([group, members]) => [
    ...(group === '' ? [] : [[group, ...heads.map(() => ''), '']]),
    ...members.map(({ system, cells }) => [
      `${group === '' ? '' : '  '}${system.name}`,
      ...cells,
      system.acknowledged,
    ]),
  ]);
  const wrapped = heads.map((head) =>
    head.replace(new RegExp(`(.{1,${HEAD_WIDTH}})(?: |$)`, 'g'), '$1\n').trim(),
  );
  const quantity =
    figure.kind === 'table'
      ? ''
      : `: ${describeQuantity(figure.kind === 'bars' ? figure.quantity : figure.y)}`;
  const corner = figure.kind === 'curves' ? nameWithUnit(figure.x) : '';
  return `${figure.title}${quantity}\n${columns([[corner, ...wrapped, 'write guarantee'], ...rows])}`;
}

/** Returns the machine and the versions. */
export function runText(result: Result): string {
  return Object.entries(circumstancesOf(result))
    .map(([label, text]) => `${label.padEnd(9)} ${text}`)
    .join('\n');
}

/** Returns the figures of a question, and what is missing from them. */
export function answerText({ id, title, seconds, figures, missing, failures }: Answer): string {
  const gaps = [
    ...missing.map(({ name, reason }) => `Not measured: ${name}: ${reason}`),
    ...failures.map(({ name, reason }) => `FAILED: ${name}: ${reason}`),
  ];
  const parts = [
    `\n== ${title} (${id}, ${formatDuration(seconds)})`,
    ...figures.map(figureText),
    gaps.join('\n'),
  ];
  return parts.filter((part) => part !== '').join('\n\n');
}

/** Returns the systems with their versions and settings, the ratios, the warnings, and the names of the failed questions. */
export function closingText(result: Result): string {
  const systems = systemsIn(result).map(({ name, version = '', setup }) => [name, version, setup]);
  const ratios = ratiosIn(result);
  const failed = result.answers.filter(({ failures }) => failures.length > 0).map(({ id }) => id);
  return [
    ...(systems.length > 0 ? ['\n== Systems\n', columns(systems, true)] : []),
    ...(ratios.length > 0 ? ['\n== Ratios\n', columns([RATIO_HEADS, ...ratios], true)] : []),
    '',
    ...warningsOf(result),
    ...(failed.length > 0 ? [`Measurements failed in: ${failed.join(', ')}`] : []),
  ].join('\n');
}

/** Returns the changes between two results. */
export function comparisonText(before: Result, after: Result): string {
  const tables = [...byFigure(changesBetween(before, after))].map(
    ([figure, changes]) => `${figure}\n${columns([CHANGE_HEADS, ...changes.map(cellsOf)])}`,
  );
  const body = tables.length > 0 ? tables : ['The two results have no measurements in common.'];
  return ['\n== Changes', describeComparison(before, after).join('\n'), ...body].join('\n\n');
}

/** Returns the questions with their durations in each size. */
export function listText(questions: readonly Question[]): string {
  const sizes = ['quick', 'default', 'full'] as const;
  const durations = (some: readonly Question[]) =>
    sizes.map((size) => {
      const sum = some.reduce((total, { seconds }) => total + (seconds[size] ?? 0), 0);
      return sum === 0 ? '–' : formatDuration(sum);
    });
  const rows = questions.map((question) => [question.id, ...durations([question]), question.title]);
  return columns([['', ...sizes, ''], ...rows, ['all', ...durations(questions), '']]);
}
