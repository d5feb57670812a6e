/** Numbers, sizes and times as short texts. The page is in English, so they ignore the language of the browser. */

const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const THREE_DIGITS = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const CLOCK = new Intl.DateTimeFormat('en', { timeStyle: 'medium', hourCycle: 'h23' });
const DAY = new Intl.DateTimeFormat('en', { month: 'short', day: 'numeric' });
const DATE = new Intl.DateTimeFormat('en', { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' });

/** Returns `12,345`. */
export const whole = (value: number): string => WHOLE.format(value);

/** Returns `12.3K`. */
export const compact = (value: number): string => COMPACT.format(value);

/** Returns `1 key` or `2 keys`. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${whole(count)} ${count === 1 ? one : many}`;
}

/** Returns `1.5 MB`, in powers of 1,000. */
export function size(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let value = bytes;
  for (; value >= 999.5 && units.length > 1; units.shift()) value /= 1_000;
  return `${THREE_DIGITS.format(value)} ${units[0]}`;
}

/** Returns a measured time, such as `250 µs` or `1.2 s`. */
export function latency(ms: number): string {
  if (ms === 0) return '0';
  if (ms < 1) return `${THREE_DIGITS.format(ms * 1_000)} µs`;
  return ms < 1_000 ? `${THREE_DIGITS.format(ms)} ms` : `${THREE_DIGITS.format(ms / 1_000)} s`;
}

const UNITS = [
  ['y', 365 * 86_400],
  ['d', 86_400],
  ['h', 3_600],
  ['min', 60],
  ['s', 1],
] as const;

/** Returns a period in its two largest units, such as `2 h 5 min`. */
export function period(ms: number): string {
  let seconds = Math.max(0, Math.round(ms / 1_000));
  const first = UNITS.findIndex(([, length]) => seconds >= length);
  if (first === -1) return '0 s';
  const texts = UNITS.slice(first, first + 2).map(([unit, length]) => {
    const count = Math.floor(seconds / length);
    seconds -= count * length;
    return count === 0 ? '' : `${whole(count)} ${unit}`;
  });
  return texts.join(' ').trim();
}

/** Returns a period in one unit, such as `2 h`. */
export function roughPeriod(ms: number): string {
  const [unit, seconds] = UNITS.find(([, length]) => ms >= length * 1_000) ?? ['s', 1];
  return `${whole(ms / seconds / 1_000)} ${unit}`;
}

/** Returns the local time for a Unix time in milliseconds. It has the day unless that is today, because an event can be weeks old. */
export function clock(atMs: number): string {
  const isToday = new Date(atMs).toDateString() === new Date().toDateString();
  return isToday ? CLOCK.format(atMs) : `${DAY.format(atMs)}, ${CLOCK.format(atMs)}`;
}

/** Returns the local date and time for a Unix time in milliseconds. */
export const date = (atMs: number): string => DATE.format(atMs);

/** Returns `a, b and c`. */
export const listed = (names: readonly string[]): string => new Intl.ListFormat('en-GB').format(names);
