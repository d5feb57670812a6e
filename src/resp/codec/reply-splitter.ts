/** Splits the bytes of a connection into replies. `decodeReply` decodes them. */

import { tagged } from '../../base/error-tags.ts';
import { protocolError } from '../../base/errors.ts';

const CARRIAGE_RETURN = 0x0d;
const ZERO = 0x30;
const LINE_END_BYTES = 2;
/** Types without further content after their line: `+ - : , # _`, and `(` for the id of a wait. */
const LINES: ReadonlySet<number> = new Set(Buffer.from('+-:,#_('));
/** Types with a length and that number of bytes: strings (`$`), and the verbatim strings of RESP3 (`=`). */
const BULKS: ReadonlySet<number> = new Set(Buffer.from('$='));
/** The number of items for each unit of the length: 2 for maps (`%`) and attributes (`|`). */
const ITEMS: ReadonlyMap<number, number> = new Map([
  [0x2a, 1],
  [0x7e, 1],
  [0x3e, 1],
  [0x25, 2],
  [0x7c, 2],
]);

/** Size of the shortest item, the null of RESP3. */
const ITEM_BYTES_MIN = 3;
const NO_BYTES = Buffer.alloc(0);

/** Limits for the replies of a server that may be broken, or may speak another protocol. */
export interface ReplyLimits {
  readonly lineBytesMax: number;
  readonly replyBytesMax: number;
}

const ANY_SIZE: ReplyLimits = { lineBytesMax: Infinity, replyBytesMax: Infinity };

/** Parses the length in a header. A string for each header would cost more than the client's own parsing of the reply. */
function lengthAt(bytes: Buffer, start: number, end: number): number {
  let length = 0;
  for (let at = start; at < end; at++) {
    const digit = (bytes[at] as number) - ZERO;
    if (digit < 0 || digit > 9) return Number(bytes.toString('latin1', start, end));
    length = 10 * length + digit;
  }
  return length;
}

/** Collects the pieces that a connection receives, and returns each reply when it is complete. */
export class ReplySplitter {
  readonly #limits: ReplyLimits;
  /** The received bytes are those between `#start` and `#end`. The rest is free capacity. */
  #buffer: Buffer = NO_BYTES;
  #start = 0;
  #end = 0;
  /** Position of the next item of the current reply. It can be after `#end`. */
  #next = 0;
  /** Number of items that the current reply still needs. */
  #items = 1;

  constructor(limits = ANY_SIZE) {
    this.#limits = limits;
  }

  /** The bytes after the last reply that {@link next} has returned, as a view. */
  get rest(): Buffer {
    return this.#buffer.subarray(this.#start, this.#end);
  }

  /** Adds received bytes. The caller must not change the buffer afterwards. */
  push(piece: Buffer): void {
    if (this.#start === this.#end) {
      this.#buffer = piece;
      this.#next -= this.#start;
      this.#start = 0;
      this.#end = piece.length;
      return;
    }
    if (this.#end + piece.length > this.#buffer.length) this.#grow(piece.length);
    this.#buffer.set(piece, this.#end);
    this.#end += piece.length;
  }

  /**
   * Returns the next complete reply as a view, whose bytes are never overwritten. Returns `undefined` if it is not
   * complete.
   *
   * @throws HoldfastError `PROTOCOL` if the bytes are no reply, or exceed a limit. The splitter cannot be used any more.
   */
  next(): Buffer | undefined {
    while (this.#items > 0) if (!this.#skipItem()) return undefined;
    if (this.#next > this.#end) return undefined;
    const reply = this.#buffer.subarray(this.#start, this.#next);
    this.#start = this.#next;
    this.#items = 1;
    if (this.#start === this.#end) this.#dropReadBytes();
    return reply;
  }

  /** Adds received bytes as {@link push} does, and returns the replies that are now complete. Throws as {@link next}. */
  split(piece: Buffer): Buffer[] {
    this.push(piece);
    const replies: Buffer[] = [];
    for (let reply = this.next(); reply !== undefined; reply = this.next()) replies.push(reply);
    return replies;
  }

  /** A short piece is a slice of the 64 KiB pool of `Buffer`. An idle connection must not keep all of that alive. */
  #dropReadBytes(): void {
    this.#buffer = NO_BYTES;
    this.#start = this.#end = this.#next = 0;
  }

  /** The capacity at least doubles, so that the bytes of a long reply are copied only a few times. */
  #grow(bytes: number): void {
    const unread = this.#end - this.#start;
    const grown = Buffer.allocUnsafeSlow(Math.max(2 * unread, unread + bytes));
    this.#buffer.copy(grown, 0, this.#start, this.#end);
    this.#buffer = grown;
    this.#next -= this.#start;
    this.#start = 0;
    this.#end = unread;
  }

  /** Moves `#next` after the current item, or to its first child. Returns false if its line is not complete. */
  #skipItem(): boolean {
    let lineEnd = this.#next + 1;
    while (lineEnd < this.#end && this.#buffer[lineEnd] !== CARRIAGE_RETURN) lineEnd++;
    if (lineEnd - this.#next > this.#limits.lineBytesMax)
      throw tagged('replyTooLong', protocolError('a line is too long'));
    if (lineEnd + 1 >= this.#end) return false;
    const kind = this.#buffer[this.#next] ?? 0;
    const content = lineEnd + LINE_END_BYTES;
    if (LINES.has(kind)) {
      this.#next = content;
    } else {
      const length = lengthAt(this.#buffer, this.#next + 1, lineEnd);
      const items = ITEMS.get(kind);
      if (!Number.isSafeInteger(length) || (!BULKS.has(kind) && items === undefined))
        throw protocolError(`invalid reply: type ${kind}`);
      // The length of a null is -1.
      const size = Math.max(length, 0);
      this.#next = items === undefined && length >= 0 ? content + length + LINE_END_BYTES : content;
      this.#items += size * (items ?? 0);
    }
    this.#items--;
    // The announced lengths count, so that a reply which is too long is refused before it has used the memory.
    if (this.#next - this.#start + this.#items * ITEM_BYTES_MIN > this.#limits.replyBytesMax)
      throw tagged('replyTooLong', protocolError('a reply is too long'));
    return true;
  }
}
