/** Warns if each worker of an application would get a store of its own without a word. */
import cluster from 'node:cluster';

let hasWarned = false;

/** Called for a store without `dir`, `peers` and `connect`. Warns once in a worker of `node:cluster` or PM2. */
export function warnOfPrivateStore(): void {
  // In its fork mode, PM2 does not use `node:cluster`, but numbers the instances.
  const isInstance = process.env.pm_id !== undefined && Number(process.env.NODE_APP_INSTANCE) > 0;
  if (hasWarned || !(cluster.isWorker || isInstance)) return;
  hasWarned = true;
  const problem =
    'this worker has opened a store in its own memory, so the other workers do not see its data';
  const remedy =
    "To share one store, give all workers the same directory: open({ dir: 'data' }), or HOLDFAST_DIR";
  process.emitWarning(`${problem}. ${remedy}`, { code: 'HOLDFAST_PRIVATE_STORE' });
}
