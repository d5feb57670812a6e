/** The longest calls: while a table grows, and when much memory has to be freed. */
import { createHistogram, type Histogram } from 'node:perf_hooks';
import type { Keyspace } from 'holdfast';
import { type LocalKeyspaceDriver, localKeyspaceDriver } from '../drivers/local-keyspace.js';
import { CollectionWatch, LongCalls } from '../long-calls.js';
import { defineTrial, type Figure, type RunResult } from '../trial.js';
import { hashOf, keyOf, nameOf, takenNumber, ValueMaker } from '../workload.js';

const NS_PER_MS = 1e6;
const NS_PER_US = 1e3;

const GROWTH = {
  real: { from: 1_000_000, to: 10_000_000 },
  tiny: { from: 1_000, to: 10_000 },
} as const;
const MEMBERS = { real: 1_000_000, tiny: 2_000 } as const;
/**
 * The number of calls after a removal that are timed with it. They can contain deferred work of the removal.
 */
const CALLS_AFTER = 20_000;
const VALUES = 1_000;
/**
 * The number of untimed calls before the timed ones. Meanwhile, V8 compiles them, with threads that can use
 * the caller's CPU.
 */
const CALLS_BEFORE = 100_000;
/** Factor that distributes consecutive numbers over the whole range. */
const SCATTER = 0x9e3779b1;

/** Returns values that were created before. */
function valuesOf(): (i: number) => string {
  const maker = new ValueMaker();
  const values = Array.from({ length: VALUES }, (_, i) => maker.make(i, 0));
  return (i) => values[i % VALUES] ?? '';
}

/** Longer calls are counted separately. */
const ALLOWED_MS = 2;

/** The results of consecutive calls. */
interface Timed {
  /** In nanoseconds. */
  readonly histogram: Histogram;
  readonly long: LongCalls;
  /** Calls of more than {@link ALLOWED_MS}. */
  readonly above: number;
}

function timeEach(from: number, to: number, call: (i: number) => void): Timed {
  const [histogram, long] = [createHistogram(), new LongCalls()];
  let above = 0;
  for (let i = from; i < to; i++) {
    const start = performance.now();
    call(i);
    const end = performance.now();
    histogram.record(Math.max(1, Math.round((end - start) * NS_PER_MS)));
    long.note(start, end);
    if (end - start > ALLOWED_MS) above++;
  }
  return { histogram, long, above };
}

/** Returns the longest call, and the longest one without a garbage collection. */
async function longest(what: string, { histogram, long }: Timed, watch: CollectionWatch): Promise<Figure[]> {
  const outsideMs = long.longestOutside(await watch.pauses());
  return [
    { metric: `${what}, longest`, unit: 'us', value: histogram.max / NS_PER_US },
    {
      metric: `${what}, longest outside of garbage collection`,
      unit: 'us',
      value: (outsideMs * NS_PER_MS) / NS_PER_US,
    },
  ];
}

function above(what: string, { above: value }: Timed): Figure {
  return { metric: `${what}, longer than ${ALLOWED_MS} ms`, unit: 'calls', value };
}

async function quantiles(what: string, timed: Timed, watch: CollectionWatch): Promise<Figure[]> {
  const { histogram } = timed;
  const us = (ns: number): number => ns / NS_PER_US;
  return [
    { metric: `${what}, p50`, unit: 'us', value: us(histogram.percentile(50)) },
    { metric: `${what}, p99`, unit: 'us', value: us(histogram.percentile(99)) },
    { metric: `${what}, p99.9`, unit: 'us', value: us(histogram.percentile(99.9)) },
    ...(await longest(what, timed, watch)),
  ];
}

/**
 * Measures the part of the machine: as many writes to existing memory, timed in the same way, without a store
 * and without garbage.
 */
function timeWrites(bytes: number, calls: number): Timed {
  const memory = new Uint8Array(bytes).fill(1);
  return timeEach(0, calls, (i) => {
    memory[(Math.imul(i, SCATTER) >>> 0) % bytes] = i;
  });
}

/** As {@link timeWrites}, for memory that was never used before, from its start to its end. */
function timeFirstWrites(bytes: number, calls: number): Timed {
  const memory = Buffer.allocUnsafeSlow(bytes);
  const each = Math.floor(bytes / calls);
  return timeEach(0, calls, (i) => {
    memory.fill(1, i * each, (i + 1) * each);
  });
}

