/** An HTTP server that reads from a large store, and operations whose duration grows with that store. */
import type { Store } from 'holdfast';
import type { Redis } from 'ioredis';
import type { Client } from '../systems/clients/client.ts';
import { dataTypesOf, expectEqual, type Listener } from './application.ts';
import { checkValue, fill, valueFor } from './data.ts';
import { listen } from './http.ts';

const VALUE_BYTES = 100;
const SCAN_COUNT = 1_000;
/** The share of the keys that are cache entries, which the script deletes. The other keys are sessions. */
export const CACHE_SHARE = 0.3;
const SORTED_SETS = ['scores:0', 'scores:1'];
const UNION = 'scores:all';
const DELETE_MATCHES = `
local keys = redis.call('KEYS', ARGV[1])
for _, key in ipairs(keys) do redis.call('DEL', key) end
return #keys`;

/** How the application calls the store. For holdfast, `ioredis` means `holdfast/ioredis`. */
export type Api = 'methods' | 'ioredis';

/** The calls that both APIs offer. */
interface Calls {
  get(key: string): Promise<string | null>;
  keys(pattern: string): Promise<string[]>;
  deleteMatches(pattern: string): Promise<unknown>;
  union(): Promise<number>;
  /** Scans all keys, and returns how many it saw. */
  scan(): Promise<number>;
  digest(): Promise<unknown>;
}

const callsOfStore = (store: Store): Calls => ({
  get: (key) => store.get(key),
  keys: (pattern) => store.keys(pattern),
  deleteMatches: (pattern) => store.eval(DELETE_MATCHES, { args: [pattern] }),
  union: () => store.zunionstore(UNION, SORTED_SETS),
  async scan() {
    let count = 0;
    for await (const _ of store.scanIterator({ count: SCAN_COUNT })) count++;
    return count;
  },
  digest: () => store.digest(),
});

const callsOfIoredis = (redis: Redis, store: Store | undefined): Calls => ({
  get: (key) => redis.get(key),
  keys: (pattern) => redis.keys(pattern),
  deleteMatches: (pattern) => redis.eval(DELETE_MATCHES, 0, pattern),
  union: () => redis.zunionstore(UNION, SORTED_SETS.length, SORTED_SETS),
  async scan() {
    let count = 0;
    for await (const page of redis.scanStream({ count: SCAN_COUNT })) count += page.length;
    return count;
  },
  digest: () => store?.digest() ?? redis.call('DEBUG', 'DIGEST'),
});

async function callsOf({ peer, ioredis }: Client, api: Api): Promise<Calls> {
  if (api === 'methods' && peer !== undefined) return callsOfStore(peer);
  if (api === 'ioredis' && ioredis !== undefined) return callsOfIoredis(await ioredis(), peer);
  throw new TypeError(`this system cannot be called through ${api}`);
}

const cacheEntriesIn = (keys: number): number => Math.round(keys * CACHE_SHARE);
const sessionsIn = (keys: number): number => keys - cacheEntriesIn(keys);

const fillStrings = (client: Client, prefix: string, count: number): Promise<void> =>
  fill(count, (at) => [`${prefix}:${at}`, valueFor(`${prefix}:${at}`, VALUE_BYTES)], client.setMany);

const fillCache = (client: Client, keys: number) => fillStrings(client, 'cache', cacheEntriesIn(keys));

interface Operation {
  /** Throws if the reply is wrong for a store with `keys` strings. */
  run(calls: Calls, keys: number): Promise<void>;
  /** Restores the data that `run` has changed. */
  undo?(client: Client, keys: number): Promise<unknown>;
}

const OPERATIONS = {
  'KEYS and DEL in a script': {
    run: async (calls, keys) =>
      expectEqual('the number of deleted keys', await calls.deleteMatches('cache:*'), cacheEntriesIn(keys)),
    undo: fillCache,
  },
  ZUNIONSTORE: {
    run: async (calls, keys) => expectEqual('the size of the union', await calls.union(), keys),
    undo: (client) => client.delete(UNION),
  },
  'KEYS with 10 matches': {
    run: async (calls) => expectEqual('the number of matches', (await calls.keys('session:1?')).length, 10),
  },
  'full scan': {
    // SCAN may return a key more than once.
    run: async (calls, keys) => expectEqual('the number of keys', Math.min(await calls.scan(), keys), keys),
  },
  digest: {
    async run(calls) {
      const digest = String(await calls.digest());
      if (!/^[0-9a-f]{32,}$/.test(digest)) throw new Error(`wrong result: the digest is ${digest}`);
    },
  },
} satisfies Record<string, Operation>;

/** An operation's name in the report. */
export type OperationName = keyof typeof OPERATIONS;

/** All operations, in the order of the report. */
export const OPERATION_NAMES = Object.keys(OPERATIONS) as OperationName[];

/** The application in one process. */
export class SlowOperations {
  readonly #client: Client;
  readonly #calls: Calls;
  readonly #keys: number;

  private constructor(client: Client, calls: Calls, keys: number) {
    this.#client = client;
    this.#calls = calls;
    this.#keys = keys;
  }

  /** Writes `keys` strings, and two disjoint sorted sets that have `keys` members in total. */
  static async prepare(client: Client, keys: number): Promise<void> {
    await fillStrings(client, 'session', sessionsIn(keys));
    await fillCache(client, keys);
    for (const key of SORTED_SETS) {
      const add = (members: string[]) => dataTypesOf(client).addMembers(key, members);
      await fill(keys / SORTED_SETS.length, (at) => `${key}:${at}`, add);
    }
  }

  static async start(client: Client, api: Api, keys: number): Promise<SlowOperations> {
    return new SlowOperations(client, await callsOf(client, api), keys);
  }

  /**
   * Starts a server in which `GET /N` reads a session. Its handler never writes, because reads would then wait
   * asynchronously for those writes, and never meet the locks of a slow operation.
   */
  listen(): Promise<Listener> {
    return listen(async ({ url = '' }) => {
      const key = `session:${Number(url.slice(1)) % sessionsIn(this.#keys)}`;
      const session = await this.#calls.get(key);
      checkValue(key, session);
      return session ?? '';
    });
  }

  /** Runs an operation, and returns its duration in milliseconds. */
  async run(name: OperationName): Promise<number> {
    const startMs = performance.now();
    await OPERATIONS[name].run(this.#calls, this.#keys);
    return performance.now() - startMs;
  }

  /** Restores the data after an operation. */
  async undo(name: OperationName): Promise<void> {
    const operation: Operation = OPERATIONS[name];
    await operation.undo?.(this.#client, this.#keys);
  }
}
