/** The table with which a run ends: the values of holdfast, and their ratios to comparable rows. */
import type { Bar, Result } from '../harness/result.js';
import { median } from '../harness/statistics.js';
import { isOwn, rivalsOf } from './comparison.js';
import { formatNumber } from './format.js';

/** Returns a text such as "0.56× Redis, 0.45× SQLite, 0.2× in memory". */
function describeRatios(own: Bar, rows: readonly Bar[]): string {
  const ratio = (other: Bar, label: string) =>
    `${formatNumber(median(own.samples) / median(other.samples))}× ${label}`;
  const inMemory = rows.filter(
    (bar) => bar !== own && isOwn(bar) && bar.group === own.group && bar.system.persistence === 'memory',
  );
  return [
    ...rivalsOf(own, rows).map((rival) => ratio(rival, rival.system.name.replace(/[ ,].*/, ''))),
    ...inMemory.map((bar) => ratio(bar, 'in memory')),
  ].join(', ');
}

/** The heads of the columns of {@link ratiosIn}. */
export const RATIO_HEADS = ['', '', 'persistence', 'holdfast', 'ratio of medians'];

/** Returns the cells of a row for each bar of holdfast in the figures with `summarize`. */
export function ratiosIn({ answers }: Result): string[][] {
  return answers.flatMap(({ id, figures }) =>
    figures.flatMap((figure) => {
      if (figure.kind !== 'bars' || !figure.summarize) return [];
      const { rows, quantity } = figure;
      return rows
        .filter(isOwn)
        .map((own) => [
          id,
          own.group ?? quantity.name,
          own.system.persistence ?? '',
          `${formatNumber(median(own.samples))} ${quantity.unit}`,
          describeRatios(own, rows),
        ]);
    }),
  );
}
