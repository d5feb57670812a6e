/** Prepares the exports of the package for a test file of Jest. `src/entries/commonjs.cjs` calls it, outside of the sandbox. */

import { testGlobal } from '../../base/test-global.ts';
import { OptimisticTransaction } from '../../commands/api/optimistic.ts';
import { Transaction } from '../../commands/api/transaction.ts';
import { ChangeFeed } from '../../commands/feeds/feed.ts';
import { JsonValues } from '../../commands/json/values.ts';
import { StoreReads } from '../../engine/engine.ts';
import { Members } from '../../engine/members.ts';
import { Health } from '../../status/health.ts';
import { Keyspace } from '../../store/keyspace.ts';
import { Store } from '../../store/store.ts';
import { Upstream } from '../../store/upstream/index.ts';
import { acceptMainInstances } from './classes.ts';
import { prepareIoredis } from './ioredis.ts';
import { adopting, adoptResultsOf } from './results.ts';

/** The classes with methods that return containers. Their base classes are included. */
const CLASSES = [
  Store,
  Keyspace,
  StoreReads,
  Transaction,
  OptimisticTransaction,
  JsonValues,
  ChangeFeed,
  Members,
  Upstream,
  Health,
];

for (const { prototype } of CLASSES) adoptResultsOf(prototype);

/**
 * Returns a copy of the exports of a module. Its functions return values of the running test file. It is a copy
 * because `jest.spyOn` cannot change a namespace, and because a change must not reach the next test file.
 */
export function exportsForSandbox(namespace: Readonly<Record<string, unknown>>): object {
  acceptMainInstances(testGlobal());
  if ('createRedis' in namespace || 'createMock' in namespace) prepareIoredis();
  const entries = Object.entries(namespace).map(([name, value]) => {
    const isPlainFunction = typeof value === 'function' && /^[a-z]/.test(name);
    return [name, isPlainFunction ? adopting(value as () => unknown) : value];
  });
  return Object.defineProperty(Object.fromEntries(entries), '__esModule', { value: true });
}
