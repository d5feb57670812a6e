import { HoldfastError, NATIVE_CODES, postableBug } from '../base/errors.ts';
import { codeOf, messageOf } from '../base/kinds.ts';
import { DamageError, MovedError } from '../disk/durable-file.ts';
import { LOST_COMMIT } from './comparison.ts';
import type { Fault } from './protocol.ts';

/**
 * Converts an error that stops the store to a plain object that can be posted to another thread. If only a request has
 * failed, use `toHoldfastError`.
 */
export function failureOf(error: unknown): Fault {
  if (error instanceof DamageError) {
    const { code, message, description } = error;
    return { code, message, description, ...(error instanceof MovedError && { isMoved: true }) };
  }
  const code = codeOf(error) ?? '';
  const message = messageOf(error);
  // `INTERNAL` would tell the application that the store keeps running.
  if (code === 'INTERNAL') return { code: 'FAULTED', message, cause: postableBug(error) };
  if (error instanceof HoldfastError) return { code, message };
  if (code === 'LOST_STATE') return { code, message: LOST_COMMIT };
  if (code !== 'FAULTED' && NATIVE_CODES.has(code)) return { code, message };
  return { code: 'FAULTED', message: `internal error: ${message}`, cause: postableBug(error) };
}
