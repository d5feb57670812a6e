import { randomBytes } from 'node:crypto';

const TOKEN_BYTES = 24;

/** Returns a new secret that needs no escaping in a URL. */
export function randomToken(): string {
  return randomBytes(TOKEN_BYTES).toString('base64url');
}
