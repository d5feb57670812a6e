/**
 * Buffers the input of a Redis client, and returns its requests: arrays of bulk strings, which native code parses, or
 * inline commands. Errors have the text of Redis.
 */
import { limits } from '../../base/limits.ts';
import { native } from '../../native/addon.ts';
import { splitInline } from './inline.ts';
import { ProtocolError } from './protocol-error.ts';

const STAR = 0x2a;
const LINE_FEED = 0x0a;
/** The limits of Redis for requests before authentication. */
const ANONYMOUS_ARGUMENTS_MAX = 10;
const ANONYMOUS_BULK_BYTES_MAX = 16_384;
/** The usual size of a piece from a socket. */
const PIECE_BYTES = 64 * 1024;
/** After this number of pieces, short ones are merged. */
const MERGED_PIECES = 256;
const NO_INPUT = Buffer.alloc(0);

/** The positions in `scan`, which `native.scanRequest` describes. */
const SCAN = { missing: 0, requestBytes: 1, bulkBytes: 2, end: 3, minBytes: 4, count: 5, bounds: 6 } as const;
/** Shared by all parsers of this thread. A request with over 1,024 arguments takes several calls. */
const scan = new Float64Array(SCAN.bounds + 2 * 1024);

/** Limits for `native.scanRequest`. */
const SIZES = [limits.respBulkBytesMax, limits.respRequestBytesMax];
const ANONYMOUS_LIMITS = Float64Array.of(...SIZES, ANONYMOUS_ARGUMENTS_MAX, ANONYMOUS_BULK_BYTES_MAX);
const CLIENT_LIMITS = Float64Array.of(...SIZES, Infinity, Infinity);
const NO_LIMITS = new Float64Array(4).fill(Infinity);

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
  const parser = new RequestParser(NO_LIMITS);
  parser.push(resp);
  const commands: Buffer[][] = [];
  for (let argv = parser.next(); argv !== undefined; argv = parser.next()) commands.push(argv);
  return commands;
}

/** The parser of a connection. */
export class RequestParser {
  readonly #limits: Float64Array;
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
  /** The arguments that were read of the current request, and the number of the others. It is 0 between requests. */
  #argv: Buffer[] = [];
  #missing = 0;
  #requestBytes = 0;
  /** Length of the current bulk string, or -1 if its header was not read yet. */
  #bulkBytes = -1;

  constructor(sizeLimits = CLIENT_LIMITS) {
    this.#limits = sizeLimits;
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
    if (this.#missing > 0 || !this.#hasMinBytes() || this.#buffer[this.#position] !== STAR) return undefined;
    // Requests that have waited start together with those that have arrived meanwhile.
    if (this.#pieceBytes > 0 && this.bufferedBytes <= PIECE_BYTES) this.#join();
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
    let argv: Buffer[] | undefined;
    while (argv === undefined && this.#hasMinBytes()) {
      const isArray = this.#missing > 0 || this.#buffer[this.#position] === STAR;
      argv = isArray ? this.#readArray(isAnonymous) : this.#readInline(isAnonymous);
      // As in Redis, empty requests are ignored.
      if (argv?.length === 0 && !isAnonymous) argv = undefined;
    }
    this.#dropReadInput();
    return argv;
  }

  /** Reads the arguments in `#buffer`. Returns the request if it is complete. */
  #readArray(isAnonymous: boolean): Buffer[] | undefined {
    scan[SCAN.missing] = this.#missing;
    scan[SCAN.requestBytes] = this.#requestBytes;
    scan[SCAN.bulkBytes] = this.#bulkBytes;
    const sizeLimits = isAnonymous ? ANONYMOUS_LIMITS : this.#limits;
    const reason = native.scanRequest(this.#buffer, this.#position, sizeLimits, scan);
    if (reason !== null) throw new ProtocolError(reason);
    this.#missing = scan[SCAN.missing] as number;
    this.#requestBytes = scan[SCAN.requestBytes] as number;
    this.#bulkBytes = scan[SCAN.bulkBytes] as number;
    this.#position = scan[SCAN.end] as number;
    this.#minBytes = scan[SCAN.minBytes] as number;
    const argv = this.#argv;
    const end = SCAN.bounds + 2 * (scan[SCAN.count] as number);
    for (let at = SCAN.bounds; at < end; at += 2) argv.push(this.#buffer.subarray(scan[at], scan[at + 1]));
    // While the first line is incomplete, no argument is missing yet.
    if (this.#missing > 0 || this.#minBytes > 1) return undefined;
    this.#argv = [];
    return argv;
  }

  /** Returns the arguments of an inline command, if its line is complete. */
  #readInline(isAnonymous: boolean): Buffer[] | undefined {
    const end = this.#buffer.indexOf(LINE_FEED, this.#position);
    const line = this.#buffer.subarray(this.#position, end < 0 ? undefined : end);
    if (line.length > limits.respLineBytesMax) throw new ProtocolError('too big inline request');
    this.#minBytes = end < 0 ? line.length + 1 : 1;
    if (end < 0) return undefined;
    this.#position = end + 1;
    if (!isAnonymous) return splitInline(line);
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
    this.#join();
    return true;
  }

  /** Moves pieces into `#buffer`, until it has a piece's worth more than `#minBytes`. */
  #join(): void {
    const unread = this.#buffer.length - this.#position;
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
  }

  /** A short piece is a slice of the 64 KiB pool of `Buffer`. An idle connection must not keep all of that alive. */
  #dropReadInput(): void {
    if (this.#position < this.#buffer.length) return;
    this.#buffer = NO_INPUT;
    this.#position = 0;
  }
}
