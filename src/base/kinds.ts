/**
 * Checks of an object's kind that also hold for objects of another realm. A `vm` context, and so each test
 * file in Jest, has its own `Error`, `Map` and `Date`: `instanceof` returns false for them. `node:util/types`
 * has the other checks.
 */
import { isUint8Array } from 'node:util/types';

/** Whether the value is an error of any realm. */
export function isError(value: unknown): value is Error {
  return Error.isError(value) || value instanceof Error;
}

/** The error's message; the text of a value that is no error. */
export function messageOf(thrown: unknown): string {
  return isError(thrown) ? thrown.message : String(thrown);
}

/** The error's `code`, such as `ENOENT`; `undefined` if there is none. */
export function codeOf(thrown: unknown): string | undefined {
  return isError(thrown) && 'code' in thrown ? String(thrown.code) : undefined;
}

/** Whether the value is an AbortSignal. Checked as Node does it: by what it has. */
export function isAbortSignal(value: unknown): value is AbortSignal {
  return typeof value === 'object' && value !== null && 'aborted' in value && 'addEventListener' in value;
}

/** Whether the value is a URL. Checked as Node does it: by what it has. */
export function isUrl(value: unknown): value is URL {
  return typeof value === 'object' && value !== null && 'href' in value && 'protocol' in value;
}

/** Whether the error reports misuse. The addon's own `TypeError` belongs to the realm that loaded it. */
export function isMisuse(thrown: unknown): thrown is TypeError | RangeError {
  return isError(thrown) && (thrown.name === 'TypeError' || thrown.name === 'RangeError');
}

export function isBytes(value: unknown): value is string | Uint8Array {
  return typeof value === 'string' || isUint8Array(value);
}
