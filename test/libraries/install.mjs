/** Installs the packages of the library tests and of the examples, unless their lock files are unchanged. */
import { execFile, spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const TESTS = import.meta.dirname;
const NPM = 'npm ci --ignore-scripts --prefer-offline';
const PIP = 'python3 -m pip install --upgrade --target node_modules/.python -r requirements.txt';

async function install(cwd, lockName, commandLine) {
  const lock = join(cwd, lockName);
  const installed = join(cwd, 'node_modules', `.installed-${lockName}`);
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(lock))) return;
  console.log(`${cwd}: ${commandLine}`);
  const [command, ...args] = commandLine.split(' ');
  await promisify(execFile)(command, args, { cwd });
  copyFileSync(lock, installed);
}

async function installTests() {
  await install(TESTS, 'package-lock.json', NPM);
  const hasPip = spawnSync('python3', ['-c', 'import pip']).status === 0;
  if (hasPip) await install(TESTS, 'requirements.txt', PIP);
  else console.warn('python3 with pip is not installed: the tests of redis-py are skipped');
}

await Promise.all([installTests(), install(join(TESTS, '../../examples'), 'package-lock.json', NPM)]);
