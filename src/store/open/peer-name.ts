import { printable, visible } from '../../base/printable.ts';
import { unlessCorrupt } from '../../disk/durable-file.ts';
import { hasIdentity, readName } from '../../disk/identity.ts';
import type { CheckedOptions } from '../../options/open.ts';

/**
 * Throws a `TypeError` for a new name with control characters. Release 0.1.0 accepted any name, and a member cannot change
 * its own, so a directory that has such a name still opens. Whatever prints a name must therefore escape it.
 */
export function checkPeerName({ self: { name }, dir }: CheckedOptions): void {
  if (printable(name) === name) return;
  // A peer with a damaged identity needs its name for the repair.
  if (dir !== undefined && hasIdentity(dir) && (unlessCorrupt(() => readName(dir)) ?? name) === name) return;
  throw new TypeError(`name must not contain control characters or line breaks: ${visible(name)}`);
}
