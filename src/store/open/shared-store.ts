/** Stores that outlive the module that has opened them, for development servers that evaluate modules again. */
import type { EventEmitter } from 'node:events';
import { isDeepStrictEqual } from 'node:util';
import { detached } from '../../base/async-context.ts';
import { isUrl } from '../../base/kinds.ts';
import { directory, object, text } from '../../base/option-checks.ts';
import { testGlobal } from '../../base/test-global.ts';
import { hasIdentity } from '../../disk/identity.ts';
import type { OpenOptions, StoreListeners } from '../../options/open.ts';
import { OPTIONS, OPTIONS_EXAMPLE } from '../../options/table.ts';
import type { Store } from '../store.ts';
import { openStore } from './open.ts';
import { OpenPromise } from './open-promise.ts';

/** Each evaluation of a module creates these options anew, and the store works as well with those of the first. */
const UNCOMPARED: readonly string[] = ['on', 'logger', 'signal'] satisfies (keyof OpenOptions)[];

/** A store of {@link openShared}. Another copy of this module can have created it. */
interface Shared {
  readonly opening: Promise<Store>;
  /** Returns the names of the options that differ. It is a function, so that printing the global object shows no secret. */
  changedNames(options: OpenOptions): string[];
  /** The global object of the caller. In Jest, each test file has its own, and must not see the data of an earlier one. */
  readonly owner: WeakRef<object>;
  /** The listeners that the last call has added. */
  readonly listeners: Listener[];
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
 * Like `open`, but all calls with the same `id` in this thread return the same store. Use it in modules that
 * `next dev`, Vite or another development server hot-reloads after an edit. A second `open()` there would find its
 * directory and its ports in use, or start without the data.
 *
 * If the store has failed to open, is closed or is faulted, the next call opens a new one, but not while a store without
 * peers is missing its directory. The `on` option replaces the
 * listeners of earlier calls. `logger` and `signal` come from the call that opens the store. No request owns a shared
 * store, so `on` and `logger` do not run in the caller's `AsyncLocalStorage` context.
 *
 * @param id - Any string that distinguishes this store from other shared stores. It is not the peer name.
 * @throws TypeError if the store is already open with different options. Also any error from `open`.
 * @example
 * // Open on first use: Next.js also imports pages in other processes, which cannot share the directory.
 * const getStore = () => openShared('app', { dir: process.env.DATA_DIR ?? 'data' });
 * await (await getStore()).incr('visits');
 */
export function openShared(id: string, options: OpenOptions = {}): Promise<Store> {
  return OpenPromise.of(reuseOrOpen(id, options));
}

async function reuseOrOpen(id: string, options: OpenOptions): Promise<Store> {
  text(id, "the id of openShared, as in openShared('app', options),");
  object(options, 'options', OPTIONS_EXAMPLE);
  const stores = sharedStores();
  for (let shared = stores.get(id); shared !== undefined; shared = stores.get(id)) {
    const changed = shared.changedNames(options);
    const isOwn = shared.owner.deref() === testGlobal();
    // With other options, this call may be the edit that corrects the reason of the failure.
    const store = await shared.opening.catch((error) => {
      if (isOwn && changed.length === 0) throw error;
      return undefined;
    });
    if (isOwn && store !== undefined && !store.isClosed && !needsReopening(store, options)) {
      if (changed.length > 0) throw otherOptions(id, changed);
      if (options.on !== undefined) replaceListeners(store, shared, options.on);
      return store;
    }
    // A store that is still closing has its directory and its ports.
    await store?.close();
    if (stores.get(id) === shared) stores.delete(id);
  }
  return openFirst(id, options);
}

/** A store that has lost its only directory stays faulted while the path has no store, because a new one would be empty. */
function needsReopening({ health }: Store, { dir }: OpenOptions): boolean {
  if (health.state !== 'faulted') return false;
  return !health.isLive || dir === undefined || hasIdentity(directory(dir, 'dir'));
}

async function openFirst(id: string, options: OpenOptions): Promise<Store> {
  const first = settingsOf(options);
  const changedNames = (later: OpenOptions) => differences(first, settingsOf(later));
  const listeners = listenersOf(options.on);
  const shared: Shared = {
    opening: detached(() => openStore(options, true)),
    changedNames,
    listeners,
    owner: new WeakRef(testGlobal()),
  };
  sharedStores().set(id, shared);
  try {
    return await shared.opening;
  } catch (error) {
    sharedStores().delete(id);
    throw error;
  }
}

function settingsOf(options: OpenOptions): Map<string, unknown> {
  const compared = Object.entries(options).filter(([name]) => !UNCOMPARED.includes(name));
  return new Map(compared.map(([name, value]) => [name, snapshotOf(value)]));
}

/** Copies an option for comparisons, in which the order of properties and the realm of an object do not count. */
function snapshotOf(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  if (isUrl(value)) return value.href;
  const entries = Object.entries(value).filter(([, part]) => part !== undefined);
  return new Map(entries.map(([name, part]) => [name, snapshotOf(part)]));
}

function differences(first: Map<string, unknown>, later: Map<string, unknown>): string[] {
  const names = new Set([...first.keys(), ...later.keys()]);
  return [...names].filter((name) => !isDeepStrictEqual(first.get(name), later.get(name)));
}

/**
 * The store is not replaced instead. Two modules that use one id by mistake would then close each other's store, also
 * in production. A store in memory would lose its data.
 */
function otherOptions(id: string, names: readonly string[]): TypeError {
  const text = `the shared store '${id}' is open with other values of ${names.join(', ')}`;
  // A new `Health` would report `opening` forever, because the store reports to the first one.
  if (names.includes('health')) return new TypeError(`${text}; omit the health option, and use store.health`);
  return new TypeError(`${text}; restart the process to apply them, or use another id for a second store`);
}

function listenersOf(on: StoreListeners | undefined): Listener[] {
  return Object.entries(on ?? {}) as Listener[];
}

/** The listeners of the previous call belong to a module that was replaced, so its old code must not run any more. */
function replaceListeners(store: Store, { listeners }: Shared, on: StoreListeners): void {
  const added = listenersOf(OPTIONS.on.kind.check(on, 'on', 'data'));
  const emitter = store as unknown as Pick<EventEmitter, 'on' | 'off'>;
  for (const listener of listeners.splice(0, listeners.length, ...added)) emitter.off(...listener);
  for (const listener of added) detached(() => emitter.on(...listener));
}
