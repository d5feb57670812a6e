// The ways of `ways.mjs` that need no ioredis, whose import takes as long as the start of a store.

const SCRIPT = "return redis.call('APPEND', KEYS[1], ARGV[1])";

export const times = (count, way) => Array(count).fill(way);

/** Returns the ways that call the methods of a store. */
export function waysOfMethods(store, { localReads }) {
  const write = (name, keys, call) => ({ name, keys, call, isRefusal: (error) => !error.mayTakeEffect });
  // A peer often has no lease, so this error of `store.leased` is not recorded.
  const isExpected = (error) => error.code === 'NOT_LEASED';
  return {
    write: [
      ...times(
        8,
        write('append', 1, async ([key], id) => [await store.append(key, id)]),
      ),
      ...times(
        3,
        write('multi', 2, ([x, y], id) => store.multi().append(x, id).append(y, id).exec()),
      ),
      write('eval', 1, async (keys, id) => [await store.eval(SCRIPT, { keys, args: [id] })]),
    ],
    read: [
      ...times(8, { name: 'get', call: async ([key]) => [await store.get(key)] }),
      ...times(3, { name: 'mget', keys: 2, call: (keys) => store.mget(keys) }),
      ...times(2, { name: 'leased get', call: ([key]) => [store.leased.get(key)], isExpected }),
      ...times(localReads ? 4 : 0, { name: 'local get', call: ([key]) => [store.local.get(key)] }),
    ],
    close() {},
  };
}
