/** Encodes the options of commands: properties of an object become arguments. Unknown names throw. */

import { isUrl } from '../base/kinds.ts';
import {
  abortSignal,
  directory,
  isRecord,
  trueOrFalse,
  unknownName,
  unknownNames,
} from '../base/option-checks.ts';
import type { Argument } from '../native/addon.ts';
import { argument, bytes, count, finite, instant, integer } from './arguments.ts';
import { optionsAreNoObject } from './redis-style.ts';

/** Appends an option to the request. `token` is its name in upper case. */
type OptionEncoder<V> = (argv: Argument[], value: V, token: string, name: string) => void;

/** An encoder for each option of `O`. */
export type OptionEncoders<O> = { readonly [Name in keyof O]-?: OptionEncoder<Exclude<O[Name], undefined>> };

/** A boolean option, sent as its token if true. */
export function flag(argv: Argument[], value: boolean, token: string, name: string): void {
  if (trueOrFalse(value, `option '${name}'`)) argv.push(token);
}

/** Returns the encoder of an option that is sent as its token and a value. */
function withValue<V>(check: (value: V, name: string) => Argument): OptionEncoder<V> {
  return (argv, value, token, name) => argv.push(token, check(value, `option '${name}'`));
}

/** An option with an integer. */
export const integerOption = withValue(integer);

/** An option with an integer that is not negative. */
export const countOption = withValue(count);

/** An option with a finite number that can have a fraction, or with a bigint. */
export const numberOption = withValue((value: number | bigint, name) =>
  typeof value === 'bigint' ? value : finite(value, name),
);

/** An option with a value: bytes, or a number. */
export const valueOption = withValue(argument);

/** An option with bytes. */
export const bytesOption = withValue(bytes);

/** An option with a Unix time in seconds, or a Date. */
export const secondsOption = withValue((value: number | Date, name) => instant(value, 1000, name));

/** An option with a Unix time in milliseconds, or a Date. */
export const millisecondsOption = withValue((value: number | Date, name) => instant(value, 1, name));

/** The option `limit`, as in SQL: skips `offset` results, then returns up to `count`. */
export function limitOption(
  argv: Argument[],
  limit: { offset: number; count: number },
  token: string,
  name: string,
): void {
  if (typeof limit !== 'object' || limit === null) {
    throw new TypeError(`option '${name}' must be {offset, count}`);
  }
  argv.push(token, integer(limit.offset, `${name}.offset`), integer(limit.count, `${name}.count`));
}

/** An option with a fixed set of values, each with its token. */
export function choice<V extends string>(tokens: Readonly<Record<V, string>>): OptionEncoder<V> {
  return (argv, value, _token, name) => {
    if (!Object.hasOwn(tokens, value)) {
      throw new TypeError(`option '${name}' must be one of: ${Object.keys(tokens).join(', ')}`);
    }
    argv.push(tokens[value]);
  };
}

/** Throws if the options are not an object. The message names the options in `known`. */
export function checkObject(owner: string, options: object, known: readonly string[] = []): void {
  if (!isRecord(options)) throw optionsAreNoObject(owner, options, known);
}

/** Throws if the options are not an object, or contain a name that is not in `known`. */
export function checkNames(owner: string, options: object, known: readonly string[]): void {
  checkObject(owner, options, known);
  unknownNames(options, known, 'option', owner);
}

/** Checks the option `signal`. */
export function checkSignal(signal: AbortSignal | undefined): AbortSignal | undefined {
  return signal === undefined ? undefined : abortSignal(signal, 'signal');
}

/** Returns the path of a file as a string. Throws unless `path` is a non-empty string or a `file:` URL. */
export function checkPath(path: string | URL): string {
  if (isUrl(path)) return directory(path, 'path');
  if (typeof path !== 'string' || path === '') throw new TypeError('path must be the name of a file');
  return path;
}

/**
 * Returns a function that appends the options of `method` to a request, in the order of the object's
 * properties.
 */
export function optionsOf<O extends object>(
  method: string,
  encoders: OptionEncoders<O>,
): (argv: Argument[], options: O | undefined) => Argument[] {
  const known = new Map<string, { token: string; encode: OptionEncoder<never> }>();
  for (const [name, encode] of Object.entries<OptionEncoder<never>>(encoders)) {
    known.set(name, { token: name.toUpperCase(), encode });
  }
  const names = [...known.keys()];
  return (argv, options) => {
    if (options === undefined) return argv;
    checkObject(method, options, names);
    for (const [name, value] of Object.entries(options)) {
      const option = known.get(name);
      if (option === undefined) throw unknownName(name, names, 'option', method);
      if (value !== undefined) option.encode(argv, value as never, option.token, name);
    }
    return argv;
  };
}
