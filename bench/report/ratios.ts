/** A run's closing table: holdfast's values and their ratios to comparable rows. */
import { BASELINES, type Bar, type Result } from '../harness/result.js';
import { median } from '../harness/statistics.js';
import { isOwn, rivalsOf } from './comparison.js';
import { formatNumber } from './format.js';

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
          own.system.name,
          `${formatNumber(median(own.samples))} ${quantity.unit}`,
          describeRatios(own, rows),
        ]);
    }),
  );
}
