/** Keys, values and the order of their use. They are the same for every store and in every run. */

/** The length of each string value. */
export const VALUE_BYTES = 100;

const POOL_BYTES = 2 ** 16;
const FIELD_BYTES = 20;
const THOUSAND = 1_000;
const SHORT = Array.from({ length: THOUSAND }, (_, i) => String(i));
const PADDED = SHORT.map((text) => text.padStart(3, '0'));

/** Returns a random number generator with a fixed seed (xorshift). Its numbers are from 0 to 1. */
function seeded(seed: number): () => number {
  let state = Math.imul(seed, 0x9e3779b1) || 1;
  return () => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) / 2 ** 32;
  };
}

/** Returns `count` random indices below `keys`. They are generated up front, outside the timed section. */
export function drawIndices(keys: number, count: number, seed: number): Uint32Array {
  const random = seeded(seed);
  return new Uint32Array(count).map(() => Math.floor(random() * keys));
}

/** Random printable characters. Values are cut from them, so that an RDB file cannot compress a value. */
const POOL = Buffer.from(drawIndices(64, POOL_BYTES + VALUE_BYTES, 1).map((letter) => 0x30 + letter));
const offsetOf = (index: number): number => index % POOL_BYTES;

function digitsOf(number: number): string {
  if (number < THOUSAND) return SHORT[number] ?? '';
  return `${digitsOf(Math.floor(number / THOUSAND))}${PADDED[number % THOUSAND]}`;
}

/**
 * Returns a new string with no cached hash, like a key built from a request. `String(index)` would fill V8's
 * number-to-string cache, which keeps thousands of young strings alive for every GC to move.
 */
export const keyAt = (index: number): string => `session:${digitsOf(index)}`;

/** Returns the value of a key as it would come from a socket: a flat string that shares no memory. */
export function valueAt(index: number): string {
  return POOL.toString('latin1', offsetOf(index), offsetOf(index) + VALUE_BYTES);
}

/** The same 100 bytes as a value, in five fields. */
export type Fields = Record<'user' | 'token' | 'address' | 'agent' | 'cart', string>;

/** Returns the record of a key. */
export function recordAt(index: number): Fields {
  const field = (n: number) =>
    POOL.toString('latin1', offsetOf(index) + n * FIELD_BYTES, offsetOf(index) + (n + 1) * FIELD_BYTES);
  return { user: field(0), token: field(1), address: field(2), agent: field(3), cart: field(4) };
}

/**
 * Checks a value, or the first field of a record. The check also keeps V8 from removing a read that has no effect.
 *
 * @throws Error if `text` does not belong to the key at `index`.
 */
export function check(text: string | null | undefined, index: number): void {
  if (text?.charCodeAt(0) !== POOL[offsetOf(index)]) throw new Error(`${keyAt(index)} has the value ${text}`);
}
