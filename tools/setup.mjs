// Prepares a checkout so that scripts such as `npm start` and `npm test` work straight after a clone or pull.
// Reports missing tools, installs packages if they differ from the lock file, and rebuilds whatever is stale.
// Imports only Node.js built-ins, since it runs before `npm ci`.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const ROOT = new URL('../', import.meta.url);
const cwd = fileURLToPath(ROOT);
const read = (path) => readFileSync(new URL(path, ROOT), 'utf8');

const NODE = JSON.parse(read('package.json')).engines.node.replace('>=', '');
const RUST = /^rust-version = "(.*)"/m.exec(read('native/Cargo.toml'))[1];
// On Windows, the compiler is not on the PATH. rustup installs it, and cargo finds it or says that it is missing.
const COMPILER = process.env.CC ?? (process.platform === 'win32' ? undefined : 'cc');

/** `probe` prints the version of the tool. */
const TOOLS = [
  { name: 'Node.js', probe: 'node --version', oldest: NODE, remedy: 'see https://nodejs.org' },
  { name: 'Rust with cargo', probe: 'cargo --version', oldest: RUST, remedy: 'see https://rustup.rs' },
  ...(COMPILER === undefined
    ? []
    : [
        {
          name: 'a C compiler',
          probe: `${COMPILER} --version`,
          remedy: 'Debian: apt-get install build-essential, macOS: xcode-select --install',
        },
      ]),
];

/** Returns a line for the user if the tool is missing or too old. */
function problemsOf({ name, probe, oldest, remedy }) {
  const { status, stdout } = spawnSync(probe, { cwd, shell: true, encoding: 'utf8' });
  const needed = oldest === undefined ? name : `${name} ${oldest} or later`;
  if (status !== 0) return [`${needed}, but "${probe}" failed (${remedy})`];
  const found = /\d+\.\d+/.exec(stdout)?.[0] ?? '';
  const isOld = oldest !== undefined && found.localeCompare(oldest, 'en', { numeric: true }) < 0;
  return isOld ? [`${needed}, but found ${found} (${remedy})`] : [];
}

/**
 * Compares the lock file's versions with npm's record of what is installed. Modification times would be
 * unreliable, because git also changes them when switching between branches with the same packages. Optional
 * packages may be absent, since they target other platforms.
 */
function arePackagesInstalled() {
  const record = 'node_modules/.package-lock.json';
  if (!existsSync(new URL(record, ROOT))) return false;
  const installed = JSON.parse(read(record)).packages;
  return Object.entries(JSON.parse(read('package-lock.json')).packages).every(
    ([path, { version, optional }]) => path === '' || optional || installed[path]?.version === version,
  );
}

/** The folder alone proves nothing, because `npm run build:ts` also writes the demo into it. */
function isAddonBuilt() {
  const folder = new URL('build', ROOT);
  return existsSync(folder) && readdirSync(folder).some((name) => name.endsWith('.node'));
}

function run(commandLine) {
  const { status } = spawnSync(commandLine, { cwd, shell: true, stdio: 'inherit' });
  if (status === 0) return;
  console.error(`Setup stopped because "${commandLine}" failed. See the output above.`);
  process.exit(status ?? 1);
}

const problems = TOOLS.flatMap(problemsOf);
if (problems.length > 0) {
  console.error(['Install or update these tools, then try again. holdfast needs:', ...problems].join('\n- '));
  process.exit(1);
}
// Skip scripts, or `prepare` would build too. Without --include=dev, NODE_ENV=production omits the compiler.
if (!arePackagesInstalled()) run('npm ci --ignore-scripts --include=dev --no-audit --no-fund');
if (!isAddonBuilt()) console.log('The first build compiles the native addon, which takes up to ten minutes.');
// cargo compiles only what has changed, and TypeScript takes about a second.
run('npm run --silent build');
