/** Parses the requests of a Redis client: arrays of bulk strings, or inline commands. Errors have the text of Redis. */
import { limits } from '../../base/limits.ts';
import { splitInline } from './inline.ts';
import { ProtocolError } from './protocol-error.ts';

const STAR = 0x2a;
const DOLLAR = 0x24;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const ZERO = 0x30;
const NINE = 0x39;
const MINUS = 0x2d;
const LINE_END_BYTES = 2;
/** Enough for every valid length. */
const DIGITS_MAX = 10;
/** The limits of Redis for requests before authentication. */
const ANONYMOUS_ARGUMENTS_MAX = 10;
const ANONYMOUS_BULK_BYTES_MAX = 16_384;
/** The usual size of a piece from a socket. */
const PIECE_BYTES = 64 * 1024;
/** After this number of pieces, short ones are merged. */
const MERGED_PIECES = 256;
const NO_INPUT = Buffer.alloc(0);

/** The largest argument, and the largest sum of the arguments of a request, that a parser accepts. */
type SizeLimits = Readonly<Record<'respBulkBytesMax' | 'respRequestBytesMax', number>>;

const ANY_SIZE: SizeLimits = { respBulkBytesMax: Infinity, respRequestBytesMax: Infinity };

/**
 * Returns the arguments of requests that this program has encoded itself, as views of `resp`. The arguments of several
 * commands, as in a transaction, follow each other. The limits for clients do not apply, because the `RESTORE` request
 * for a large collection in an RDB file can exceed them.
 */
export function decodeArguments(resp: Buffer): Buffer[] {
  const [all = [], ...others] = decodeCommands(resp);
  for (const argv of others) for (const argument of argv) all.push(argument);
  return all;
}

/** Like {@link decodeArguments}, but returns the arguments of each command separately. */
export function decodeCommands(resp: Buffer): Buffer[][] {
  const parser = new RequestParser(ANY_SIZE);
  parser.push(resp);
  const commands: Buffer[][] = [];
  for (let argv = parser.next(); argv !== undefined; argv = parser.next()) commands.push(argv);
  return commands;
}

/** The parser of a connection. */
export class RequestParser {
  readonly #sizeLimits: SizeLimits;
  #buffer: Buffer = NO_INPUT;
  /** Position of the first unread byte in `#buffer`. */
  #position = 0;
  /** Later input. It is only joined with `#buffer` when `#minBytes` are available, so a long bulk string is copied once. */
  #pieces: Buffer[] = [];
  #pieceBytes = 0;
  /** The number of the pieces at the end of `#pieces` that `#mergeShortPieces` has not seen. */
  #newPieces = 0;
  /** Number of unread bytes that the next step needs at least. */
  #minBytes = 1;
  /** The arguments that were read of the current request, and their final number. It is 0 between requests. */
  #argv: Buffer[] = [];
  #argvLength = 0;
  #requestBytes = 0;
  /** Length of the current bulk string, or -1 if its header was not read yet. */
  #bulkBytes = -1;
  #isAnonymous = false;

  constructor(sizeLimits: SizeLimits = limits) {
    this.#sizeLimits = sizeLimits;
  }

  /** Bytes of input that are not parsed yet. */
  get bufferedBytes(): number {
    return this.#buffer.length - this.#position + this.#pieceBytes;
  }

  /** Adds input. The caller must not change the buffer afterwards. */
  push(piece: Buffer): void {
    if (this.#position === this.#buffer.length && this.#pieceBytes === 0) {
      this.#buffer = piece;
      this.#position = 0;
      return;
    }
    this.#pieces.push(piece);
    this.#pieceBytes += piece.length;
    if (++this.#newPieces === MERGED_PIECES) this.#mergeShortPieces();
  }

  /** Frees the input that is not parsed yet. */
  discard(): void {
    this.#buffer = NO_INPUT;
    this.#pieces = [];
    this.#position = this.#pieceBytes = this.#newPieces = 0;
  }

  /** Each piece is an object on the heap. Input that waits in very short pieces would need many times its size there. */
  #mergeShortPieces(): void {
    const recent = this.#pieces.splice(-this.#newPieces);
    const bytes = recent.reduce((sum, { length }) => sum + length, 0);
    this.#pieces.push(...(bytes <= 16 * PIECE_BYTES ? [Buffer.concat(recent)] : recent));
    this.#newPieces = 0;
  }

