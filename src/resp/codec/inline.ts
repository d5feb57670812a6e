/** Parses inline commands: arguments separated by spaces, with quotes and escapes as in Redis. */
import { ProtocolError } from './protocol-error.ts';

const SPACE = new Set([0x20, 0x09, 0x0a, 0x0b, 0x0c, 0x0d, 0x00]);
const DOUBLE_QUOTE = 0x22;
const SINGLE_QUOTE = 0x27;
const BACKSLASH = 0x5c;
const ESCAPES = new Map([
  [0x6e, 0x0a],
  [0x72, 0x0d],
  [0x74, 0x09],
  [0x62, 0x08],
  [0x61, 0x07],
]);
const HEX_ESCAPE = /^\\x([0-9a-fA-F]{2})/;

/**
 * Returns the arguments in a line. A line of spaces has none. The rest of the line after `countMax` arguments is not read.
 *
 * @throws ProtocolError if a quote is not closed, or a closing quote is not followed by a space.
 */
export function splitInline(line: Buffer, countMax = Infinity): Buffer[] {
  const argv: Buffer[] = [];
  let at = 0;
  for (;;) {
    while (at < line.length && isSpace(line[at])) at++;
    if (at >= line.length || argv.length === countMax) return argv;
    const argument: number[] = [];
    at = readArgument(line, at, argument);
    argv.push(Buffer.from(argument));
  }
}

function isSpace(byte: number | undefined): boolean {
  return byte === undefined || SPACE.has(byte);
}

function readArgument(line: Buffer, start: number, argument: number[]): number {
  let at = start;
  while (at < line.length && !isSpace(line[at])) {
    const byte = line[at] ?? 0;
    if (byte === DOUBLE_QUOTE || byte === SINGLE_QUOTE) return readQuoted(line, at, argument);
    argument.push(byte);
    at++;
  }
  return at;
}

/** Reads a quoted part, which must end the argument. Returns the position after the closing quote. */
function readQuoted(line: Buffer, start: number, argument: number[]): number {
  const quote = line[start];
  let at = start + 1;
  while (at < line.length) {
    const byte = line[at] ?? 0;
    if (byte === quote) {
      if (!isSpace(line[at + 1])) break;
      return at + 1;
    }
    if (byte === BACKSLASH && at + 1 < line.length) {
      at += quote === DOUBLE_QUOTE ? readEscape(line, at, argument) : readSingleEscape(line, at, argument);
    } else {
      argument.push(byte);
      at++;
    }
  }
  throw new ProtocolError('unbalanced quotes in request');
}

/** Reads an escape sequence in double quotes. Returns its length. */
function readEscape(line: Buffer, at: number, argument: number[]): number {
  const hex = HEX_ESCAPE.exec(line.toString('latin1', at, at + 4))?.[1];
  if (hex !== undefined) {
    argument.push(Number.parseInt(hex, 16));
    return 4;
  }
  const byte = line[at + 1] ?? 0;
  argument.push(ESCAPES.get(byte) ?? byte);
  return 2;
}

/** Reads a backslash in single quotes, where only the quote can be escaped. Returns the length. */
function readSingleEscape(line: Buffer, at: number, argument: number[]): number {
  const quoted = line[at + 1] === SINGLE_QUOTE;
  argument.push(quoted ? SINGLE_QUOTE : BACKSLASH);
  return quoted ? 2 : 1;
}
