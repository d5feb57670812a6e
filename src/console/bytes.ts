/** Converts bytes to their forms in the API. */
import { isUtf8 } from 'node:buffer';
import type { Bytes, Excerpt } from './protocol.ts';

/** The longest character of UTF-8. */
export const CHARACTER_BYTES_MAX = 4;

export function toBytes(bytes: Buffer): Bytes {
  return isUtf8(bytes) ? bytes.toString() : { hex: bytes.toString('hex') };
}

/** Returns the start of a text without its last character, if that is incomplete. Other bytes are returned unchanged. */
export function wholeCharacters(start: Buffer): Buffer {
  for (let cut = 0; cut < Math.min(CHARACTER_BYTES_MAX, start.length); cut++) {
    const shorter = start.subarray(0, start.length - cut);
    if (isUtf8(shorter)) return shorter;
  }
  return start;
}

/** Returns up to `bytesMax` bytes. If `bytes` is itself only a start, `length` is that of the whole. */
export function excerptOf(bytes: Buffer, bytesMax: number, length = bytes.length): Excerpt {
  const start = bytes.subarray(0, bytesMax);
  return start.length === length
    ? { data: toBytes(start) }
    : { data: toBytes(wholeCharacters(start)), length };
}
