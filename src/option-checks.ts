/** Checks of single option values. A failed check throws a `TypeError` or `RangeError` with the name of the option. */
import { resolve } from 'node:path';
import { limits } from './limits.js';

export function unknownNames(given: object, known: readonly string[], what: string): void {
  for (const name of Object.keys(given)) {
    if (!known.includes(name))
      throw new TypeError(`unknown ${what} ${JSON.stringify(name)}; known: ${known.join(', ')}`);
  }
}

export function text(value: unknown, name: string): string {
  if (typeof value !== 'string' || value === '') throw new TypeError(`${name} must be a non-empty string`);
  return value;
}

/** Returns an absolute path, which later calls of `process.chdir()` do not change. */
export function directory(value: unknown, name: string): string {
  return resolve(text(value, name));
}

export function whole(value: unknown, name: string, min: number, max: number): number {
  if (typeof value !== 'number') throw new TypeError(`${name} must be a number`);
  if (!Number.isInteger(value) || value < min || value > max) {
    throw new RangeError(`${name} must be an integer from ${min} to ${max}, not ${value}`);
  }
  return value;
}

/** Checks the path of a Unix domain socket, and returns an absolute path. */
export function socketPath(value: unknown, name: string): string {
  const path = directory(value, name);
  if (Buffer.byteLength(path) <= limits.socketPathBytesMax) return path;
  throw new RangeError(`${name} must have at most ${limits.socketPathBytesMax} bytes: ${path}`);
}

/** Units of sizes, as in `redis.conf`: `k` is 1,000 and `kb` is 1,024. */
const SIZE_UNITS: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 1_000,
  kb: 1_024,
  m: 1_000 ** 2,
  mb: 1_024 ** 2,
  g: 1_000 ** 3,
  gb: 1_024 ** 3,
};

/** Returns the bytes of a size such as `512mb`, or `undefined` if `size` is none. Very large sizes are rounded. */
export function parseSize(size: string): number | undefined {
  const [, digits, unit = ''] = /^(\d{1,20})([a-z]{0,2})$/i.exec(size) ?? [];
  const factor = SIZE_UNITS[unit.toLowerCase()];
  return digits === undefined || factor === undefined ? undefined : Number(digits) * factor;
}
