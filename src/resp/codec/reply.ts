/**
 * Decodes the replies of the log, of peers and of Redis servers. Native code builds the values, as for a direct call.
 *
 * The log's encoding is RESP3 with three exceptions: pairs are a push, replies with keys are an attribute, and a null array
 * is that of RESP2.
 */

import { isBug, logBug } from '../../base/bugs.ts';
import { tagged, tagOf } from '../../base/error-tags.ts';
import { HoldfastError, internalError, protocolError } from '../../base/errors.ts';
import { isError, messageOf } from '../../base/kinds.ts';
import { type Encoded, native, type ReplyValue } from '../../native/addon.ts';
import { answered } from '../../native/answered.ts';
import { ReplySplitter } from './reply-splitter.ts';

const CARRIAGE_RETURN = 0x0d;
const LINE_FEED = 0x0a;
const NULL = 0x5f;
const ARRAY = 0x2a;
const SMALL_DIGITS_MAX = 15;

/** Decodes the reply that begins at `start`. `bytes`: return bulk strings as Buffers (copies) instead of strings. */
export function decodeReply(resp: Buffer, bytes: boolean, start = 0): ReplyValue {
  if (isOk(resp, start)) return 'OK';
  if (resp[start] === NULL) return null;
  if (resp[start] === ARRAY && resp[start + 1] === 0x30 && resp[start + 2] === CARRIAGE_RETURN) return [];
  return smallInteger(resp, start) ?? answered(native.decodeReply(resp, bytes, bulkOf(bytes), start));
}

/** Decodes consecutive replies. */
export function decodeReplies(resp: Buffer, bytes: boolean): ReplyValue[] {
  return new ReplySplitter().split(resp).map((reply) => decodeReply(reply, bytes));
}

/**
 * Decodes consecutive messages for a subscriber, which are pushes in RESP3 and arrays in RESP2. The other functions would
 * take the items of a push for pairs.
 */
export function decodeMessages(resp: Buffer, bytes: boolean): ReplyValue[][] {
  return answered(native.decodeMessages(resp, bytes, bulkOf(bytes)));
}

/** Splits an encoded array into its encoded items. */
export function splitArray(resp: Buffer): Buffer[] {
  return new ReplySplitter().split(resp.subarray(resp.indexOf(LINE_FEED) + 1));
}

const bulkOf = (bytes: boolean) => (bytes ? copyOf : textOf);

function copyOf(resp: Buffer, start: number, end: number): Buffer {
  const copy = Buffer.allocUnsafe(end - start);
  resp.copy(copy, 0, start, end);
  return copy;
}

/** Converts bytes to a string. Throws `TOO_LARGE` if there are too many. */
export function textOf(resp: Buffer, start = 0, end = resp.length): string {
  try {
    return resp.toString('utf8', start, end);
  } catch {
    // Catch-all: only the conversion runs here, and each runtime has its own error for it.
    const text = `a value of ${end - start} bytes is too long for a string: use the commands of \`bytes\`; this value is the error's cause`;
    // The command has run, and may have removed the value, so the error contains it.
    throw new HoldfastError('TOO_LARGE', text, { mayTakeEffect: true, cause: copyOf(resp, start, end) });
  }
}

/** Whether the reply is `OK`, as for most writes. */
function isOk(resp: Buffer, at: number): boolean {
  return (
    resp[at] === 0x2b && resp[at + 1] === 0x4f && resp[at + 2] === 0x4b && resp[at + 3] === CARRIAGE_RETURN
  );
}

/** Decodes a non-negative integer without creating a string. Returns `undefined` for other replies. */
function smallInteger(resp: Buffer, start: number): number | undefined {
  if (resp[start] !== 0x3a) return undefined;
  let value = 0;
  for (let at = start + 1; at <= start + SMALL_DIGITS_MAX + 1; at++) {
    const digit = (resp[at] ?? 0) - 0x30;
    if (digit >= 0 && digit <= 9) value = value * 10 + digit;
    else return resp[at] === CARRIAGE_RETURN && at > start + 1 ? value : undefined;
  }
  return undefined;
}

/**
 * Converts an exception while reading the replies of another process to `PROTOCOL`, and a bug to `INTERNAL`. A bug is also
 * logged, because a client that reconnects may never show it.
 */
export function replyError(thrown: unknown, peer?: string): HoldfastError {
  const isMalformed = isError(thrown) && thrown.name === 'RangeError';
  if (isMalformed || !isBug(thrown)) return tagged(tagOf(thrown), protocolError(messageOf(thrown), peer));
  logBug(thrown);
  return internalError(thrown);
}

/** Returns the error for an error reply. Its text before the first space is the code. */
export function errorOfLine(line: string): HoldfastError {
  const space = line.indexOf(' ');
  return new HoldfastError(space < 0 ? line : line.slice(0, space), line);
}

/** Parses an integer. Above 2^53 it is a bigint. */
export function integer(line: string): number | bigint {
  const value = Number(line);
  return Number.isSafeInteger(value) ? value : BigInt(line);
}

/** Decodes one reply, and throws it if it is an error. Bulk strings are Buffers. */
export function decodeOrThrow(reply: Encoded): ReplyValue {
  const value = decodeReply(typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply, true);
  if (value instanceof HoldfastError) throw value;
  return value;
}
