/** Timed loops of calls on a store. Each process has one store, so V8 optimizes the loops for that store alone. */
import { check, drawIndices, keyAt, recordAt, valueAt } from './data.ts';
import type { LocalStore } from './stores.ts';

/** The number of calls between clock readings, and per lmdb transaction. */
export const BLOCK = 1_000;

const NS_PER_MS = 1e6;

/** What a key holds. */
export type Shape = 'strings' | 'records';

/** `getHot` reads 1,000 keys through the same string objects, so a `Map` finds their hashes cached. */
export type Operation = 'get' | 'set' | 'getHot' | 'getRecord';

/**
 * Prepares the calls for `indices`. Only the returned function is timed, so values are created beforehand.
 */
type Block = (store: LocalStore, indices: Uint32Array) => () => unknown;

function writes<Value>(
  make: (index: number) => Value,
  write: (store: LocalStore, key: string, value: Value) => unknown,
): Block {
  return (store, indices) => {
    const values = Array.from(indices, make);
    const call = (at: number) => write(store, keyAt(indices[at] ?? 0), values[at] as Value);
    const all = () => {
      for (let at = 0; at < indices.length; at++) call(at);
    };
    if (store.isAsync !== true) return () => (store.batch === undefined ? all() : store.batch(all));
    return async () => {
      for (let at = 0; at < indices.length; at++) await call(at);
    };
  };
}

function reads<Value>(
  read: (store: LocalStore, index: number) => Value | Promise<Value>,
  textOf: (value: Value) => string | null | undefined,
): Block {
  return (store, indices) => {
    if (store.isAsync === true) {
      return async () => {
        for (const index of indices) check(textOf(await read(store, index)), index);
      };
    }
    return () => {
      for (const index of indices) check(textOf(read(store, index) as Value), store.fixedIndex ?? index);
    };
  };
}

const HOT_KEYS = Array.from({ length: BLOCK }, (_, index) => keyAt(index));
const setString = writes(valueAt, (store, key, value) => store.set(key, value));
const setRecord = writes(recordAt, (store, key, record) => store.setRecord?.(key, record));
const BLOCKS: Readonly<Record<Operation, Block>> = {
  get: reads(
    (store, index) => store.get(keyAt(index)),
    (value) => value,
  ),
  set: setString,
  getHot: reads(
    (store, index) => store.get(HOT_KEYS[index] ?? ''),
    (value) => value,
  ),
  getRecord: reads(
    (store, index) => store.getRecord?.(keyAt(index)),
    (record) => record?.user,
  ),
};

/** Writes the keys from `from` up to `to`, exclusive. */
export async function fill(store: LocalStore, shape: Shape, from: number, to: number): Promise<void> {
  const block = shape === 'strings' ? setString : setRecord;
  for (let first = from; first < to; first += BLOCK) {
    const indices = new Uint32Array(Math.min(BLOCK, to - first)).map((_, at) => first + at);
    await block(store, indices)();
  }
}

/** Returns the mean nanoseconds over `calls` calls on random keys, after a third as many warm-up calls. */
export async function time(
  store: LocalStore,
  operation: Operation,
  keys: number,
  calls: number,
): Promise<number> {
  const run = async (count: number, seed: number) => {
    const indices = drawIndices(operation === 'getHot' ? Math.min(keys, BLOCK) : keys, count, seed);
    let ms = 0;
    for (let first = 0; first < count; first += BLOCK) {
      const block = BLOCKS[operation](store, indices.subarray(first, first + BLOCK));
      const startMs = performance.now();
      await block();
      ms += performance.now() - startMs;
    }
    return ms;
  };
  await run(Math.ceil(calls / 3), 2);
  return ((await run(calls, 3)) * NS_PER_MS) / calls;
}
