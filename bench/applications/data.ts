/** Keys, values and random choices of the applications. They are the same for each system. */
import { SeededRandom } from '../../test/support/random.ts';
import type { Place } from './application.ts';

/** YCSB's skew. With 20,000 keys, the hottest key gets 9% of requests. */
const ZIPF_EXPONENT = 0.99;
const BATCH = 500;
const RANGE = 2 ** 32;

/** Returns a random generator seeded differently for each process. */
export const randomFor = ({ index }: Place): SeededRandom => new SeededRandom(index + 1);

/** Returns a number above 0 and up to 1. */
export const fraction = (random: SeededRandom): number => (random.below(RANGE) + 1) / RANGE;

/** Returns a function that draws numbers below `count` with a Zipf distribution. The most frequent one is 0. */
export function skewed(random: SeededRandom, count: number): () => number {
  let sum = 0;
  const cumulative = Float64Array.from({ length: count }, (_, rank) => {
    sum += (rank + 1) ** -ZIPF_EXPONENT;
    return sum;
  });
  return () => {
    const target = fraction(random) * sum;
    let [low, high] = [0, count - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((cumulative[middle] ?? sum) < target) low = middle + 1;
      else high = middle;
    }
    return low;
  };
}

/** Returns a value of `bytes` bytes that starts with its key, so that a reader can check it. */
export const valueFor = (key: string, bytes: number, version = 0): string =>
  `${key}=${version};`.padEnd(bytes, 'x');

/** Throws unless `value` is from {@link valueFor} for this key. */
export function checkValue(key: string, value: string | null): void {
  if (value?.startsWith(key) && value[key.length] === '=') return;
  throw new Error(`wrong result: ${key} has the value ${value?.slice(0, 40) ?? null}`);
}

/** Writes `count` entries in batches. */
export async function fill<const Item>(
  count: number,
  entryOf: (at: number) => Item,
  write: (entries: Item[]) => Promise<unknown>,
): Promise<void> {
  for (let from = 0; from < count; from += BATCH) {
    await write(Array.from({ length: Math.min(BATCH, count - from) }, (_, at) => entryOf(from + at)));
  }
}
