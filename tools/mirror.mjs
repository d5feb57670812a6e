// Updates a folder that running programs may be reading, such as dist/.
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';

/** The suffix of a file that is still being written. */
const UNFINISHED = '.unfinished';

function filesIn(dir) {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(dir, join(parentPath, name)));
}

/** Retries the rename, which fails on Windows while a virus scanner briefly has the new file open. */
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
 * Syncs the `target` directory to match `source`. A program running from the checkout can load modules at any
 * time, such as for a new worker thread, so no file may ever be missing or half written. Unchanged files are
 * left alone, new files are written before the changed files that import them, changed files are replaced by
 * rename, and obsolete files are removed last.
 */
export function mirror(source, target) {
  const files = new Set(filesIn(source));
  const isPresent = (file) => Number(existsSync(join(target, file)));
  const newFirst = [...files].sort((a, b) => isPresent(a) - isPresent(b));
  for (const file of newFirst) replaceIfChanged(join(target, file), readFileSync(join(source, file)));
  // An unfinished file may belong to a concurrent build.
  const obsolete = filesIn(target).filter((file) => !files.has(file) && !file.endsWith(UNFINISHED));
  for (const file of obsolete) rmSync(join(target, file), { force: true });
}
