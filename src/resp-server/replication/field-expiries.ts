/**
 * Only replicas that declare Valkey 9 or later receive the TTLs of hash fields. Any other replica is refused while a field
 * has a TTL, because it would keep that field for ever once it is promoted.
 */

import { HoldfastError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { sleep } from '../../base/timers.ts';
import { native } from '../../native/addon.ts';
import { inspect } from '../../native/inspection.ts';
import { mayNeedNewerVersion, takeSnapshot } from '../../rdb/save.ts';

const RETRY_MS = 10;

/**
 * Rejects with `NOT_SUPPORTED` if a hash field has a TTL. Call this before the replica attaches. Attaching restarts a
 * stream that has TTLs, so each retry of a refused replica would force a full sync of the Valkey replicas.
 */
export async function refuseFieldExpiries(keyspaces: readonly number[], signal: AbortSignal): Promise<void> {
  try {
    for (; !signal.aborted; await sleep(RETRY_MS)) {
      // The default RDB version cannot store these TTLs, so taking a snapshot fails before it has copied anything.
      const snapshot = inspect(() => takeSnapshot(keyspaces, {}));
      if (snapshot !== undefined) return snapshot.drop();
    }
  } catch (cause) {
    if (!mayNeedNewerVersion(cause)) throw cause;
    throw new HoldfastError(
      'NOT_SUPPORTED',
      `hash fields with a TTL would never expire on this replica; use Valkey 9 or later, or restore an RDB file (${messageOf(cause)})`,
      { cause },
    );
  }
}

/** Whether the stream has omitted the TTL of a field that still exists. False while a slow command has locked keys. */
export function hasOmittedExpiry(keyspaces: readonly number[]): boolean {
  return inspect(() => keyspaces.some((id) => native.backlogIncompleteHash(id) !== null)) === true;
}
