/** Installs the packages of the library tests and of the examples, unless their lock files are unchanged. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { install } from '../../tools/install.mjs';

const TESTS = import.meta.dirname;
const PIP = 'python3 -m pip install --upgrade --target node_modules/.python -r requirements.txt';

async function installTests() {
  await install(TESTS);
  const hasPip = spawnSync('python3', ['-c', 'import pip']).status === 0;
  if (hasPip) await install(TESTS, 'requirements.txt', PIP);
  else console.warn('python3 with pip is not installed: the tests of redis-py are skipped');
}

const examples = ['examples/apps', 'examples/service'].map((folder) => install(join(TESTS, '../..', folder)));
await Promise.all([installTests(), ...examples]);
