/** Leaves a keyspace open that follows the `Date` of a sandbox. Prints whether the sandbox can be collected. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Keyspace } from '../../../dist/index.js';
import { TestClock } from '../../../dist/testing/index.js';

function forgetKeyspace() {
  const sandbox = { Date };
  new Keyspace({ clock: new TestClock(sandbox) }).set('key', 'value');
  return new WeakRef(sandbox);
}

const sandbox = forgetKeyspace();
// A `WeakRef` keeps its target until the end of the turn, and the handles of the addon need a finalizer.
for (let round = 0; round < 5; round++) {
  await nextTurn();
  globalThis.gc();
}
console.log(sandbox.deref() === undefined ? 'collected' : 'kept');
