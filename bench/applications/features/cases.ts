/** A small and a large request for each command family and each feature, and the data that they read. */
import { hash, randomUUID } from 'node:crypto';
import type { Store } from 'holdfast';
import { type Argv, CHANNEL, type RedisCalls, type Requests, type Topic } from './apis.ts';

/** A request, and the result that shows that it has worked. */
export interface Case extends Requests {
  /** An integer reply itself, or else the number of strings in the reply that begin with {@link MARK}. */
  readonly result: number;
  /** The request ends when each of `count` subscribers has received `each` texts, which begin with its key and a space. */
  readonly subscribers?: { readonly topic: Topic; readonly count: number; readonly each: number };
  /** Set if callers cannot share a connection. */
  readonly hasOneCaller?: boolean;
}

/** The start of each value and member. It is not ASCII, so no client can treat them as Latin-1. */
export const MARK = 'é';

const times = <T>(length: number, itemAt: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => itemAt(at));
const items = (count: number): string[] => times(count, (at) => `${MARK}lément ${at}`);

const ITEM = `${MARK}lément 7`;
const [FEW, MANY, ALL] = [items(5), items(300), items(2_000)];
const LONG_TEXT = MARK + 'Größe, 大きさ, размер. '.repeat(6_000);
const KEYS = times(300, (at) => `text:${at}`);
const FIELDS = Object.fromEntries(MANY.map((item, at) => [`field ${at}`, item]));
const FLAT_FIELDS = Object.entries(FIELDS).flat();
const SCORES = Object.fromEntries(MANY.map((item, at) => [item, at / 7]));
const FLAT_SCORES = MANY.flatMap((item, at) => [String(at / 7), item]);
const ORDER = { id: 7, name: ITEM, paid: true, note: null, lines: [{ sku: 'a-1', price: 9.95 }] };
const ORDERS = times(300, (id) => ({ ...ORDER, id }));

const SWAP = `local old = redis.call('GETSET', KEYS[1], ARGV[1]) return old or ARGV[1]`;
const QUEUE = `redis.call('RPUSH', KEYS[1], unpack(ARGV)) return redis.call('LPOP', KEYS[1], #ARGV)`;
const UNLOCK = `return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0`;
const [SWAP_SHA, QUEUE_SHA] = [hash('sha1', SWAP), hash('sha1', QUEUE)];

/** The commands that create the data. */
export const DATA: readonly Argv[] = [
  ['mset', 'long', LONG_TEXT, ...KEYS.flatMap((key) => [key, ITEM])],
  ['mset', 'order', JSON.stringify(ORDER), 'orders', JSON.stringify(ORDERS)],
  ['hset', 'hash', ...ALL.flatMap((item, at) => [`field ${at}`, item])],
  ['rpush', 'list', ...ALL],
  ['sadd', 'set', ...ALL],
  ['zadd', 'zset', ...ALL.flatMap((item, at) => [String(at / 7), item])],
  ['geoadd', 'places', ...MANY.flatMap((item, at) => [String(13 + at / 1e3), '52', item])],
  ...MANY.map((item): Argv => ['xadd', 'stream', '*', 'name', item, 'state', 'paid']),
  ['setbit', 'bits', '4000000', '1'],
  ...[SWAP, QUEUE].map((script): Argv => ['script', 'load', script]),
];

/** A case whose Redis client awaits `commands` one after the other. Its result is the last reply. */
function calls(result: number, commands: (key: string) => Argv[], methods: Requests['methods']): Case {
  const redis = async ({ call }: RedisCalls, key: string) => {
    let reply: unknown;
    for (const argv of commands(key)) reply = await call(argv);
    return reply;
  };
  return { result, methods, redis };
}

const read = (result: number, argv: Argv, methods: Requests['methods']) =>
  calls(result, () => [argv], methods);

function transaction(pairs: number): Case {
  const methods = (store: Store, key: string) => {
    const multi = store.multi();
    for (const item of MANY.slice(0, pairs)) multi.hset(key, item, item).hget(key, item);
    return multi.exec();
  };
  const commands = (key: string) =>
    MANY.slice(0, pairs).flatMap((item): Argv[] => [
      ['hset', key, item, item],
      ['hget', key, item],
    ]);
  return { result: pairs, methods, redis: ({ multi }, key) => multi(commands(key)) };
}

