/** Stores that outlive the module that has opened them, for development servers that evaluate modules again. */
import type { EventEmitter } from 'node:events';
import { digestOf } from './digest.js';
import { object, text } from './option-checks.js';
import type { OpenOptions, StoreListeners } from './options/open.js';
import { open, type Store } from './store.js';

/** These options contain functions or objects with an identity, which each evaluation of a module creates anew. */
const UNCOMPARED = ['on', 'logger', 'signal', 'clock'];

/** A store of {@link openShared}. Plain data, because another copy of this module can have created it. */
interface Shared {
  readonly opening: Promise<Store>;
  /** The digest of each option that is set. The values themselves can be secrets. */
  readonly digests: ReadonlyMap<string, string>;
  /** The listeners that the last call has added. */
  readonly listeners: Listener[];
  isFaulted: boolean;
}

type Listener = [event: string, listener: () => void];

/** A variable of this module would not do, because a reload can evaluate holdfast itself again. */
const REGISTRY = Symbol.for('holdfast.sharedStores');

function sharedStores(): Map<string, Shared> {
  const global = globalThis as { [REGISTRY]?: Map<string, Shared> };
  global[REGISTRY] ??= new Map();
  return global[REGISTRY];
}

/**
 * Like {@link open}, but all calls with the same `id` in this thread return the same store. Use it in modules that
 * `next dev`, Vite or another development server evaluates again after an edit. A second `open()` there would find its
 * directory and its ports in use, or start without the data.
 *
 * If the store has failed to open, is closed or is faulted, the next call opens a new one. The listeners in `on` replace
 * those of the previous call. `logger` and `signal` are those of the call that opens the store.
 *
 * @param id - Any text that distinguishes this store from other shared stores. It is not the name of the peer.
 * @throws TypeError if the store is open with other options, because it cannot change them. Also the errors of `open`.
 * @example
 * const store = await openShared('app', { dir: 'data' });
 */
export async function openShared(id: string, options: OpenOptions = {}): Promise<Store> {
  text(id, "the id of openShared, as in openShared('app', options),");
  const digests = digestsOf(object(options, 'options'));
  const stores = sharedStores();
  for (let shared = stores.get(id); shared !== undefined; shared = stores.get(id)) {
    const changed = changedNames(shared.digests, digests);
    // With other options, this call may be the edit that corrects the reason of the failure.
    const store = await shared.opening.catch((error) => {
      if (changed.length === 0) throw error;
      return undefined;
    });
    if (store !== undefined && !store.isClosed && !shared.isFaulted) {
      if (changed.length > 0) throw otherOptions(id, changed);
      replaceListeners(store, shared, options.on);
      return store;
    }
    // A store that is still closing has its directory and its ports.
    await store?.close();
    if (stores.get(id) === shared) stores.delete(id);
  }
  return openFirst(id, options, digests);
}

async function openFirst(id: string, options: OpenOptions, digests: Shared['digests']): Promise<Store> {
  const listeners = listenersOf(options.on);
  const shared: Shared = { opening: open(options), digests, listeners, isFaulted: false };
  sharedStores().set(id, shared);
  try {
    return (await shared.opening).on('fault', () => {
      shared.isFaulted = true;
    });
  } catch (error) {
    sharedStores().delete(id);
    throw error;
  }
}

function digestsOf(options: object): Map<string, string> {
  const compared = Object.entries(options).filter(
    ([name, value]) => value !== undefined && !UNCOMPARED.includes(name),
  );
  return new Map(compared.map(([name, value]) => [name, digestOf(withSortedNames(value))]));
}

/** The order of properties, as in `peers`, has no meaning, so it must not change the digest. */
function withSortedNames(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(([, part]) => part !== undefined);
  return entries.sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, part]) => [name, withSortedNames(part)]);
}

function changedNames(before: Shared['digests'], now: Shared['digests']): string[] {
  return [...new Set([...before.keys(), ...now.keys()])].filter((name) => before.get(name) !== now.get(name));
}

/**
 * The store is not replaced instead. Two modules that use one id by mistake would then close each other's store, also
 * in production, and a store in memory would lose its data.
 */
function otherOptions(id: string, names: readonly string[]): TypeError {
  const text = `the shared store '${id}' is open with other values of ${names.join(', ')}`;
  return new TypeError(`${text}; restart the process to apply them, or use another id for a second store`);
}

function listenersOf(on: StoreListeners | undefined): Listener[] {
  return Object.entries(on ?? {}).filter(([, listener]) => listener !== undefined) as Listener[];
}

/** The listeners of the previous call belong to a module that was replaced, so its old code must not run any more. */
function replaceListeners(store: Store, { listeners }: Shared, on: StoreListeners | undefined): void {
  const emitter = store as unknown as Pick<EventEmitter, 'on' | 'off'>;
  for (const listener of listeners.splice(0)) emitter.off(...listener);
  for (const listener of listenersOf(on)) {
    emitter.on(...listener);
    listeners.push(listener);
  }
}
