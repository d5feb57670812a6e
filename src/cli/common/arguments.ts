/** Parsers for option values. Commander reports their exceptions as usage errors. */
import { InvalidArgumentError } from 'commander';
import { isMisuse } from '../../base/kinds.ts';
import { isServiceLink } from '../../options/environment.ts';
import * as syntax from '../../options/syntax.ts';
import { SECRET_VARIABLES as STORE_SECRET_VARIABLES } from '../../options/table.ts';
import { isRedisAddress } from '../../resp/client/redis-address.ts';

/** Returns a parser for commander, which prints the flag or the variable before the message of the syntax. */
export function parserOf<T>(form: syntax.Syntax<T>): (text: string) => T {
  return (text) => {
    try {
      return syntax.parseText(form, text);
    } catch (error) {
      throw isMisuse(error) ? new InvalidArgumentError(error.message) : error;
    }
  };
}

/** An integer in a range. */
export function wholeNumber(min: number, max: number): (text: string) => number {
  return parserOf(syntax.digits('n', min, max));
}

/** A port to listen on, or 0 for a free one. */
export const port = wholeNumber(0, 65_535);

/** A path without what only a shell would have expanded or removed. */
export const pathText = parserOf(syntax.path('path'));

/** `one,two`. */
export function wordList(text: string): string[] {
  return text.split(',').flatMap((word) => word.trim() || []);
}

/**
 * Log entries as `shard:index,...`, at most one for each shard. A single `index` belongs to shard 0.
 *
 * @param previous - The result for the same flag, if that is repeated.
 */
export function entryList(text: string, previous?: ReadonlyMap<number, number>): Map<number, number> {
  const indexes = new Map(previous);
  for (const part of text.split(',')) {
    const [, shard = '0', index] = /^(?:(\d{1,4}):)?([1-9]\d{0,14})$/.exec(part) ?? [];
    if (index === undefined)
      throw new InvalidArgumentError(`${JSON.stringify(part)} is not index or shard:index.`);
    if (indexes.has(Number(shard))) throw new InvalidArgumentError(`Shard ${shard} is given twice.`);
    indexes.set(Number(shard), Number(index));
  }
  return indexes;
}

/** A time of ISO 8601, as Unix milliseconds. The zone is required, because the shell of a server seldom has that of its user. */
export function time(text: string): number {
  const [, day, clock, zone] =
    /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?) ?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const ms = Date.parse(`${day}T${clock}${zone}`);
  // `Date` turns February 30 into a day of March.
  if (!Number.isNaN(ms) && new Date(`${day}T00:00Z`).toISOString().startsWith(`${day}`)) return ms;
  throw new InvalidArgumentError(
    'It must be a time with its time zone, such as 2026-03-01T14:30:00Z or 2026-03-01T15:30:00+01:00.',
  );
}

/** A number of seconds, which may have a fraction. */
export function seconds(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d{1,9}(\.\d{1,3})?$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`It must be a number from ${min} to ${max}.`);
  };
}

/** `host:port`. */
export const address = parserOf(syntax.hostAndPort);

/** `host:port,host:port`. */
export function addresses(text: string): string[] {
  return text.split(',').map((part) => address(part.trim()));
}

/**
 * `host:port,host:port`, or a `redis[s]://` address. The latter is checked later, because commander would
 * print its password in an error message.
 */
export function serverAddresses(text: string): string[] {
  if (isRedisAddress(text)) return [text];
  if (text.includes('://'))
    throw new InvalidArgumentError(
      'It must be host:port, or an address that begins with redis:// or rediss://.',
    );
  return addresses(text);
}

/** The environment variables that contain a secret. The command of `--notify` does not get them. */
export const SECRET_VARIABLES = {
  ...STORE_SECRET_VARIABLES,
  redis: 'HOLDFAST_REDIS_PASSWORD',
  consoleToken: 'HOLDFAST_CONSOLE_TOKEN',
  consolePassword: 'HOLDFAST_CONSOLE_PASSWORD',
} as const;

/** Removes the variables that are links to services, before commander refuses their values. */
export function ignoreServiceLinks(): void {
  for (const [name, value = ''] of Object.entries(process.env)) {
    if (isServiceLink(name, value)) delete process.env[name];
  }
}
