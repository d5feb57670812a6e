/** Converts values to JSON text and back, and checks them with a schema of the application. */
import { isDate, isUint8Array } from 'node:util/types';
import { HoldfastError } from '../../base/errors.ts';
import type { Bytes } from '../../native/addon.ts';
import { subjectOf } from '../call-error.ts';
import { requestOf } from '../client-api.ts';

/** A validation issue. */
export interface SchemaIssue {
  /** The schema library's error message. */
  readonly message: string;
  /** The path to the invalid part of the value. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** A validation result: either the output value or the issues found. */
export type SchemaResult<Output> =
  { readonly value: Output; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

/**
 * A schema from any library that implements version 1 of [Standard Schema](https://standardschema.dev), such as Zod,
 * Valibot or ArkType. It accepts values of the type `Input`, and converts them to `Output`.
 */
export interface StandardSchema<Input = unknown, Output = Input> {
  /** The part of the standard that holdfast uses. */
  readonly '~standard': {
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

/** What JSON omits from an object, and replaces by `null` in an array. */
type Omitted = undefined | symbol | ((...args: never[]) => unknown);

/** A value that JSON returns unchanged. The test for it also ends the recursion of {@link Parsed} for recursive types. */
type Plain =
  string | number | boolean | null | readonly Plain[] | { readonly [name: string]: Plain | undefined };

/** The type of a `T` after `JSON.stringify` and `JSON.parse`: a `Date` has become a string, and methods are missing. */
export type Parsed<T> = unknown extends T
  ? T
  : T extends Plain
    ? T
    : T extends { toJSON(): infer Json }
      ? Parsed<Json>
      : T extends Omitted
        ? Extract<T, undefined>
        : T extends readonly unknown[]
          ? { [At in keyof T]: ParsedItem<T[At]> }
          : { [Name in keyof T as ParsedName<Name, T[Name]>]: Parsed<T[Name]> };

type ParsedItem<T> = unknown extends T ? T : T extends Omitted ? null : Parsed<T>;
type ParsedName<Name, T> = Name extends symbol
  ? never
  : unknown extends T
    ? Name
    : [T] extends [Omitted]
      ? never
      : Name;

/** Throws a `TypeError` if `schema` is neither `undefined` nor a Standard Schema. */
export function checkSchema(schema: StandardSchema<unknown, unknown> | undefined): void {
  if (schema === undefined || typeof schema?.['~standard']?.validate === 'function') return;
  throw new TypeError(
    'json takes a Standard Schema, such as a Zod schema, or nothing; to read a key, call json().get(key)',
  );
}

/** Returns the JSON text of `value`. Throws a `TypeError` if JSON cannot express the value. */
export function textOf(value: unknown): string {
  const text: string | undefined = JSON.stringify(value, isPlain(value) ? undefined : refuseLosses);
  if (text === undefined) throw new TypeError(`JSON has no ${typeof value}; use null for a missing value`);
  return text;
}

/**
 * Whether {@link refuseLosses} would find nothing, and no `toJSON` has to run to tell. Any replacer makes `JSON.stringify`
 * several times slower. `levels` ends the search in a circular value.
 */
function isPlain(value: unknown, levels = 32): boolean {
  if (typeof value === 'number') return Number.isFinite(value);
  if (typeof value === 'function' || typeof value === 'bigint') return false;
  if (typeof value !== 'object' || value === null) return true;
  if (levels === 0 || (value as { toJSON?: unknown }).toJSON !== undefined) return false;
  if (Array.isArray(value)) return Array.prototype.every.call(value, (item) => isPlain(item, levels - 1));
  if (Object.prototype.toString.call(value) !== '[object Object]') return false;
  // `JSON.stringify` never runs an inherited getter, which could throw or change the object.
  for (const name in value)
    if (Object.hasOwn(value, name) && !isPlain(value[name as keyof object], levels - 1)) return false;
  return true;
}

/**
 * `JSON.stringify` would silently write `{}` for a `Map`, a promise or a `Response`, and `null` for `NaN`. A reader would
 * notice the loss much later. `value` is the result of `toJSON`, and `this[property]` the original.
 */
function refuseLosses(this: Record<string, unknown>, property: string, value: unknown): unknown {
  const lost = lostKindOf(value, this[property]);
  if (lost === undefined) return value;
  const place = property === '' ? '' : ` in the property ${JSON.stringify(property)}`;
  throw new TypeError(`JSON cannot express ${lost}${place}`);
}

function lostKindOf(value: unknown, original: unknown): string | undefined {
  if (typeof value === 'number') return Number.isFinite(value) ? undefined : String(value);
  if (value === null) return isDate(original) ? 'an invalid Date' : undefined;
  if (typeof value !== 'object' || Array.isArray(value)) return undefined;
  if (isUint8Array(original)) return 'bytes';
  const tag = Object.prototype.toString.call(value);
  return tag === '[object Object]' ? undefined : tag;
}

/** Parses the text of `key`. Throws `INVALID_VALUE` if it is not valid JSON. */
export function parse(key: Bytes, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (cause) {
    // Catch-all: only the parser runs here. Its message quotes the value, which must not reach a log.
    throw invalidValue(key, 'is not valid JSON', cause);
  }
}

/** Returns the value of a successful check. Otherwise throws `INVALID_VALUE`, with all issues as its `cause`. */
export function outputOf<Output>(key: Bytes, result: SchemaResult<Output>): Output {
  if (!result.issues) return result.value;
  const { message, path = [] } = result.issues[0] ?? { message: 'no reason' };
  const place = Array.from(path, (part) => String(typeof part === 'object' ? part.key : part)).join('.');
  throw invalidValue(key, `does not match the schema${place && ` at ${place}`}: ${message}`, result.issues);
}

function invalidValue(key: Bytes, reason: string, cause: unknown): HoldfastError {
  const name = keyNameOf(key);
  const message = `the value for ${JSON.stringify(name)} ${reason}`;
  return new HoldfastError('INVALID_VALUE', message, { key: name, cause });
}

/** Returns `key` as the errors of commands contain it. */
export function keyNameOf(key: Bytes): string | undefined {
  return subjectOf(requestOf(['GET', key])).key;
}
