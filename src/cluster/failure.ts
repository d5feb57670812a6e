import { HoldfastError } from '../base/errors.js';
import { isError } from '../base/kinds.js';
import { DamageError, MovedError } from '../disk/durable-file.js';
import { LOST_COMMIT } from './comparison.js';
import type { Fault } from './protocol.js';

/** Codes of native errors, which are not instances of `HoldfastError`. */
const NATIVE_CODES: ReadonlySet<unknown> = new Set(['CLOSED', 'CORRUPT', 'FAULTED', 'OOM', 'VERSION']);

/** Converts an error to a plain `{ code, message }` object that can be posted to another thread. */
export function failureOf(error: unknown): Fault {
  if (error instanceof DamageError) {
    const { code, message, description } = error;
    return { code, message, description, ...(error instanceof MovedError && { isMoved: true }) };
  }
  if (error instanceof HoldfastError) return { code: error.code, message: error.message };
  if (!isError(error)) return { code: 'FAULTED', message: `internal error: ${String(error)}` };
  if ('code' in error && error.code === 'LOST_STATE') return { code: error.code, message: LOST_COMMIT };
  const code = 'code' in error && NATIVE_CODES.has(error.code) ? String(error.code) : 'FAULTED';
  return { code, message: code === 'FAULTED' ? `internal error: ${error.message}` : error.message };
}
