/** Creates a store in memory without waiting, for set-up files and constructors, which cannot use `await`. */

import { memoryEngine } from '../../engine/memory-engine.ts';
import { EngineParts } from '../../engine/parts.ts';
import { native } from '../../native/addon.ts';
import { type CheckedOptions, checkOpenOptions, type OpenOptions } from '../../options/open.ts';
import type { RequestPath } from '../../requests/path.ts';
import { Health } from '../../status/health.ts';
import { Keyspace } from '../../store/keyspace.ts';
import { StoreEmitter } from '../../store/monitoring/emitter.ts';
import { Store } from '../../store/store.ts';
import { runWrites, type Write } from './data.ts';

/** A store without a log, with synchronous access to its keys. The caller closes `keys` and `store`. */
export interface MemoryStore {
  readonly store: Store;
  readonly keys: Keyspace;
  readonly options: CheckedOptions;
  /** Runs the commands of Redis clients. */
  readonly requestPath: RequestPath;
}

/**
 * Like `open(options)` for a store without `peers`, `dir` and `resp`. `writes` are the initial data, from `writesOf`.
 * `seed` makes random commands and the order of keys repeatable.
 */
export function createMemoryStore(
  options: OpenOptions,
  writes: readonly Write[] = [],
  seed?: number,
): MemoryStore {
  const checked = checkOpenOptions(options);
  const { name } = checked.self;
  const engine = memoryEngine(checked);
  const data = new EngineParts(engine, name).data();
  const store = new Store(name, engine, new StoreEmitter(name, checked), checked.timeoutMs);
  // Without the option `resp`, this only records the settings for `CONFIG GET`, and does so at once.
  void store.listen(checked);
  const keys = Keyspace.attach(data.keyspaces[0] as number);
  try {
    if (seed !== undefined) native.keyspaceSeed(keys.id, seed);
    runWrites(keys, writes);
  } catch (error) {
    keys.close();
    void store.close();
    throw error;
  }
  // Otherwise `store.health` would report `opening` forever.
  void Health.whileOpening(null, async () => store);
  return { store, keys, options: checked, requestPath: data.requestPath() };
}
