/**
 * `node test/release/short/install.mjs DIR TARBALL... [FLAG...]` creates a project with the short suite in DIR. The flags are
 * those of npm: with `--os=win32 --cpu=x64`, for example, the project is for the Node.js of another platform.
 */
import { existsSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { resolve } from 'node:path';
import { npm } from '../../../tools/npm.mjs';

const FLAGS = ['--no-save', '--ignore-scripts', '--no-bin-links', '--prefer-offline'];

/**
 * Copies this folder to `dir`, and installs the test runners and Redis clients of its lock file there. `args` are the
 * paths of the tarballs, and further flags for npm.
 */
export async function installSuite(dir, args) {
  await cp(import.meta.dirname, dir, { recursive: true, filter: (path) => !path.endsWith('.ts') });
  const absolute = args.map((arg) => (existsSync(arg) ? resolve(arg) : arg));
  await npm(['install', ...FLAGS, ...absolute], dir);
}

if (process.argv[1] === import.meta.filename) {
  const [dir, ...args] = process.argv.slice(2);
  if (args.length === 0)
    throw new Error('usage: node test/release/short/install.mjs DIR TARBALL... [FLAG...]');
  await installSuite(dir, args);
}