const watched: Case = {
  result: 1,
  hasOneCaller: true,
  methods: (store, key) => store.transaction(async (tx) => tx.set(key, (await tx.get(key)) ?? ITEM) ?? ITEM),
  async redis({ call, multi }, key) {
    await call(['watch', key]);
    return (await multi([['set', key, String((await call(['get', key])) ?? ITEM)]])) && ITEM;
  },
};

const lock: Case = {
  result: 1,
  methods: async (store, key) => Number(await (await store.lock(key, { ttlMs: 30_000 })).release()),
  async redis({ call }, key) {
    const owner = randomUUID();
    await call(['set', key, owner, 'nx', 'px', '30000']);
    return call(['eval', UNLOCK, '1', key, owner]);
  },
};

const jsonRead = (result: number, key: string): Case => ({
  result,
  methods: (store) => store.json().get(key),
  redis: async ({ call }) => JSON.parse(String(await call(['get', key]))),
});

/** The keys must outlive the run, because the cases for feeds take an expiry for a wrong result. */
const jsonWrite = (value: unknown): Case =>
  calls(
    1,
    (key) => [
      ['set', key, JSON.stringify(value), 'ex', '3600'],
      ['exists', key],
    ],
    (store, key) =>
      store
        .json()
        .set(key, value, { ex: 3_600 })
        .then(() => store.exists(key)),
  );

/** Reads all of a collection. `options` follow the cursor. */
function scan(command: Argv, options: string[], iterator: (store: Store) => AsyncIterable<unknown>): Case {
  const redis = async ({ call }: RedisCalls) => {
    const pages: unknown[] = [];
    let cursor = '0';
    do [cursor, pages[pages.length]] = (await call([...command, cursor, ...options])) as [string, unknown];
    while (cursor !== '0');
    return pages;
  };
  return { result: ALL.length, methods: (store) => Array.fromAsync(iterator(store)), redis };
}

function publish(topic: Topic, count: number, text: string): Case {
  const methods = (store: Store, key: string) => store.publish(CHANNEL, `${key} ${text}`);
  const requests = calls(count, (key) => [['publish', CHANNEL, `${key} ${text}`]], methods);
  return { ...requests, subscribers: { topic, count, each: 1 } };
}

function changes(each: number): Case {
  const entries = (key: string) => times(each, (at): [string, string] => [`${key} ${at}`, ITEM]);
  const methods = (store: Store, key: string) => store.mset(Object.fromEntries(entries(key)));
  const requests = calls(each, (key) => [['mset', ...entries(key).flat()]], methods);
  return { ...requests, subscribers: { topic: 'changes', count: 1, each } };
}

