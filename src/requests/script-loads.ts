/**
 * Loads the script of an `EVAL` on the other shards, too. Clients such as ioredis send the code once, and then use
 * `EVALSHA` with any keys. In a transaction or a pipeline, they cannot recover from `NOSCRIPT`.
 */

import { createHash } from 'node:crypto';
import { logBug } from '../base/bugs.ts';
import type { Request } from '../commands/executor.ts';
import { runsScript, withoutCaller } from '../commands/script-caller.ts';
import type { ShardLog } from './logs.ts';
import type { Route } from './route.ts';

const REMEMBERED_MAX = 10_000;

/** The SHA-1 digests of the scripts already sent to each shard, and whether each load was patient. */
const sentTo = new WeakMap<ShardLog, Set<string>>();

/**
 * Caches each new script in `requests` on the other shards. `SCRIPT LOAD` would give these scripts the priority of
 * loaded ones. Must be called before `requests` are sent to `route`, so that any later `EVALSHA` from this thread
 * follows the load in its shard's log.
 */
export function loadOnOtherShards(
  clients: readonly ShardLog[],
  requests: readonly Request[],
  route: Route,
  isPatient: boolean,
): void {
  for (const request of requests) {
    // The request may be `SCRIPT FLUSH`, after which each script has to be loaded again.
    if (request.command.name === 'script') for (const client of clients) sentTo.delete(client);
    const [name, source] = runsScript(request) ? withoutCaller(request) : [];
    if (name !== 'eval' || (typeof source !== 'string' && typeof source !== 'object')) continue;
    // A patient connection cannot rely on another caller's load, which may still time out.
    const load = `${createHash('sha1').update(source).digest('hex')} ${isPatient}`;
    for (const [shard, client] of clients.entries()) {
      const sent = sentTo.getOrInsertComputed(client, () => new Set());
      if (shard === route || sent.has(load)) continue;
      if (sent.size >= REMEMBERED_MAX) sent.clear();
      sent.add(load);
      const loaded = client.request(['HOLDFAST.CACHE', source], () => null, undefined, isPatient);
      loaded.catch((error) => {
        logBug(error);
        sent.delete(load);
      });
    }
  }
}
