/** Durations such as `'7d'` or `'1h30m'`. */
import { parseDuration } from '../../base/option-checks.ts';

const EXPECTED = "milliseconds or a string such as '90s', '1h30m' or '7d' (ms, s, m, h, d, w)";

/** Returns whole milliseconds. Throws a `TypeError` or `RangeError` for anything but a duration of at least 0. */
export function durationMs(duration: number | string): number {
  const ms = typeof duration === 'string' ? parse(duration) : duration;
  if (typeof ms !== 'number') throw new TypeError(`the duration must be ${EXPECTED}`);
  if (ms >= 0 && Number.isFinite(ms)) return Math.round(ms);
  throw new RangeError(
    `the duration must be finite and at least 0, not ${ms}; to go back, call freeze(time)`,
  );
}

function parse(text: string): number {
  // Options accept digits alone, because variables are text. In a test, such a text has lost its unit.
  const ms = /^\d+$/.test(text) ? undefined : parseDuration(text);
  if (ms === undefined) throw new TypeError(`the duration must be ${EXPECTED}, not ${JSON.stringify(text)}`);
  return ms;
}
