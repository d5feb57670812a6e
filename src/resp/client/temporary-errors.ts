/**
 * The error replies of a Redis server after which the same request can succeed later. The request has had no effect.
 * There are three lists, because the callers send different commands, and differ in how long they may wait.
 */

/** The server is reading its data after a start, or is a replica that has lost its master. All callers wait for it. */
const NOT_READY = ['LOADING', 'MASTERDOWN'];

const FOR_REPLICAS: ReadonlySet<string> = new Set([
  ...NOT_READY,
  // A script runs for too long.
  'BUSY',
  // Only `PSYNC` has this reply: the server has no complete data that it could send.
  'NOMASTERLINK',
]);

const FOR_RESTORES: ReadonlySet<string> = new Set([
  ...NOT_READY,
  'BUSY',
  // The slot of the key is on another server, is being moved, or has no master. `PSYNC` has no key.
  'MOVED',
  'ASK',
  'TRYAGAIN',
  'CLUSTERDOWN',
  // The server refuses all writes until a failover has ended, its replicas are back, or it can save again. To count each
  // of the remaining keys as refused would hide this one reason.
  'READONLY',
  'NOREPLICAS',
  'MISCONF',
]);

/**
 * The calls of an application include scripts, which can return any error after they have written. So the text is compared,
 * too, where the code alone is likely to come from a script. `UNBLOCKED` ends a blocking command on a master that becomes a
 * replica. `BUSY`, `NOREPLICAS` and `MISCONF` can last until an operator acts, so the application receives them at once.
 */
const FOR_CALLS = [...NOT_READY, 'CLUSTERDOWN', 'TRYAGAIN Multiple', 'READONLY You', 'UNBLOCKED force'];

/** Whether a save, or a store that follows a server, connects again after an error with this code. */
export const isTemporaryForReplica = (code: string): boolean => FOR_REPLICAS.has(code);

/** Whether a restore sends a key again after an error with this code. */
export const isTemporaryForRestore = (code: string): boolean => FOR_RESTORES.has(code);

/** Whether a store with the option `redis` repeats a call after this error reply. It follows redirections, too. */
export const isTemporaryForCall = (reply: string): boolean =>
  FOR_CALLS.some((start) => reply.startsWith(`${start} `));
