/** Durations such as `'7d'` or `'1h30m'`. */

const MS_PER_UNIT: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
  w: 604_800_000,
};
const PART = /(\d+(?:\.\d+)?)(ms|[smhdw]) ?/g;
const EXPECTED = "milliseconds or a text such as '90s', '1h30m' or '7d' (ms, s, m, h, d, w)";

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
  if (text === '' || text.replace(PART, '') !== '')
    throw new TypeError(`the duration must be ${EXPECTED}, not ${JSON.stringify(text)}`);
  const parts = [...text.matchAll(PART)];
  return parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (MS_PER_UNIT[unit] ?? 0), 0);
}
