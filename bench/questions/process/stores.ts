/** The stores that live in one process, each with the same small interface. Only the measured one is imported. */
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { type Fields, valueAt } from './data.ts';

type Eventually<T> = T | Promise<T>;

/** An open store. Its functions return promises only if `isAsync` is set. */
export interface LocalStore {
  readonly isAsync?: boolean;
  /** Set for a stub that stores nothing and returns this index's value for every key. */
  readonly fixedIndex?: number;
  get(key: string): Eventually<string | null | undefined>;
  set(key: string, value: string): unknown;
  getRecord?(key: string): Eventually<Partial<Fields> | undefined>;
  setRecord?(key: string, record: Fields): unknown;
  /** Runs many writes in the way that the store recommends for them. */
  batch?(writes: () => void): void;
  /** Writes all data to a file, and syncs it. */
  save?(path: string): Eventually<unknown>;
  load?(path: string): Eventually<unknown>;
}

interface Driver {
  /** `capacity` is the largest number of keys, and `directory` is empty. */
  open(capacity: number, directory: string): Promise<LocalStore>;
}

/** `Map`-like stores hold records by reference, without copying. */
function overMap(map: {
  get(key: string): unknown;
  set(key: string, value: string | Fields): unknown;
}): LocalStore {
  return {
    get: (key) => map.get(key) as string | undefined,
    set: (key, value) => map.set(key, value),
    getRecord: (key) => map.get(key) as Fields | undefined,
    setRecord: (key, record) => map.set(key, record),
  };
}

const keyspace: Driver = {
  async open() {
    const store = new (await import('holdfast')).Keyspace();
    return {
      get: (key) => store.get(key),
      set: (key, value) => store.set(key, value),
      getRecord: (key) => store.hgetall(key),
      setRecord: (key, record) => store.hset(key, record),
      save: (path) => store.save(path),
      load: (path) => store.load(path),
    };
  },
};

const awaited: Driver = {
  async open() {
    const store = await (await import('holdfast')).open();
    return {
      isAsync: true,
      get: (key) => store.get(key),
      set: (key, value) => store.set(key, value),
      getRecord: (key) => store.hgetall(key),
      setRecord: (key, record) => store.hset(key, record),
    };
  },
};

const map: Driver = {
  async open() {
    let entries = new Map<string, string | Fields>();
    return {
      ...overMap({ get: (key) => entries.get(key), set: (key, value) => entries.set(key, value) }),
      save: (path) => writeFileSync(path, serialize(entries), { flush: true }),
      load(path) {
        entries = deserialize(readFileSync(path));
      },
    };
  },
};

const lruCache: Driver = {
  async open(max) {
    const { LRUCache } = await import('lru-cache');
    return overMap(new LRUCache<string, string | Fields>({ max }));
  },
};

const lmdb: Driver = {
  async open(_, directory) {
    const root = (await import('lmdb')).open({ path: join(directory, 'lmdb'), noSync: true });
    const strings = root.openDB<string, string>('strings', { encoding: 'string' });
    const records = root.openDB<Fields, string>('records', { sharedStructuresKey: Symbol.for('structures') });
    return {
      get: (key) => strings.get(key),
      set: (key, value) => strings.putSync(key, value),
      getRecord: (key) => records.get(key),
      setRecord: (key, record) => records.putSync(key, record),
      batch: (writes) => root.transactionSync(writes),
    };
  },
};

/** The name of the compiled `floor.cc` in the scratch directory, which is `TMPDIR` for the process of a store. */
export const FLOOR_FILE = 'floor.node';

const floor: Driver = {
  async open() {
    const addon = createRequire(import.meta.url)(join(tmpdir(), FLOOR_FILE));
    const fixedIndex = 0;
    addon.replyWith(valueAt(fixedIndex));
    return { fixedIndex, get: (key) => addon.get(key), set: (key, value) => addon.set(key, value) };
  },
};

/** All stores by the name that is passed to their process. */
export const STORES = { keyspace, awaited, map, lruCache, lmdb, floor };

/** A key of {@link STORES}. */
export type StoreName = keyof typeof STORES;
