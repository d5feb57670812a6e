/** Encodes requests as RESP arrays of bulk strings: for the log, for a peer's RESP server, and for Redis servers. */
import type { Argument, Encoded } from '../../native/addon.ts';

const DOLLAR = 0x24;
const STAR = 0x2a;
const ZERO = 0x30;
const LINE_END_BYTES = 2;
/** Size of a RESP header: its type, a length with up to 17 digits, and the line end. */
const HEADER_BYTES_MAX = 20;
/** Strings up to this length are written character by character. */
const SHORT_CHARACTERS = 48;
/** Initial size of the buffer of an encoder, and the largest size that it keeps after `clear()`. */
const FIRST_BYTES = 1024;
const KEPT_BYTES_MAX = 4 * 1024 * 1024;

/** Appends requests to a buffer that grows as needed, and that is reused after {@link clear}. */
export class RequestEncoder {
  #buffer: Buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
  #at = 0;

  /** Size of the content. */
  get bytes(): number {
    return this.#at;
  }

  /** The memory that begins with the content. Unlike {@link view}, this creates no object. */
  get memory(): Buffer {
    return this.#buffer;
  }

  /** Appends a command. Strings are encoded as UTF-8, and numbers as decimal text. */
  command(argv: readonly Argument[]): void {
    this.#header(STAR, argv.length);
    for (const argument of argv) this.#bulk(argument);
  }

  /** Appends `MULTI`, the commands and `EXEC`. */
  transaction(commands: readonly (readonly Argument[])[]): void {
    this.command(['MULTI']);
    for (const argv of commands) this.command(argv);
    this.command(['EXEC']);
  }

  /** Appends data that is already encoded. A string has one character for each byte. */
  append(encoded: Encoded | Uint8Array): void {
    this.#reserve(encoded.length);
    if (typeof encoded === 'string') this.#buffer.write(encoded, this.#at, 'latin1');
    else this.#buffer.set(encoded, this.#at);
    this.#at += encoded.length;
  }

  /** Leaves space for a value that the caller knows only later, such as a length. Returns the position after it. */
  skip(bytes: number): number {
    this.#reserve(bytes);
    this.#at += bytes;
    return this.#at;
  }

  /** Writes a little-endian number into space that {@link skip} has left. */
  setUint32(position: number, value: number): void {
    this.#buffer.writeUInt32LE(value, position);
  }

  /** Returns the content from `start` on without a copy, so later requests can overwrite it. */
  view(start: number): Buffer {
    return this.#buffer.subarray(start, this.#at);
  }

  /** Removes the content after the first `bytes`. */
  truncate(bytes: number): void {
    this.#at = bytes;
  }

  /** Removes all content, and frees the memory that an unusually large request has needed. */
  clear(): void {
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
    this.#at = 0;
  }

  #bulk(argument: Argument): void {
    if (typeof argument === 'object') {
      this.#header(DOLLAR, argument.byteLength);
      this.#reserve(argument.byteLength + LINE_END_BYTES);
      this.#buffer.set(argument, this.#at);
      this.#at += argument.byteLength;
    } else {
      const text = typeof argument === 'string' ? argument : String(argument);
      if (text.length > SHORT_CHARACTERS || !this.#short(text)) this.#long(text);
    }
    this.#lineEnd();
  }

  /**
   * Writes a short ASCII string. A loop is faster than a native call here. Returns false for other strings.
   */
  #short(text: string): boolean {
    const start = this.#at;
    this.#header(DOLLAR, text.length);
    this.#reserve(SHORT_CHARACTERS + LINE_END_BYTES);
    const buffer = this.#buffer;
    let at = this.#at;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code > 0x7f) {
        this.#at = start;
        return false;
      }
      buffer[at++] = code;
    }
    this.#at = at;
    return true;
  }

  #long(text: string): void {
    const length = Buffer.byteLength(text);
    this.#header(DOLLAR, length);
    this.#reserve(length + LINE_END_BYTES);
    this.#at += this.#buffer.write(text, this.#at, length, length === text.length ? 'latin1' : 'utf8');
  }

  #header(kind: number, length: number): void {
    this.#reserve(HEADER_BYTES_MAX);
    this.#buffer[this.#at++] = kind;
    let digits = 1;
    for (let rest = length; rest >= 10; rest = Math.floor(rest / 10)) digits++;
    let rest = length;
    for (let at = this.#at + digits - 1; at >= this.#at; at--) {
      this.#buffer[at] = ZERO + (rest % 10);
      rest = Math.floor(rest / 10);
    }
    this.#at += digits;
    this.#lineEnd();
  }

  #lineEnd(): void {
    this.#buffer[this.#at++] = 13;
    this.#buffer[this.#at++] = 10;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes <= this.#buffer.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(this.#buffer.length * 2, this.#at + bytes));
    this.#buffer.copy(grown, 0, 0, this.#at);
    this.#buffer = grown;
  }
}

const shared = new RequestEncoder();

/** Returns the encoding of a command. */
export function encodeCommand(argv: readonly Argument[]): Buffer {
  return encodeCommands([argv]);
}

/** Returns the encoding of `MULTI`, the commands and `EXEC`. */
export function encodeTransaction(commands: readonly (readonly Argument[])[]): Buffer {
  return copyAfter(() => shared.transaction(commands));
}

/** Returns the encoding of several commands, which are sent together as a pipeline. */
export function encodeCommands(commands: readonly (readonly Argument[])[]): Buffer {
  return copyAfter(() => {
    for (const argv of commands) shared.command(argv);
  });
}

/** If `write` throws, the incomplete request must not become the start of the next one. */
function copyAfter(write: () => void): Buffer {
  try {
    write();
    return Buffer.from(shared.view(0));
  } finally {
    shared.clear();
  }
}