/** The cases by name. `s` is the store, and `k` the caller's own key. */
// biome-ignore format: a table, with one case in each row
export const CASES: Readonly<Record<string, Case>> = {
  'strings: GETEX': read(1, ['getex', 'text:7', 'ex', '3600'], (s) => s.getex('text:7', { ex: 3_600 })),
  'strings: MGET of 300': read(300, ['mget', ...KEYS], (s) => s.mget(KEYS)),
  'strings: GET of 200 KB': read(1, ['get', 'long'], (s) => s.get('long')),
  'strings: SET and GETDEL of 200 KB': calls(1, (k) => [['set', k, LONG_TEXT], ['getdel', k]],
    (s, k) => s.set(k, LONG_TEXT).then(() => s.getdel(k))),
  'keys: TYPE': read(0, ['type', 'hash'], (s) => s.type('hash')),
  'keys: EXISTS of 300': read(300, ['exists', ...KEYS], (s) => s.exists(KEYS)),
  'keys: SORT of 2,000': read(2_000, ['sort', 'list', 'alpha'], (s) => s.sort('list', { alpha: true })),
  'hashes: HMGET of 2': read(2, ['hmget', 'hash', 'field 1', 'field 2'], (s) => s.hmget('hash', ['field 1', 'field 2'])),
  'hashes: HGETALL of 2,000': read(2_000, ['hgetall', 'hash'], (s) => s.hgetall('hash')),
  'hashes: HSET of 300, HLEN': calls(300, (k) => [['hset', k, ...FLAT_FIELDS], ['hlen', k]],
    (s, k) => s.hset(k, FIELDS).then(() => s.hlen(k))),
  'lists: RPUSH, BLPOP': calls(1, (k) => [['rpush', k, ITEM], ['blpop', k, '9']],
    (s, k) => s.rpush(k, ITEM).then(() => s.blpop(k))),
  'lists: RPUSH and LPOP of 300': calls(300, (k) => [['rpush', k, ...MANY], ['lpop', k, '300']],
    (s, k) => s.rpush(k, MANY).then(() => s.lpop(k, 300))),
  'sets: SADD and SPOP of 5': calls(5, (k) => [['sadd', k, ...FEW], ['spop', k, '5']],
    (s, k) => s.sadd(k, FEW).then(() => s.spop(k, 5))),
  'sets: SMEMBERS of 2,000': read(2_000, ['smembers', 'set'], (s) => s.smembers('set')),
  'sorted sets: ZRANGE of 5': read(5, ['zrange', 'zset', '0', '4', 'withscores'], (s) => s.zrange('zset', 0, 4, { withScores: true })),
  'sorted sets: ZRANGE of 2,000': read(2_000, ['zrange', 'zset', '0', '-1', 'withscores'], (s) => s.zrange('zset', 0, -1, { withScores: true })),
  'sorted sets: ZADD and ZPOPMIN of 300': calls(300, (k) => [['zadd', k, ...FLAT_SCORES], ['zpopmin', k, '300']],
    (s, k) => s.zadd(k, SCORES).then(() => s.zpopmin(k, 300))),
  'streams: XADD, XLEN': calls(1, (k) => [['xadd', k, 'maxlen', '1', '*', 'name', ITEM], ['xlen', k]],
    (s, k) => s.xadd(k, { name: ITEM }, { maxLen: 1 }).then(() => s.xlen(k))),
  'streams: XRANGE of 300': read(300, ['xrange', 'stream', '-', '+'], (s) => s.xrange('stream', '-', '+')),
  'geo: GEOSEARCH of 300': read(300, ['geosearch', 'places', 'frommember', ITEM, 'byradius', '99', 'km', 'withcoord', 'withdist'],
    (s) => s.geosearch('places', ITEM, { radius: 99, unit: 'km' }, { withCoord: true, withDist: true })),
  'bitmaps: BITCOUNT of 500 KB': read(1, ['bitcount', 'bits'], (s) => s.bitcount('bits')),
  'hyperloglogs: PFADD of 5, PFCOUNT': calls(5, (k) => [['pfadd', k, ...FEW], ['pfcount', k]],
    (s, k) => s.pfadd(k, FEW).then(() => s.pfcount(k))),
  'transactions: MULTI of 4': transaction(2),
  'transactions: MULTI of 200': transaction(100),
  'transactions: WATCH': watched,
  'scripts: EVAL': calls(1, (k) => [['eval', SWAP, '1', k, ITEM]], (s, k) => s.eval(SWAP, { keys: [k], args: [ITEM] })),
  'scripts: EVALSHA': calls(1, (k) => [['evalsha', SWAP_SHA, '1', k, ITEM]], (s, k) => s.evalsha(SWAP_SHA, { keys: [k], args: [ITEM] })),
  'scripts: EVALSHA with 300 arguments': calls(300, (k) => [['evalsha', QUEUE_SHA, '1', k, ...MANY]],
    (s, k) => s.evalsha(QUEUE_SHA, { keys: [k], args: MANY })),
  'locks: acquire and release': lock,
  'JSON: read of 1 object': jsonRead(1, 'order'),
  'JSON: read of 300 objects': jsonRead(300, 'orders'),
  'JSON: write of 1 object': jsonWrite(ORDER),
  'JSON: write of 300 objects': jsonWrite(ORDERS),
  'iterators: SSCAN of 2,000': scan(['sscan', 'set'], [], (s) => s.sscanIterator('set')),
  'iterators: ZSCAN of 2,000 in pages of 500': scan(['zscan', 'zset'], ['count', '500'], (s) => s.zscanIterator('zset', { count: 500 })),
  'pub/sub: 1 pattern': publish('pattern', 1, ITEM),
  'pub/sub: 200 KB': publish('channel', 1, LONG_TEXT),
  'pub/sub: 40 subscribers': publish('channel', 40, ITEM),
  'feeds: 1 change': changes(1),
  'feeds: 300 changes': changes(300),
};
