/**
 * Members that lost data repair themselves (rule C10). `open()` starts such a peer a second time, with a new
 * incarnation and without its files. When the cluster works without it, it moves its old files away and copies
 * the data.
 */
import type { HoldfastError } from '../errors.js';
import { codeOf } from '../kinds.js';
import type { CheckedOptions } from '../options.js';

/** Errors of a peer that may have lost acknowledged data. */
const LOST_CODES: ReadonlySet<unknown> = new Set(['CORRUPT', 'LOST_STATE']);

/** The message of a peer that has applied an entry which the leader lacks (rule P4). */
export const LOST_COMMIT =
  "this peer has writes that a majority has lost, as after a power failure with fsync: 'everysec'. " +
  'When it is opened again, it copies the data from the others';

/** Whether `open()` failed because data of this peer is lost, and other peers may have it. */
export function canRepair({ self, peers, dir }: CheckedOptions, error: unknown): error is HoldfastError {
  return dir !== undefined && LOST_CODES.has(codeOf(error)) && peers.some(({ name }) => name !== self.name);
}
