// Updates a folder that running programs may be reading, such as dist/.
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** The end of the name of a file that is still being written. */
const UNFINISHED = '.unfinished';

function filesIn(dir) {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(dir, join(parentPath, name)));
}

/** On Windows, a virus scanner opens each new file for a moment, and a rename fails meanwhile. */
function renameWhenFree(from, to) {
  for (let attempt = 1; ; attempt++) {
    try {
      return renameSync(from, to);
    } catch (error) {
      if (!['EPERM', 'EBUSY'].includes(error.code) || attempt === 40) throw error;
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
  }
}

function replaceIfChanged(path, bytes) {
  if (existsSync(path) && readFileSync(path).equals(bytes)) return;
  const temporary = `${path}.${process.pid}${UNFINISHED}`;
  mkdirSync(dirname(path), { recursive: true });
  // npm makes a program executable when it links it, and a later build must not undo that.
  writeFileSync(temporary, bytes, { mode: bytes.subarray(0, 2).toString() === '#!' ? 0o777 : 0o666 });
  renameWhenFree(temporary, path);
}

/**
 * Gives the folder `target` the same files as `source`. A program that uses the checkout loads modules long after its
 * start, for example for a new worker thread, so no file may be missing or half written meanwhile. Therefore an equal
 * file is not touched, new ones come before the changed ones that import them, a changed one is replaced by a rename,
 * and obsolete ones are removed last.
 */
export function mirror(source, target) {
  const files = new Set(filesIn(source));
  const isPresent = (file) => Number(existsSync(join(target, file)));
  const newFirst = [...files].sort((a, b) => isPresent(a) - isPresent(b));
  for (const file of newFirst) replaceIfChanged(join(target, file), readFileSync(join(source, file)));
  // An unfinished file can belong to a second build that runs at the same time.
  const obsolete = filesIn(target).filter((file) => !files.has(file) && !file.endsWith(UNFINISHED));
  for (const file of obsolete) rmSync(join(target, file), { force: true });
}
