/** A run's closing table: holdfast's values and their ratios to comparable rows. */
import type { Bar, Result } from '../harness/result.js';
import { median } from '../harness/statistics.js';
import { isOwn, rivalsOf } from './comparison.js';
import { formatNumber } from './format.js';

/** Returns a string such as "0.56× Redis, 0.45× SQLite, 0.2× in memory". */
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

/** The column headers for {@link ratiosIn}. */
export const RATIO_HEADS = ['', '', 'persistence', 'holdfast', 'ratio of medians'];

/** Returns one table row per holdfast bar in the figures that set `summarize`. */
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
