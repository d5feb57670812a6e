/** Benchmarks the latency of individual in-process calls. */
import type { Question } from '../../harness/question.ts';
import { buildFloor } from './floor.ts';
import { availableStores, counted, Samples, withStore } from './measuring.ts';
import { SYSTEMS } from './systems.ts';

const PLANS = {
  tiny: { keys: 1_000, calls: 1_000, rounds: 1 },
  quick: { keys: 100_000, calls: 50_000, rounds: 2 },
  default: { keys: 100_000, calls: 100_000, rounds: 3 },
  full: { keys: 100_000, calls: 200_000, rounds: 5 },
};

const ON_STRINGS = [
  ['get', 'get a string'],
  ['set', 'set a string'],
  ['getHot', 'get one of 1,000 hot keys'],
] as const;

/** Compares `get`, `set` and the read of a record with `Map`, lru-cache and lmdb, and with an empty addon. */
export const calls: Question = {
  id: 'calls',
  title: 'How fast is an in-process call?',
  method:
    'One caller reads and writes random keys with 100-byte values, verifying every read. Each sample comes from a fresh ' +
    'process after a warm-up, and the stores take turns.',
  seconds: { quick: 15, default: 33, full: 85 },
  async run(context) {
    const { keys, calls, rounds } = PLANS[context.size];
    const names = await availableStores(context, ['keyspace', 'awaited', 'map', 'lruCache', 'lmdb']);
    context.progress('compiling the C++ addon', 0);
    if (await context.attempt(SYSTEMS.floor.name, async () => buildFloor(context))) names.push('floor');
    const turns = Array.from({ length: rounds }, () => names).flat();
    const samples = new Samples();
    for (const [turn, name] of turns.entries()) {
      const system = SYSTEMS[name];
      context.progress(system.name, turn / turns.length);
      await withStore(context, name, keys, async (store) => {
        await store.call('open', false);
        await store.call('fill', 'strings', keys);
        for (const [operation, group] of ON_STRINGS)
          samples.add(system, group, await store.call('time', operation, calls));
        if (name === 'floor') return;
        await store.call('open', false);
        await store.call('fill', 'records', keys);
        samples.add(system, 'get a 5-field record', await store.call('time', 'getRecord', calls));
      });
      context.show({
        kind: 'bars',
        id: 'time',
        title: `Time per call with ${counted(keys)} keys`,
        note:
          'Each key string is built per call, as if it came from a request, and that time is included. Only the hot keys reuse ' +
          'their strings, which is the best case for a Map. Map and lru-cache return records by reference; the others build a ' +
          'copy. The "native call alone" row is a C++ addon that accepts the strings and stores nothing. It shows how much of a ' +
          'get or set is the overhead of calling native code.',
        quantity: { name: 'time per call', unit: 'ns', better: 'lower' },
        rows: samples.rows,
      });
    }
  },
};
