import { createHash } from 'node:crypto';

/** A digest of a JSON value as 32 hex digits. */
export function digestOf(value: unknown): string {
  return createHash('sha256').update(JSON.stringify(value)).digest('hex').slice(0, 32);
}
