/** Lets an unpacked tarball run, although nobody has installed its dependencies. */
import { cpSync, existsSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const OWN_PACKAGES = fileURLToPath(new URL('../../node_modules', import.meta.url));

/**
 * Returns the URL of a main module from which piscina and ioredis can be imported. A build without `node_modules` is
 * copied to `scratch`, and uses those of this checkout. A link would not do: Node.js resolves from the real path.
 */
export function withDependencies(entry: string, scratch: string): string {
  const root = fileURLToPath(new URL('..', entry));
  if (existsSync(join(root, 'node_modules'))) return entry;
  const copy = join(scratch, 'other-build');
  cpSync(root, copy, { recursive: true });
  symlinkSync(OWN_PACKAGES, join(copy, 'node_modules'), 'junction');
  return pathToFileURL(join(copy, 'dist/index.js')).href;
}
