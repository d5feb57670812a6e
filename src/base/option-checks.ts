/**
 * Checks of single option values, for `open()`, for commands and for the tools. A failed check throws a `TypeError` or
 * `RangeError` with the name of the option. A successful one returns the value to use.
 */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isAbortSignal, isUrl } from './kinds.ts';
import { checkPathText } from './text-input.ts';

/** Returns the error for a `name` that is not in `known`, such as `unknown option 'ssl' of resp; known: port, ...`. */
export function unknownName(
  name: string,
  known: readonly string[],
  noun = 'option',
  owner?: string,
): TypeError {
  const unknown = `unknown ${noun} '${name}'${owner === undefined ? '' : ` of ${owner}`}`;
  return new TypeError(`${unknown}; known: ${known.length === 0 ? 'none' : known.join(', ')}`);
}

/** Throws the error of {@link unknownName} if `given` has a property that is not in `known`. */
export function unknownNames(given: object, known: readonly string[], noun?: string, owner?: string): void {
  for (const name of Object.keys(given)) {
    if (!known.includes(name)) throw unknownName(name, known, noun, owner);
  }
}

/**
 * Checks an object of options. `example` shows the right spelling, because the usual mistake is a shorthand such as
 * `resp: 6379`. The error omits the value, which may contain a password.
 *
 * A `URL`, a `Map` or a promise is refused too. It has no properties of its own, so it would silently select all defaults.
 */
export function object(value: unknown, name: string, example: string): object {
  if (isRecord(value)) return value;
  const advice = isThenable(value) ? '; await the promise first' : '';
  throw new TypeError(`${name} must be an object, such as ${example}${advice}`);
}

const isThenable = (value: unknown): boolean =>
  typeof (value as Promise<unknown> | null)?.then === 'function';

/** Whether `value` can hold options: an object, but not a collection, a `URL` or a promise. */
export function isRecord(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false;
  return !(Symbol.iterator in value || isUrl(value) || isThenable(value));
}

/** Checks an object with names of the user's choice. An array or a `Map` is refused, because it would look empty or wrong. */
export function record(value: unknown, name: string, content: string): object {
  if (isRecord(value)) return value;
  throw new TypeError(`${name} must be an object of ${content}`);
}

export function trueOrFalse(value: unknown, name: string): boolean {
  if (typeof value !== 'boolean') throw new TypeError(`${name} must be true or false`);
  return value;
}

export function oneOf<T extends string>(value: unknown, name: string, choices: readonly T[]): T {
  const chosen = choices.find((choice) => choice === value);
  if (chosen === undefined) throw new TypeError(`${name} must be one of: ${choices.join(', ')}`);
  return chosen;
}

export function abortSignal(value: unknown, name: string): AbortSignal {
  if (!isAbortSignal(value)) throw new TypeError(`${name} must be an AbortSignal`);
  return value;
}

/** Checks a string that is not empty. `example` is for a string with a certain form, such as an address. */
export function text(value: unknown, name: string, example?: string): string {
  if (typeof value === 'string' && value !== '') return value;
  const form = example === undefined ? '' : `, such as ${example}`;
  throw new TypeError(`${name} must be a non-empty string${form}`);
}

/** Checks a path or a `file:` URL. Returns an absolute path, which later calls of `process.chdir()` do not change. */
export function directory(value: unknown, name: string): string {
  const given = isUrl(value) ? value.href : checkPathText(text(value, name, "'/var/lib/shop/data'"), name);
  // `import.meta.resolve()` returns a URL as a string. Taken as a path, it would create a folder named "file:".
  if (!isUrl(value) && !/^[a-z][a-z\d]+:\/\//.test(given)) return resolve(given);
  if (!given.startsWith('file:')) throw new TypeError(`${name} must be a path or a file: URL`);
  return resolve(fileURLToPath(given));
}

/** Whether `value` is an integer from `min` to `max`, both inclusive. */
export function isWhole(value: number, min: number, max: number): boolean {
  return Number.isInteger(value) && value >= min && value <= max;
}

/** Checks an integer from `min` to `max`, both inclusive. `advice` ends the message for a number outside of this range. */
export function whole(
  value: unknown,
  name: string,
  min: number,
  max = Number.MAX_SAFE_INTEGER,
  advice?: string,
): number {
  if (typeof value !== 'number') throw new TypeError(`${name} must be a number`);
  if (isWhole(value, min, max)) return value;
  const range =
    max === Number.MAX_SAFE_INTEGER && value <= max ? `of at least ${min}` : `from ${min} to ${max}`;
  const message = `${name} must be an integer ${range}, not ${value}`;
  throw new RangeError(advice === undefined ? message : `${message}; ${advice}`);
}

type SizeUnit = 'b' | 'k' | 'kb' | 'm' | 'mb' | 'g' | 'gb';

/**
 * A number of bytes, or a string with an integer and a unit, such as `'512mb'`. As in `redis.conf`, `k`, `m` and `g`
 * are powers of 1,000, and `kb`, `mb` and `gb` are powers of 1,024. So are `Ki`, `Mi` and `Gi`, as in Kubernetes.
 */
export type Size = number | `${number}${'' | SizeUnit | Uppercase<SizeUnit> | 'Ki' | 'Mi' | 'Gi'}`;

/** The bytes of each unit of a {@link Size}. */
const SIZE_UNITS: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 1_000,
  kb: 1_024,
  m: 1_000 ** 2,
  mb: 1_024 ** 2,
  g: 1_000 ** 3,
  gb: 1_024 ** 3,
  ki: 1_024,
  mi: 1_024 ** 2,
  gi: 1_024 ** 3,
};

/** Returns the bytes of a size such as `512mb`, or `undefined` if `size` is none. Very large sizes are rounded. */
export function parseSize(size: string): number | undefined {
  const [, digits, unit = ''] = /^(\d{1,20})([a-z]{0,2})$/i.exec(size) ?? [];
  const factor = SIZE_UNITS[unit.toLowerCase()];
  return digits === undefined || factor === undefined ? undefined : Number(digits) * factor;
}

/** The milliseconds of each unit of a {@link Duration}. */
const DURATION_UNITS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 } as const;
const DURATION_PART = /(\d{1,15}(?:\.\d{1,15})?)(ms|[smhdw]) ?/g;

type DurationUnit = keyof typeof DURATION_UNITS;
type DurationPart = `${number}${DurationUnit}`;

/** A number of milliseconds, or a string such as `'30s'`, `'1.5h'` or `'1h30m'`. The units are ms, s, m, h, d and w. */
export type Duration = number | `${number}` | DurationPart | `${DurationPart}${DurationPart}`;

/** Returns the milliseconds of a duration such as `30s`, rounded to an integer, or `undefined` if `duration` is none. */
export function parseDuration(duration: string): number | undefined {
  // A bare number with a fraction is refused, because `1.5` is probably meant as seconds.
  if (/^\d{1,15}$/.test(duration)) return Number(duration);
  if (duration === '' || duration.replace(DURATION_PART, '') !== '') return undefined;
  const parts = [...duration.matchAll(DURATION_PART)];
  return Math.round(
    parts.reduce((ms, [, count, unit]) => ms + Number(count) * DURATION_UNITS[unit as DurationUnit], 0),
  );
}
