/** A key of a restore: its request, and its result. */

/** A key to restore, or a function library. */
export interface RestoreKey {
  readonly key: Buffer;
  /** Hash slot, as in Redis Cluster. */
  readonly slot: number;
  /** Unix time in milliseconds as decimal digits, or `0` if the key does not expire. */
  readonly ttl: Buffer;
  /** When or how often the key was used, if the file contains it. */
  readonly usage: { readonly kind: 'IDLETIME' | 'FREQ'; readonly amount: Buffer } | undefined;
  /** The value in the format of `DUMP`. */
  readonly payload: Buffer;
  /** Default: the database of the connection. Only holdfast receives keys of other databases. */
  readonly database?: number | undefined;
  /** Set for a function library, which every master needs. `key` is its name, and `payload` its source. */
  readonly isLibrary?: true;
}

/** The results for a key, from the worst to the best. */
const OUTCOMES = [
  // The key cannot be restored. The error contains the reason.
  'refused',
  // The key may have been restored, or may still be. It can be sent again.
  'unknown',
  // The key was not restored. It can be sent again.
  'notRestored',
  'restored',
  // A key with this name exists and was not replaced.
  'exists',
] as const;

/** The result for a key. `code` and `message` are set if it was not restored. */
export interface Verdict {
  readonly outcome: (typeof OUTCOMES)[number];
  /** Whether the connection was lost before the reply, possibly because of this key. */
  readonly isCut?: true;
  readonly code?: string;
  readonly message?: string;
}

/** Returns the size of a key with its value. */
export function restoreKeyBytes({ key, payload }: RestoreKey): number {
  return key.length + payload.length;
}

/** Returns the arguments of the `RESTORE` command for a key, or of `FUNCTION LOAD` for a library. */
export function argvOfKey(
  { key, ttl, usage, payload, database, isLibrary }: RestoreKey,
  replace: boolean,
): (string | Buffer)[] {
  if (isLibrary) return ['FUNCTION', 'LOAD', ...(replace ? ['REPLACE'] : []), payload];
  const argv: (string | Buffer)[] = ['RESTORE', key, ttl, payload, 'ABSTTL'];
  if (replace) argv.push('REPLACE');
  if (usage !== undefined) argv.push(usage.kind, usage.amount);
  return database ? ['HOLDFAST.DB', String(database), ...argv] : argv;
}

/** Whether an error of such a request means that the key or the library exists. */
export function isConflict(message: string): boolean {
  return /^(BUSYKEY |ERR Library '\w+' already exists)/.test(message);
}

/** Returns the result for a library from the results of all masters. A failure of any of them counts. */
export function worstOf(verdicts: readonly Verdict[]): Verdict {
  const rank = ({ outcome }: Verdict) => OUTCOMES.indexOf(outcome);
  return verdicts.reduce((first, other) => (rank(other) < rank(first) ? other : first));
}
