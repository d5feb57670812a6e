// The ways of `ways.mjs` that need no ioredis, whose import takes as long as the start of a store.

const SCRIPT = "return redis.call('APPEND', KEYS[1], ARGV[1])";

/**
 * Appends an id to each key, and holds their locks for about 20 ms. Meanwhile, the values end with a placeholder.
 * No caller has written that id, so both checkers reject a read that sees it.
 */
export const SLOW_WRITE = `
local lengths = {}
for at, key in ipairs(KEYS) do lengths[at] = redis.call('APPEND', key, string.rep('?', #ARGV[1])) end
for _ = 1, 2000000 do end
for at, key in ipairs(KEYS) do redis.call('SETRANGE', key, lengths[at] - #ARGV[1], ARGV[1]) end
return lengths`;

/**
 * Reads a key before and after a loop that has too many steps for the calling thread. If a write gets in between,
 * the script returns a value that both checkers reject.
 */
export const SLOW_READ = `
local value = redis.call('GET', KEYS[1])
for _ = 1, 300000 do end
if redis.call('GET', KEYS[1]) ~= value then return 'not-isolated' end
return value`;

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
      { name: 'read-only multi', keys: 2, call: ([x, y]) => store.multi().get(x).get(y).exec() },
      ...times(2, { name: 'leased get', call: ([key]) => [store.leased.get(key)], isExpected }),
      ...times(localReads ? 4 : 0, { name: 'local get', call: ([key]) => [store.local.get(key)] }),
    ],
    slow: {
      write: [write('slow eval', 2, (keys, id) => store.eval(SLOW_WRITE, { keys, args: [id] }))],
      read: [{ name: 'slow eval_ro', call: async (keys) => [await store.evalRo(SLOW_READ, { keys })] }],
    },
    close() {},
  };
}
