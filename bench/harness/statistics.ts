/** Quantiles of several values. */
import type { Quantity } from './result.ts';

/** The median and the quartiles. */
export interface Quartiles {
  readonly q1: number;
  readonly median: number;
  readonly q3: number;
}

/**
 * Returns the quantile `p` with linear interpolation, or NaN without values.
 *
 * @throws RangeError if `p` is not from 0 to 1.
 */
export function quantile(values: ArrayLike<number>, p: number): number {
  if (!(p >= 0 && p <= 1)) throw new RangeError('p must be between 0 and 1');
  const sorted = Float64Array.from(values).sort();
  const place = (sorted.length - 1) * p;
  const below = sorted[Math.floor(place)] ?? Number.NaN;
  const above = sorted[Math.ceil(place)] ?? Number.NaN;
  return below + (above - below) * (place - Math.floor(place));
}

/** Returns the median and the quartiles. */
export function quartiles(values: ArrayLike<number>): Quartiles {
  return { q1: quantile(values, 0.25), median: quantile(values, 0.5), q3: quantile(values, 0.75) };
}

/** Returns the median, or NaN without values. */
export const median = (values: ArrayLike<number>): number => quantile(values, 0.5);

/** Returns the largest sample, or the smallest one if higher values of `quantity` are better. */
export function worstOf(samples: readonly number[], quantity: Quantity): number {
  return quantile(samples, quantity.better === 'higher' ? 0 : 1);
}
