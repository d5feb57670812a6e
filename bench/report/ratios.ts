/** A run's closing table: holdfast's values and their ratios to comparable rows. */
import { BASELINES, type Bar, type Figure, type Quantity, type Result } from '../harness/result.ts';
import { median } from '../harness/statistics.ts';
import { isOwn, rivalsOf } from './comparison.ts';
import { formatNumber } from './format.ts';

/** Returns a string such as "0.56× Redis, 0.45× SQLite, 1.2× other build". */
function describeRatios(own: Bar, rows: readonly Bar[]): string {
  const ratio = (other: Bar, label: string) =>
    `${formatNumber(median(own.samples) / median(other.samples))}× ${label}`;
  const toBaselines = Object.entries(BASELINES).flatMap(([label, nameOf]) =>
    rows
      .filter(({ system, group }) => group === own.group && system.name === nameOf(own.system.name))
      .map((bar) => ratio(bar, label)),
  );
  return [
    ...rivalsOf(own, rows).map((rival) => ratio(rival, rival.system.name.replace(/[ ,].*/, ''))),
    ...toBaselines,
  ].join(', ');
}

/** The column headers for {@link ratiosIn}. */
export const RATIO_HEADS = ['', '', '', 'median', 'ratio of medians'];

/** Returns the bars of a figure. Each column of a table counts as bars with one sample. */
function seriesOf(figure: Figure): { quantity: Quantity; rows: readonly Bar[] }[] {
  if (figure.kind === 'bars') return [figure];
  if (figure.kind !== 'table') return [];
  return figure.columns.map((quantity, at) => ({
    quantity,
    rows: figure.rows.flatMap(({ cells, ...row }) => {
      const cell = cells[at];
      return typeof cell === 'number' ? [{ ...row, samples: [cell] }] : [];
    }),
  }));
}

const hasOtherBuild = (own: Bar, rows: readonly Bar[]): boolean =>
  rows.some(
    ({ system, group }) => group === own.group && system.name === BASELINES['other build'](own.system.name),
  );

/** Returns one table row per holdfast value whose figure sets `summarize`, or that the other build has too. */
export function ratiosIn({ answers }: Result): string[][] {
  return answers.flatMap(({ id, figures }) =>
    figures.flatMap((figure) => {
      const isSummarized = figure.kind === 'bars' && figure.summarize;
      return seriesOf(figure).flatMap(({ quantity, rows }) =>
        rows
          .filter((own) => isOwn(own) && (isSummarized || hasOtherBuild(own, rows)))
          .map((own) => [
            id,
            [own.group, quantity.name].filter(Boolean).join(': '),
            own.system.name,
            `${formatNumber(median(own.samples))} ${quantity.unit}`,
            describeRatios(own, rows),
          ]),
      );
    }),
  );
}