  /**
   * If the input continues with an array, calls `take` with it. Returns the result, and skips its `bytes`, which must be
   * complete requests.
   */
  offer<T extends { readonly bytes: number }>(
    take: (input: Buffer, start: number) => T | undefined,
  ): T | undefined {
    if (this.#argvLength > 0 || !this.#hasMinBytes() || this.#buffer[this.#position] !== STAR)
      return undefined;
    const taken = take(this.#buffer, this.#position);
    if (taken === undefined) return undefined;
    this.#position += taken.bytes;
    this.#minBytes = 1;
    this.#dropReadInput();
    return taken;
  }

  /**
   * Returns the next request, or `undefined` if it is not complete. With `isAnonymous`, it must be small, and an
   * empty request is returned instead of skipped, so that the caller can limit the work for a flood of them.
   *
   * @throws ProtocolError if it is invalid. The parser cannot be used any more.
   */
  next(isAnonymous = false): Buffer[] | undefined {
    this.#isAnonymous = isAnonymous;
    const argv = this.#readRequest();
    this.#dropReadInput();
    return argv;
  }

  #readRequest(): Buffer[] | undefined {
    for (;;) {
      if (!this.#hasMinBytes()) return undefined;
      if (this.#argvLength > 0) {
        if (!this.#readArgument()) return undefined;
        if (this.#argv.length === this.#argvLength) return this.#take();
      } else {
        const argv = this.#readStart();
        if (argv === undefined || argv.length > 0 || (this.#isAnonymous && this.#argvLength === 0))
          return argv;
      }
    }
  }

  /** Reads the first line of a request, if it is complete. Returns its arguments, of which the header of an array has none. */
  #readStart(): Buffer[] | undefined {
    if (this.#buffer[this.#position] === STAR) return this.#readHeader() ? [] : undefined;
    const line = this.#line(LINE_FEED, 'too big inline request');
    if (line === undefined) return undefined;
    if (!this.#isAnonymous) return splitInline(line);
    // Unlike a bulk string, a line is read byte by byte. So all its arguments share the limit of one.
    if (line.length > ANONYMOUS_BULK_BYTES_MAX) throw new ProtocolError('unauthenticated bulk length');
    const argv = splitInline(line, ANONYMOUS_ARGUMENTS_MAX + 1);
    if (argv.length > ANONYMOUS_ARGUMENTS_MAX) throw new ProtocolError('unauthenticated multibulk length');
    return argv;
  }

  /** Whether `#minBytes` are available. If so, the pieces are joined as necessary. */
  #hasMinBytes(): boolean {
    const unread = this.#buffer.length - this.#position;
    if (unread >= this.#minBytes) return true;
    if (unread + this.#pieceBytes < this.#minBytes) return false;
    // Much input can wait. Joining all of it would double its memory, and each argument would keep all of it alive.
    let count = 0;
    let bytes = 0;
    for (const piece of this.#pieces) {
      if (bytes >= this.#minBytes - unread + PIECE_BYTES) break;
      bytes += piece.length;
      count++;
    }
    this.#buffer = Buffer.concat([this.#buffer.subarray(this.#position), ...this.#pieces.splice(0, count)]);
    this.#position = 0;
    this.#pieceBytes -= bytes;
    this.#newPieces = Math.min(this.#newPieces, this.#pieces.length);
    return true;
  }

  /** A short piece is a slice of the 64 KiB pool of `Buffer`. An idle connection must not keep all of that alive. */
  #dropReadInput(): void {
    if (this.#position < this.#buffer.length) return;
    this.#buffer = NO_INPUT;
    this.#position = 0;
  }

  /** Sets `#minBytes`. Returns whether the bytes are already available. */
  #require(bytes: number): boolean {
    this.#minBytes = bytes;
    return this.#hasMinBytes();
  }

  #readHeader(): boolean {
    const line = this.#line(CARRIAGE_RETURN, 'too big mbulk count string');
    if (line === undefined) return false;
    const argv = lengthIn(line.subarray(1), limits.respRequestArgumentsMax);
    if (argv === undefined) throw new ProtocolError('invalid multibulk length');
    if (this.#isAnonymous && argv > ANONYMOUS_ARGUMENTS_MAX)
      throw new ProtocolError('unauthenticated multibulk length');
    // As in Redis, empty requests are ignored.
    this.#argvLength = Math.max(argv, 0);
    return true;
  }

  #readArgument(): boolean {
    if (this.#bulkBytes < 0 && !this.#readBulkHeader()) return false;
    const end = this.#position + this.#bulkBytes;
    if (this.#buffer.length < end + LINE_END_BYTES) {
      const more = this.#require(this.#bulkBytes + LINE_END_BYTES);
      return more && this.#readArgument();
    }
    if (this.#buffer[end] !== CARRIAGE_RETURN || this.#buffer[end + 1] !== LINE_FEED) {
      throw new ProtocolError('expected CRLF after a bulk');
    }
    this.#argv.push(this.#buffer.subarray(this.#position, end));
    this.#position = end + LINE_END_BYTES;
    this.#bulkBytes = -1;
    this.#minBytes = 1;
    return true;
  }

  #readBulkHeader(): boolean {
    const kind = this.#buffer[this.#position] ?? 0;
    if (kind !== DOLLAR) throw new ProtocolError(`expected '$', got '${printable(kind)}'`);
    const line = this.#line(CARRIAGE_RETURN, 'too big bulk count string');
    if (line === undefined) return false;
    const length = lengthIn(line.subarray(1), this.#sizeLimits.respBulkBytesMax);
    if (length === undefined || length < 0) throw new ProtocolError('invalid bulk length');
    if (this.#isAnonymous && length > ANONYMOUS_BULK_BYTES_MAX)
      throw new ProtocolError('unauthenticated bulk length');
    this.#requestBytes += length;
    if (this.#requestBytes > this.#sizeLimits.respRequestBytesMax) throw new ProtocolError('too big request');
    this.#bulkBytes = length;
    return true;
  }

  /** Reads a line, and returns it without its end. `lineEnd`: the first byte of the end. */
  #line(lineEnd: number, tooBig: string): Buffer | undefined {
    const start = this.#position;
    const found = this.#buffer.indexOf(lineEnd, start);
    const next = lineEnd === LINE_FEED ? found + 1 : found + LINE_END_BYTES;
    if (found < 0 || next > this.#buffer.length) {
      const unread = this.#buffer.length - start;
      if (unread > limits.respLineBytesMax) throw new ProtocolError(tooBig);
      return this.#require(unread + 1) ? this.#line(lineEnd, tooBig) : undefined;
    }
    if (found - start > limits.respLineBytesMax) throw new ProtocolError(tooBig);
    if (lineEnd === CARRIAGE_RETURN && this.#buffer[found + 1] !== LINE_FEED) {
      throw new ProtocolError('expected CRLF at the end of a line');
    }
    this.#position = next;
    this.#minBytes = 1;
    return this.#buffer.subarray(start, found);
  }

  #take(): Buffer[] {
    const argv = this.#argv;
    this.#argv = [];
    this.#argvLength = 0;
    this.#requestBytes = 0;
    return argv;
  }
}

/** Parses a length as Redis does. Returns -1 for negative numbers, and `undefined` if it is invalid or above `max`. */
function lengthIn(digits: Buffer, max: number): number | undefined {
  const negative = digits[0] === MINUS;
  const first = negative ? 1 : 0;
  const count = digits.length - first;
  if (count < 1 || count > DIGITS_MAX || (digits[first] === ZERO && (negative || count > 1)))
    return undefined;
  let value = 0;
  for (let i = first; i < digits.length; i++) {
    const digit = digits[i] ?? 0;
    if (digit < ZERO || digit > NINE) return undefined;
    value = value * 10 + digit - ZERO;
  }
  if (negative) return -1;
  return value <= max ? value : undefined;
}

function printable(byte: number): string {
  return byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ' ';
}
