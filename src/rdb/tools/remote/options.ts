import { checkOptions } from '../../options.ts';
import { checkVersion } from '../../save.ts';
import { checkSelection } from '../selection.ts';
import type { RemoteOptions, RestoreRdbOptions, SaveRdbOptions } from './index.ts';
import type { Conflict } from './restore-run.ts';

const TIMEOUT_MS = 2_000;
const RETRY_MS = 60_000;
/** Maximum of both times. */
const TIME_MS_MAX = 600_000;
const CONFLICTS: readonly Conflict[] = ['skip', 'replace', 'fail'];
const REMOTE = ['password', 'tls', 'timeoutMs', 'retryMs', 'signal', 'onProgress'];

/** Time limits with defaults. */
export type TimeLimits = Required<Pick<RemoteOptions, 'timeoutMs' | 'retryMs'>>;

/** Returns the options with their defaults. Throws a TypeError or RangeError for an invalid one. */
export function checkRestoreOptions(options: RestoreRdbOptions) {
  checkOptions(options, ['match', 'types', 'db', 'prefix', 'onConflict', 'skipUnsupported', ...REMOTE]);
  const { onConflict = 'fail', skipUnsupported = false } = options;
  if (!CONFLICTS.includes(onConflict))
    throw new TypeError(`onConflict must be one of ${CONFLICTS.join(', ')}`);
  const { pattern, prefix = new Uint8Array(), types, db } = checkSelection(options);
  const filter = { types, ...(pattern && { match: pattern }), ...(db !== undefined && { db }) };
  return { filter, prefix, onConflict, skipUnsupported, ...checkTimeLimits(options) };
}

/** @throws TypeError or RangeError for an invalid option. */
export function checkSaveOptions(options: SaveRdbOptions): TimeLimits {
  checkOptions(options, ['version', 'stale', ...REMOTE]);
  checkVersion(options.version);
  return checkTimeLimits(options);
}

function checkTimeLimits({ timeoutMs = TIMEOUT_MS, retryMs = RETRY_MS }: RemoteOptions): TimeLimits {
  checkTime('timeoutMs', timeoutMs, 1);
  checkTime('retryMs', retryMs, 0);
  return { timeoutMs, retryMs };
}

/** Node's timers fire at once if the time is NaN or too large. */
function checkTime(name: string, ms: number, min: number): void {
  if (typeof ms !== 'number' || !(ms >= min && ms <= TIME_MS_MAX))
    throw new RangeError(`${name} must be a number from ${min} to ${TIME_MS_MAX}`);
}
