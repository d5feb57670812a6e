/**
 * In production, a new store is not created in a directory that cannot last. It would work, so the mistake would only
 * show when a deploy has deleted the data. An existing store always opens, so that its data can be saved.
 */
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, isAbsolute, join, sep } from 'node:path';
import { attempt } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { storeFiles } from '../../disk/identity.ts';
import type { CheckedOptions, OpenOptions } from '../../options/open.ts';
import { isOnOverlay } from '../../platform/system.ts';
import { realPathOf } from './real-directory.ts';

/** The directory of a store, and the options that give its data another copy. */
type Storage = Partial<Pick<CheckedOptions, 'dir' | 'peers' | 'isDiscovered' | 'backup'>>;

/**
 * @param given - The option `dir` before it was resolved.
 * @throws TypeError for a relative path. The standalone server of Next.js changes its working directory to one that the
 * next build deletes, and cron starts a script in the home directory.
 * @throws HoldfastError `NOT_ALLOWED` if the only copy would be in a container without a volume.
 */
export function checkLastingDirectory(given: OpenOptions['dir'], storage: Storage): void {
  const { dir } = storage;
  if (dir === undefined || process.env.NODE_ENV !== 'production' || !isNew(dir)) return;
  const refusal = `in production, holdfast does not create a store in ${dir}`;
  // A peer with an empty directory copies the data, and a store with an archive restores it. Recovery relies on both.
  if (isRelative(given) && !hasOtherCopy(storage)) {
    throw new TypeError(
      `${refusal}, because dir is the relative path '${given}', and a process with another working directory would start empty. ` +
        'Set dir to an absolute path that a deploy does not replace',
    );
  }
  if (lacksVolume(dir, storage)) {
    throw new HoldfastError(
      'NOT_ALLOWED',
      `${refusal}, on the container's own file system (overlay), because replacing the container would delete the only copy. ` +
        `Mount a volume there in every container that opens the store. For disposable data, use a directory in ${tmpdir()}`,
    );
  }
}

const warnedOf = new Set<string>();

/** Warns once for each directory. Only the active process calls this, because its `backup` option applies to all. */
export function warnOfContainerStorage(storage: Storage): void {
  const { dir } = storage;
  if (dir === undefined || warnedOf.has(dir) || !lacksVolume(dir, storage)) return;
  warnedOf.add(dir);
  const problem = `holdfast keeps its only copy of the data in ${dir}, on the container's own file system (overlay)`;
  const effect = 'The data is lost when the container is replaced, as in a deploy';
  const remedy =
    'Export what you need with store.save(), then put dir on a volume in every container that opens the store';
  process.emitWarning(`${problem}. ${effect}. ${remedy}`, { code: 'HOLDFAST_NO_VOLUME' });
}

/** A store that has lost some of its files is not new. If `dir` cannot be read, the attempt to open it reports why. */
const isNew = (dir: string): boolean => attempt(() => storeFiles(dir))?.length === 0;

/** A string can also be a URL, such as `file:///data`. */
const isRelative = (path: unknown): boolean =>
  typeof path === 'string' && !isAbsolute(path) && !URL.canParse(path);

function hasOtherCopy({ peers = [], isDiscovered, backup }: Storage): boolean {
  // Without the option `peers`, the list has only this process, without an address.
  const hasPeers = isDiscovered || peers.some(({ address }) => address !== '');
  return hasPeers || backup?.readOnly === false;
}

function lacksVolume(dir: string, storage: Storage): boolean {
  return !hasOtherCopy(storage) && isOnOverlay(nearestExisting(dir)) && !isTemporary(dir);
}

function nearestExisting(path: string): string {
  const parent = dirname(path);
  return parent === path || existsSync(path) ? path : nearestExisting(parent);
}

function isTemporary(dir: string): boolean {
  const real = (path: string) => join(realPathOf(path), sep);
  return real(dir).startsWith(real(tmpdir()));
}
