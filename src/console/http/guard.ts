/** The checks that keep other web sites and other users of the machine away from the console. */

import { createHash, timingSafeEqual } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { HoldfastError } from '../../base/errors.ts';
import { type ConsoleOptions, HOST } from '../options.ts';
import { TOKEN_HEADER } from '../protocol.ts';

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
];

/** The headers of every response. */
export const SECURITY_HEADERS: Readonly<Record<string, string>> = {
  'content-security-policy': POLICY.join('; '),
  'x-frame-options': 'DENY',
  'x-content-type-options': 'nosniff',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  // With `no-referrer`, a browser can send the origin `null` for the page's own requests.
  'referrer-policy': 'same-origin',
  // Compression in a middleware or buffering in nginx would hold the lines of a stream back.
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
};

const forbidden = (reason: string) => new HoldfastError('FORBIDDEN', reason);

/**
 * Throws `FORBIDDEN` for a request that another site may have caused.
 *
 * With DNS rebinding, the name of a hostile site resolves to the address of the console. The browser then treats both as
 * one origin, and only the header `Host` shows the difference. An IP address cannot be rebound, so it is always allowed.
 */
export function checkSite(headers: IncomingHttpHeaders, { hosts = [], origins = [] }: ConsoleOptions): void {
  const host = String(headers.host ?? headers[':authority'] ?? '').toLowerCase();
  const [, bracketed, name = bracketed ?? ''] = HOST.exec(host) ?? [];
  if (name !== 'localhost' && isIP(name) === 0 && !hosts.includes(name) && !hosts.includes(host))
    throw forbidden('the console does not know this host name; add it to the hosts option');
  const { origin } = headers;
  if (origin !== undefined && ![`http://${host}`, `https://${host}`, ...origins].includes(origin))
    throw forbidden(
      'the request comes from another origin; if that is a proxy, add it to the origins option',
    );
}

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest();

/**
 * Throws `UNAUTHORIZED` unless the request has the header with `token`. Without a token, any value will do. A form cannot
 * set a header, and a script of another site needs the consent of CORS for it, which the console never grants.
 */
export function checkToken(headers: IncomingHttpHeaders, token: string | undefined): void {
  const given = headers[TOKEN_HEADER];
  // The digests have equal lengths, so the time of the comparison reveals nothing about the token.
  if (typeof given === 'string' && (token === undefined || timingSafeEqual(digestOf(given), digestOf(token))))
    return;
  const advice =
    token === undefined ? `send the header ${TOKEN_HEADER}` : 'open the complete address of the console';
  throw new HoldfastError('UNAUTHORIZED', `the token is missing or wrong; ${advice}`);
}
