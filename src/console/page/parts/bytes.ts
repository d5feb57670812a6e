/** Conversions of the protocol's `Bytes`, which are a string if they are valid UTF-8, and otherwise hex digits. */
import type { Bytes } from '../../protocol.ts';

const ENCODER = new TextEncoder();
/** Without `ignoreBOM`, the decoder would drop a byte order mark, and the page would name another key. */
const DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Returns two hex digits for each byte. It also serves as the identity of a key. */
export function hexOf(bytes: Bytes): string {
  if (typeof bytes !== 'string') return bytes.hex;
  return Array.from(ENCODER.encode(bytes), (byte) => byte.toString(16).padStart(2, '0')).join('');
}

/** Returns the value of each byte in `hex`. */
export function octetsOf(hex: string): Uint8Array {
  return Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

/** Returns text if `hex` is valid UTF-8. */
export function fromHex(hex: string): Bytes {
  try {
    return DECODER.decode(octetsOf(hex));
  } catch {
    return { hex };
  }
}

/** Returns the bytes of hex digits that a user has typed, or `undefined` if they are not pairs of digits. */
export function parseHex(text: string): Bytes | undefined {
  const hex = text.replaceAll(/\s/g, '').toLowerCase();
  return hex.length % 2 === 0 && !/[^\da-f]/.test(hex) ? fromHex(hex) : undefined;
}

/** Returns `bytes` without its start `prefix`. */
export function after(prefix: Bytes, bytes: Bytes): Bytes {
  if (typeof prefix === 'string' && typeof bytes === 'string') return bytes.slice(prefix.length);
  return fromHex(hexOf(bytes).slice(hexOf(prefix).length));
}

export const startsWith = (bytes: Bytes, prefix: Bytes): boolean => hexOf(bytes).startsWith(hexOf(prefix));

/** Returns a glob pattern that matches only `text`. */
export const literalPattern = (text: string): string => text.replaceAll(/[*?[\]\\]/g, '\\$&');
