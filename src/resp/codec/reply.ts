/**
 * Decodes the replies of requests that went through the log. The result equals that of a direct call.
 *
 * The encoding is RESP3 with three exceptions: pairs are a push, replies with keys are an attribute, and a null array is
 * that of RESP2.
 */

import { isBug, logBug } from '../../base/bugs.ts';
import { tagged, tagOf } from '../../base/error-tags.ts';
import { HoldfastError, internalError, protocolError } from '../../base/errors.ts';
import { isError, messageOf } from '../../base/kinds.ts';
import type { Encoded, ReplyValue } from '../../native/addon.ts';

const LINE_END_BYTES = 2;
const CARRIAGE_RETURN = 0x0d;
const LINE_FEED = 0x0a;
const SMALL_DIGITS_MAX = 15;

/** Decodes the reply that begins at `start`. `bytes`: return bulk strings as Buffers (copies) instead of strings. */
export function decodeReply(resp: Buffer, bytes: boolean, start = 0): ReplyValue {
  if (isOk(resp, start)) return 'OK';
  return smallInteger(resp, start) ?? new ReplyReader(resp, bytes, start).read();
}

/** Decodes consecutive replies. */
export function decodeReplies(resp: Buffer, bytes: boolean): ReplyValue[] {
  return new ReplyReader(resp, bytes, 0).readAll();
}

/**
 * Decodes consecutive messages for a subscriber, which are pushes in RESP3 and arrays in RESP2. The other functions would
 * take the items of a push for pairs.
 */
export function decodeMessages(resp: Buffer, bytes: boolean): ReplyValue[][] {
  return new ReplyReader(resp, bytes, 0).readMessages();
}

/** Splits an encoded array into its encoded items. */
export function splitArray(resp: Buffer): Buffer[] {
  return new ReplyReader(resp, true, 0).split();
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

/** The command has run, and may have removed the value, so the error contains it. */
export function tooLong(bytes: Buffer): HoldfastError {
  const text = `a value of ${bytes.length} bytes is too long for a string: use the commands of \`bytes\`; this value is the error's cause`;
  return new HoldfastError('TOO_LARGE', text, { mayTakeEffect: true, cause: Buffer.from(bytes) });
}

/**
 * Converts an exception while reading the replies of another process to `PROTOCOL`, and a bug to `INTERNAL`. A bug is also
 * logged, because a client that reconnects may never show it.
 */
export function replyError(thrown: unknown, peer?: string): HoldfastError {
  // Deep nesting overflows the stack, and `BigInt` throws a `SyntaxError` for an invalid integer.
  const isMalformed = isError(thrown) && (thrown.name === 'RangeError' || thrown.name === 'SyntaxError');
  if (isMalformed || !isBug(thrown)) return tagged(tagOf(thrown), protocolError(messageOf(thrown), peer));
  logBug(thrown);
  return internalError(thrown);
}

/** Returns the error for an error reply. Its text before the first space is the code. */
export function errorOfLine(line: string): HoldfastError {
  const space = line.indexOf(' ');
  return new HoldfastError(space < 0 ? line : line.slice(0, space), line);
}

class ReplyReader {
  readonly #resp: Buffer;
  readonly #bytes: boolean;
  #at: number;

  constructor(resp: Buffer, bytes: boolean, start: number) {
    this.#resp = resp;
    this.#bytes = bytes;
    this.#at = start;
  }

  read(): ReplyValue {
    const kind = this.#resp[this.#at++];
    const line = this.#line();
    switch (kind) {
      case 0x2b: // +
        return line;
      case 0x2d: // -
        return errorOfLine(line);
      case 0x3a: // :
        return integer(line);
      case 0x24: // $
      case 0x3d: // =, which keeps the prefix with its format
        return this.#bulk(Number(line));
      case 0x5f: // _
        return null;
      case 0x2c: // ,
        return double(line);
      case 0x23: // #
        return line === 't' ? 1 : 0;
      case 0x2a: // *
        return line === '-1' ? null : this.#array(Number(line));
      case 0x3e: // >, whose length counts both items of each pair
        return this.#pairs(Number(line) / 2);
      case 0x7e: // ~
        return new Set(this.#array(Number(line)));
      case 0x7c: // |
        return this.#pairs(Number(line));
      case 0x25: // %
        return this.#map(Number(line));
      default:
        throw new RangeError(`unknown type of reply: byte ${kind}`);
    }
  }

  readAll(): ReplyValue[] {
    const values: ReplyValue[] = [];
    while (this.#at < this.#resp.length) values.push(this.read());
    return values;
  }

  readMessages(): ReplyValue[][] {
    const messages: ReplyValue[][] = [];
    while (this.#at < this.#resp.length) messages.push(this.#array(Number(this.#line().slice(1))));
    return messages;
  }

  split(): Buffer[] {
    const count = Number(this.#line().slice(1));
    return Array.from({ length: count }, () => {
      const start = this.#at;
      this.read();
      return this.#resp.subarray(start, this.#at);
    });
  }

  #line(): string {
    let end = this.#at;
    while (this.#resp[end] !== CARRIAGE_RETURN || this.#resp[end + 1] !== LINE_FEED) {
      if (++end >= this.#resp.length) throw new RangeError('incomplete reply: the end of a line is missing');
    }
    const line = this.#resp.toString('utf8', this.#at, end);
    this.#at = end + LINE_END_BYTES;
    return line;
  }

  #bulk(length: number): string | Buffer | null {
    if (length < 0) return null;
    const start = this.#at;
    this.#at = start + length + LINE_END_BYTES;
    if (this.#at > this.#resp.length)
      throw new RangeError('incomplete reply: the end of a bulk string is missing');
    if (this.#bytes) return Buffer.from(this.#resp.subarray(start, start + length));
    try {
      return this.#resp.toString('utf8', start, start + length);
    } catch {
      // Catch-all: only the conversion runs here, and each runtime has its own error for it.
      throw tooLong(this.#resp.subarray(start, start + length));
    }
  }

  #array(length: number): ReplyValue[] {
    const values: ReplyValue[] = [];
    for (let i = 0; i < length; i++) values.push(this.read());
    return values;
  }

  #pairs(length: number): ReplyValue[] {
    const pairs: ReplyValue[] = [];
    for (let i = 0; i < length; i++) pairs.push(this.#array(2));
    return pairs;
  }

  #map(length: number): Map<ReplyValue, ReplyValue> {
    const map = new Map<ReplyValue, ReplyValue>();
    for (let i = 0; i < length; i++) {
      const key = this.read();
      map.set(key, this.read());
    }
    return map;
  }
}

/** Parses an integer. Above 2^53 it is a bigint. */
export function integer(line: string): number | bigint {
  const value = Number(line);
  return Number.isSafeInteger(value) ? value : BigInt(line);
}

function double(line: string): number {
  if (line === 'inf') return Number.POSITIVE_INFINITY;
  if (line === '-inf') return Number.NEGATIVE_INFINITY;
  return Number(line);
}

/** Decodes one reply, and throws it if it is an error. Bulk strings are Buffers. */
export function decodeOrThrow(reply: Encoded): ReplyValue {
  const value = decodeReply(typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply, true);
  if (value instanceof HoldfastError) throw value;
  return value;
}
