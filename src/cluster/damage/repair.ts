/**
 * A member that cannot use its files repairs itself from the other members (rule C10):
 *
 * 1. `nextAttempt` makes `open()` start the peer again, which now ignores its files and reports the loss in its hello.
 * 2. `Membership` waits until the cluster works without this member.
 * 3. `Identity.replace` moves the old files aside, and the peer copies the data like a new member.
 */
import { codeOf } from '../../base/kinds.ts';
import type { CheckedOptions } from '../../options/open.ts';

/** Error codes which mean that a peer may have lost acknowledged data. */
export const LOST_CODES: ReadonlySet<unknown> = new Set(['CORRUPT', 'LOST_STATE']);

/** Whether `error` calls for a repair, and there are other peers to copy from. */
export function canRepair({ self, peers, isDiscovered }: CheckedOptions, error: unknown): boolean {
  const hasOthers = isDiscovered || peers.some(({ name }) => name !== self.name);
  return hasOthers && LOST_CODES.has(codeOf(error));
}