async function measureGrowth(
  driver: LocalKeyspaceDriver,
  { from, to }: { from: number; to: number },
): Promise<RunResult> {
  const watch = new CollectionWatch();
  const keyspace = driver.make();
  const value = valuesOf();
  for (let i = 0; i < from; i++) keyspace.set(keyOf(i), value(i));
  const timed = timeEach(from, to, (i) => keyspace.set(keyOf(i), value(i)));
  const sums = [keyspace.dbsize()];
  const bytes = keyspace.memory().memoryBytes;
  const writes = timeWrites(bytes, to - from);
  const firstWrites = timeFirstWrites(bytes, to - from);
  keyspace.close();
  const figures = [
    ...(await quantiles('set', timed, watch)),
    above('set', timed),
    ...(await longest('write to memory that is there', writes, watch)),
    above('write to memory that is there', writes),
    ...(await longest('write to fresh memory', firstWrites, watch)),
    above('write to fresh memory', firstWrites),
  ];
  watch.stop();
  return { figures, hash: hashOf(sums) };
}

/** Adds member number `i` to a large value, by type. */
const COLLECTIONS: Readonly<Record<string, (keyspace: Keyspace, i: number, value: string) => void>> = {
  hash: (keyspace, i, value) => {
    keyspace.hset('large', nameOf('field', i), value);
  },
  set: (keyspace, i) => {
    keyspace.sadd('large', nameOf('member', i));
  },
  'sorted set': (keyspace, i) => {
    keyspace.zadd('large', (i * 7919) % 1_000_003, nameOf('player', i));
  },
  list: (keyspace, _i, value) => {
    keyspace.rpush('large', value);
  },
  stream: (keyspace, i, value) => {
    keyspace.xadd('large', { number: i, value }, { id: `${i + 1}-1` });
  },
};

/** Measures the part of V8: as many calls that create the arguments of `xadd` and discard them. */
function timeGarbage(calls: number): Timed {
  let last: unknown;
  const timed = timeEach(0, calls, (i) => {
    last = { fields: { number: i }, options: { id: `${i + 1}-1` } };
  });
  if (last === undefined) throw new Error('nothing was made');
  return timed;
}

async function measurePauses(driver: LocalKeyspaceDriver, members: number): Promise<RunResult> {
  const watch = new CollectionWatch();
  const keyspace = driver.make();
  const value = valuesOf();
  const figures: Figure[] = [];
  const sums: number[] = [];
  const small = (i: number): void => {
    keyspace.set(keyOf(i % VALUES), value(i));
  };
  /** Times a removal and the calls after it. */
  const timeRemoval = (remove: () => number): [Timed, removed: number] => {
    let removed = 0;
    const timed = timeEach(0, CALLS_AFTER, (i) => {
      if (i === 0) removed = remove();
      else small(i);
    });
    return [timed, removed];
  };
  const removal = async (what: string, remove: () => number): Promise<void> => {
    const [timed, removed] = timeRemoval(remove);
    sums.push(removed);
    figures.push(...(await longest(what, timed, watch)));
  };
  for (let calls = 0; calls < CALLS_BEFORE; calls += CALLS_AFTER) timeRemoval(() => keyspace.del('large'));
  for (const [type, add] of Object.entries(COLLECTIONS)) {
    for (let i = 0; i < Math.min(members, CALLS_BEFORE); i++) add(keyspace, i, value(i));
    keyspace.del('large');
    const timed = timeEach(0, members, (i) => add(keyspace, i, value(i)));
    figures.push(...(await quantiles(`adding to a ${type}`, timed, watch)));
    await removal(`del of a ${type}`, () => keyspace.del('large'));
  }
  for (let i = 0; i < members; i++) keyspace.set(keyOf(i), value(i));
  await removal('flushall', () => {
    keyspace.flushall();
    return 1;
  });
  sums.push(takenNumber(0, keyspace.dbsize()));
  keyspace.close();
  figures.push(...(await longest('making strings alone', timeGarbage(members), watch)));
  watch.stop();
  return { figures, hash: hashOf(sums) };
}

/** The longest calls. */
export const pauseTrials = [
  defineTrial({
    name: 'growth',
    about:
      'single calls of set of 100-byte values, each timed, while a table grows from 1 to 10 million keys; as many writes to memory that is there, and to fresh memory',
    drivers: [localKeyspaceDriver],
    runs: 3,
    measure: async (driver, { scale }) => measureGrowth(driver, GROWTH[scale]),
  }),
  defineTrial({
    name: 'pauses',
    about: `adding to a value until it has a million members, each call timed; removing it, and a million keys: the longest of each removal and the ${CALLS_AFTER.toLocaleString('en')} calls after it`,
    drivers: [localKeyspaceDriver],
    runs: 3,
    measure: async (driver, { scale }) => measurePauses(driver, MEMBERS[scale]),
  }),
];
