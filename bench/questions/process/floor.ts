/** Compiles `floor.cc`, the addon that measures native call overhead. */
import { spawnSync } from 'node:child_process';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Context } from '../../harness/question.ts';
import { FLOOR_FILE } from './stores.ts';
import { SYSTEMS } from './systems.ts';

const require = createRequire(import.meta.url);
const SOURCE = fileURLToPath(new URL('./floor.cc', import.meta.url));
const FLAGS = [
  '-std=c++17',
  '-O2',
  '-shared',
  '-fPIC',
  '-DNODE_ADDON_API_DISABLE_CPP_EXCEPTIONS',
  `-I${require('node-api-headers').include_dir}`,
  `-I${dirname(require.resolve('node-addon-api/package.json'))}`,
  // Node-API symbols live in the `node` executable, so they can't be resolved at link time.
  ...(process.platform === 'darwin' ? ['-undefined', 'dynamic_lookup'] : []),
];

/**
 * Compiles the addon into the scratch directory. Without a C++ compiler, reports the addon as missing and
 * returns false.
 *
 * @throws Error if the compiler fails.
 */
export function buildFloor(context: Pick<Context, 'scratch' | 'missing'>): boolean {
  const compiler = process.env.CXX ?? 'c++';
  const words = [...FLAGS, SOURCE, '-o', join(context.scratch, FLOOR_FILE)];
  const { error, status, stderr } = spawnSync(compiler, words, { encoding: 'utf8' });
  if (error !== undefined) {
    context.missing(SYSTEMS.floor.name, `cannot run ${compiler}; install a C++ compiler`);
    return false;
  }
  if (status !== 0) throw new Error(`${compiler} cannot compile ${SOURCE}:\n${stderr}`);
  return true;
}
