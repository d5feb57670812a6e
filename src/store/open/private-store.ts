/** Warns if each process of an application would silently get its own store. */
import cluster from 'node:cluster';
import type { CheckedOptions, OpenOptions } from '../../options/open.js';

let hasWarned = false;

/** Warns once in a process if a store that was probably meant to be shared is private. */
export function warnOfPrivateStore(given: OpenOptions, checked: CheckedOptions): void {
  const message = hasWarned ? undefined : (ofLostPeers(given) ?? ofWorker(checked));
  if (message === undefined) return;
  hasWarned = true;
  process.emitWarning(message, { code: 'HOLDFAST_PRIVATE_STORE' });
}

/** `peers: process.env.PEERS` gives a store on a laptop, too. Only a secret shows that a cluster was meant. */
function ofLostPeers(given: OpenOptions): string | undefined {
  const isLost = 'peers' in given && (given.peers ?? given.statefulSet) === undefined;
  if (!isLost || given.secret === undefined) return undefined;
  return 'secret is set, but peers is undefined, so this store joins no cluster. Check where the value of peers comes from';
}

function ofWorker({ replicated, clock }: CheckedOptions): string | undefined {
  // In its fork mode, PM2 does not use `node:cluster`, but numbers the instances.
  const isInstance = process.env.pm_id !== undefined && Number(process.env.NODE_APP_INSTANCE) > 0;
  // A store with the clock of a test is meant to be private.
  if (replicated || clock !== undefined || !(cluster.isWorker || isInstance)) return undefined;
  const problem =
    'this worker has opened a store in its own memory, so the other workers do not see its data';
  return `${problem}. To share one store, give all workers the same absolute path as the dir option, or in HOLDFAST_DIR`;
}
