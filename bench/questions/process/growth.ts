/** How calls and memory change with the number of keys. */
import type { Context, Question } from '../../harness/question.ts';
import type { Curve, Point } from '../../harness/result.ts';
import { availableStores, counted, fits, withStore } from './measuring.ts';
import type { StoreName } from './stores.ts';
import { SYSTEMS } from './systems.ts';

const PLANS = {
  tiny: { sizes: [2_000], calls: 1_000 },
  quick: { sizes: [10_000, 300_000], calls: 50_000 },
  default: { sizes: [10_000, 100_000, 1_000_000], calls: 300_000 },
  full: { sizes: [10_000, 100_000, 1_000_000, 10_000_000], calls: 500_000 },
};

interface Measured {
  readonly name: StoreName;
  readonly keys: number;
  readonly get: number;
  readonly set: number;
  readonly megabytes: number;
}

function show(context: Context, names: readonly StoreName[], all: readonly Measured[]): void {
  const curves = (field: 'get' | 'set' | 'megabytes'): Curve[] =>
    names.map((name) => ({
      system: SYSTEMS[name],
      points: all.filter((one) => one.name === name).map((one): Point => [one.keys, one[field]]),
    }));
  const x = { name: 'keys', unit: '', log: true };
  context.show({
    kind: 'curves',
    id: 'time',
    title: 'Time per call vs. key count',
    note: 'Every store slows down once its data outgrows the CPU caches.',
    x,
    y: { name: 'time per call', unit: 'ns', better: 'lower', log: true },
    rows: (['get', 'set'] as const).flatMap((group) => curves(group).map((curve) => ({ ...curve, group }))),
  });
  context.show({
    kind: 'curves',
    id: 'memory',
    title: 'Process memory vs. key count',
    note: 'Includes Node.js itself. Measured after filling the store and running the garbage collector.',
    x,
    y: { name: 'resident memory', unit: 'MB', better: 'lower', log: true },
    rows: curves('megabytes'),
  });
}

/** Measures from 10,000 keys up to 10 million. */
export const growth: Question = {
  id: 'growth-keys',
  title: 'What happens when the number of keys grows?',
  method:
    'For each point, a fresh process fills a store with 100-byte strings, and then one caller reads and overwrites random ' +
    'keys. Each point is the mean over all calls, so it includes GC pauses.',
  seconds: { quick: 9, default: 30, full: 180 },
  async run(context) {
    const { sizes, calls } = PLANS[context.size];
    const names = await availableStores(context, ['keyspace', 'map', 'lruCache', 'lmdb']);
    const turns = sizes
      .filter((keys) => fits(context, keys))
      .flatMap((keys) => names.map((name) => ({ name, keys })));
    const workOf = (some: typeof turns) => some.reduce((sum, { keys }) => sum + keys + 3 * calls, 0);
    const all: Measured[] = [];
    for (const [turn, { name, keys }] of turns.entries()) {
      context.progress(
        `${SYSTEMS[name].name}, ${counted(keys)} keys`,
        workOf(turns.slice(0, turn)) / workOf(turns),
      );
      await withStore(context, name, keys, async (store) => {
        await store.call('open', false);
        await store.call('fill', 'strings', keys);
        const megabytes = (await store.call('residentBytes')) / 1e6;
        const get = await store.call('time', 'get', calls);
        all.push({ name, keys, megabytes, get, set: await store.call('time', 'set', calls) });
      });
      show(context, names, all);
    }
  },
};
