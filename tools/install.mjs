/** Installs the packages of folders that have their own lock file, such as `site` and `test/libraries`. */
import { exec } from 'node:child_process';
import { copyFileSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';

const NPM = 'npm ci --ignore-scripts --prefer-offline';

/** Runs `commandLine` in the folder `cwd`, unless its lock file is unchanged since the last installation. */
export async function install(cwd, lockName = 'package-lock.json', commandLine = NPM) {
  const lock = join(cwd, lockName);
  const installed = join(cwd, 'node_modules', `.installed-${lockName}`);
  if (existsSync(installed) && readFileSync(installed).equals(readFileSync(lock))) return;
  console.log(`${cwd}: ${commandLine}`);
  // On Windows, `npm` is a batch file, which only a shell can run.
  await promisify(exec)(commandLine, { cwd });
  copyFileSync(lock, installed);
}
