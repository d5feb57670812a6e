/** Warns of a missing volume. The store works without one, so the mistake would only show when a deploy has deleted the data. */
import { realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { attempt } from '../../base/bugs.ts';
import type { CheckedOptions } from '../../options/open.ts';
import { isOnOverlay } from '../../platform/system.ts';

const warnedOf = new Set<string>();

/** Warns once for each directory. Only the active process calls this, because its `backup` option applies to all. */
export function warnOfContainerStorage({
  dir,
  isOneMachine,
  backup,
}: Pick<CheckedOptions, 'dir' | 'isOneMachine' | 'backup'>): void {
  const hasOtherCopy = !isOneMachine || (backup !== undefined && !backup.readOnly);
  if (dir === undefined || hasOtherCopy || warnedOf.has(dir) || !isOnOverlay(dir) || isTemporary(dir)) return;
  warnedOf.add(dir);
  const problem = `holdfast keeps its only copy of the data in ${dir}, on the container's own file system (overlay)`;
  const effect = 'The data is lost when the container is replaced, as in a deploy';
  const remedy =
    'Export what you need with store.save(), then put dir on a volume in every container that opens the store';
  process.emitWarning(`${problem}. ${effect}. ${remedy}`, { code: 'HOLDFAST_NO_VOLUME' });
}

function isTemporary(dir: string): boolean {
  const real = (path: string) => join(realpathSync(path), sep);
  return attempt(() => real(dir).startsWith(real(tmpdir()))) === true;
}
