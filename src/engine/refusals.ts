/** The errors for calls that need a part of `Engine` which this kind of store does not have. */
import { HoldfastError } from '../base/errors.ts';
import type { Engine } from './engine.ts';

/** What a call needs, with the reason why a store on Redis lacks it and what to use instead. */
const LACKS_OF_REDIS = {
  reads: 'has no synchronous reads; use its methods with promises',
  data: "has no copy of the data and no shards; `holdfast rdb save` saves a Redis server's data",
  peers: "has no peers or members; manage the servers with Redis's own tools",
  load: 'cannot load files; use restoreRdb()',
  syncs: "cannot wait for the servers' disks; send WAITAOF on the connection that made the writes",
  changes: 'has no history of changes; subscribe to keyspace notifications',
} as const;

/** What a call needs from the store. `upstream` is a copy of the data into which a server can be followed. */
export type Feature = keyof typeof LACKS_OF_REDIS | 'upstream';

/**
 * Returns the error for a store that lacks `feature`. `NOT_PEER` means that the call would work on another process of the
 * same cluster, and `NOT_SUPPORTED` that it works on no store with `redis`.
 */
export function refusalOf(kind: Engine['kind'], feature: Feature): HoldfastError {
  if (feature === 'upstream')
    return new HoldfastError('NOT_PEER', 'only a store with a copy of the data can follow a server');
  if (kind === 'redis')
    return new HoldfastError('NOT_SUPPORTED', `a store opened with \`redis\` ${LACKS_OF_REDIS[feature]}`);
  const advice = 'use its methods with promises, or call this on a peer';
  return new HoldfastError('NOT_PEER', `a store opened with \`connect\` has no copy of the data; ${advice}`);
}
