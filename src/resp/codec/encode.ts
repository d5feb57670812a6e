/**
 * Encodes replies as strings with one character for each byte. Only for commands of the connection: native code encodes the
 * replies of the others.
 */

import { isBug, logBug } from '../../base/bugs.ts';
import { HoldfastError, internalError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import type { Encoded, ReplyEncoding } from '../../native/addon.ts';

export const OK = '+OK\r\n';

/** Converts a text to UTF-8, with one character for each byte. */
function byteCharacters(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

/** Returns an encoded reply as a Buffer. */
export const bytesOf = (reply: Encoded): Buffer =>
  typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply;

export function status(text: string): string {
  return `+${text}\r\n`;
}

/** An error: its code, a space and a text. Line ends are replaced by spaces. */
export function error(line: string): string {
  return `-${byteCharacters(line).replace(/[\r\n]/g, ' ')}\r\n`;
}

export function integer(value: number): string {
  return `:${value}\r\n`;
}

/** A bulk string. */
export function bulk(value: string | Buffer): string {
  const characters = typeof value === 'string' ? byteCharacters(value) : value.toString('latin1');
  return `$${characters.length}\r\n${characters}\r\n`;
}

export function nil(protocol: ReplyEncoding): string {
  return protocol === 2 ? '$-1\r\n' : '_\r\n';
}

export function nilArray(protocol: ReplyEncoding): string {
  return protocol === 3 ? '_\r\n' : '*-1\r\n';
}

/** An array of encoded replies. */
export function array(replies: readonly string[]): string {
  return `*${replies.length}\r\n${replies.join('')}`;
}

/** A message that is not a reply: a push in RESP3, otherwise an array. */
export function push(parts: readonly string[], protocol: ReplyEncoding): string {
  return `${protocol === 3 ? '>' : '*'}${parts.length}\r\n${parts.join('')}`;
}

/** A set of encoded replies: an array in RESP2. */
export function set(replies: readonly string[], protocol: ReplyEncoding): string {
  return `${protocol === 2 ? '*' : '~'}${replies.length}\r\n${replies.join('')}`;
}

/** Pairs of encoded replies: a flat array in RESP2. */
export function map(pairs: readonly (readonly [string, string])[], protocol: ReplyEncoding): string {
  const head = protocol === 2 ? `*${pairs.length * 2}` : `%${pairs.length}`;
  return `${head}\r\n${pairs.map(([key, value]) => key + value).join('')}`;
}

/** A map from names to encoded replies. Omits the properties that are `undefined`. */
export function record(
  fields: Readonly<Record<string, string | undefined>>,
  protocol: ReplyEncoding,
): string {
  const pairs = Object.entries(fields).flatMap(([name, value]) =>
    value ? [[bulk(name), value] as const] : [],
  );
  return map(pairs, protocol);
}

/** A finite number with a fraction: a bulk string in RESP2. */
export function double(value: number, protocol: ReplyEncoding): string {
  return protocol === 2 ? bulk(String(value)) : `,${value}\r\n`;
}

/** A text for people: a verbatim string in RESP3, a bulk string in RESP2. */
export function verbatim(text: string, protocol: ReplyEncoding): string {
  if (protocol === 2) return bulk(text);
  const characters = byteCharacters(text);
  return `=${characters.length + 4}\r\ntxt:${characters}\r\n`;
}

/**
 * The codes that Redis clients receive instead of ours. Our code follows, so that {@link thrownBy} can restore it for a light
 * client. Redis clients may repeat a request after each of these codes except `ERR`. If a write may still take effect, they must
 * not repeat it, so they receive the original code instead, which they do not know.
 */
const CODES: Readonly<Record<string, string>> = {
  NOT_READY: 'LOADING',
  NO_QUORUM: 'CLUSTERDOWN',
  CLOSED: 'CLUSTERDOWN',
  SESSION_EXPIRED: 'TRYAGAIN',
  TIMEOUT: 'TRYAGAIN',
  BUSY: 'TRYAGAIN',
  DISK_FULL: 'MISCONF',
  NOT_FOUND: 'ERR',
  NOT_ALLOWED: 'ERR',
  INTERNAL: 'ERR',
};

/** Codes of a store, not of a command. If {@link failure} has not replaced them, a write may still take effect. */
const STORE_CODES = [
  ...Object.keys(CODES).filter((code) => CODES[code] !== 'ERR'),
  'FAULTED',
  'INTERNAL',
  'IO',
  'CORRUPT',
];

/**
 * Returns the exception that {@link failure} has encoded. `error`: the error reply. An error of a command is returned
 * unchanged.
 */
export function thrownBy(error: HoldfastError): HoldfastError {
  const [, replaced = '', text] = /^[A-Z]+ ([A-Z_]+): (.*)$/s.exec(error.message) ?? [];
  if (CODES[replaced] === error.code) return new HoldfastError(replaced, text ?? '');
  const { code, message } = error;
  if (!STORE_CODES.includes(code)) return error;
  return new HoldfastError(code, message.slice(code.length + 1), { mayTakeEffect: true });
}

/** Encodes an exception as an error reply. A bug is also logged, because only the client would learn of it otherwise. */
export function failure(thrown: unknown): string {
  if (isBug(thrown)) {
    logBug(thrown);
    // The command may have taken effect, so the code is not replaced.
    return error(`INTERNAL ${internalError(thrown).message}`);
  }
  if (!(thrown instanceof HoldfastError)) return error(`ERR ${messageOf(thrown)}`);
  const { code, message, mayTakeEffect } = thrown;
  if (message.startsWith(`${code} `)) return error(message);
  const known = mayTakeEffect ? undefined : CODES[code];
  return error(known === undefined ? `${code} ${message}` : `${known} ${code}: ${message}`);
}
