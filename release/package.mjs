// Creates the `holdfast` tarball and prints its name. It includes the addons, so installing it fetches none
// of our packages from a registry. All metadata comes from package.json. `npm run package` builds first.
//
// `--split` is for publishing: each addon gets its own package, so that users download only one.
// `--addons DIR` is where to find the addons (default: build).
// `--out DIR` is where to write the tarballs (default: build/npm).
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { cp } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { npm } from '../tools/npm.mjs';
import { notices } from './notices.mjs';
import { asPublished, relink } from './pages.mjs';
import { ORIGIN, PROJECT, REPOSITORY, ROOT, read } from './project.mjs';
import { pagesNamedIn, reachableFrom } from './reachable.mjs';

const { values: flags } = parseArgs({
  options: { split: { type: 'boolean' }, addons: { type: 'string' }, out: { type: 'string' } },
});
const ADDONS = resolve(flags.addons ?? join(ROOT, 'build'));
/** The staging directory for packages. `--out` can be any directory, so nothing is ever deleted there. */
const STAGE = flags.out === undefined ? join(ROOT, 'build', 'npm') : temporaryStage();
const OUT = resolve(flags.out ?? STAGE);
const MAIN = join(STAGE, 'holdfast');
/** The full build. Only a subset goes into the package. */
const BUILT = join(STAGE, 'built');
/** The package.json fields for development, and for an install from git. */
const DEVELOPMENT = ['private', 'files', 'scripts', 'devDependencies', 'overrides', 'napi'];
/** Files to ship even though they are not reachable from an entry point. */
const ASSETS = ['dist/console/page', 'dist/LICENSES.txt'];
/** Pages to ship besides those that error messages and the console refer to. */
const PAGES = [
  'README.md',
  'docs/start/drop-redis.md',
  ...readdirSync(join(ROOT, 'docs/deploy')).map((name) => `docs/deploy/${name}`),
];

const node = (...args) =>
  execFileSync(process.execPath, args, { cwd: ROOT, stdio: ['ignore', 'ignore', 'inherit'] });
const pack = async (folder) =>
  console.log(await npm(['pack', folder, '--ignore-scripts', '--pack-destination', OUT], ROOT));
const writeManifest = (path, fields) =>
  writeFileSync(path, `${JSON.stringify({ ...fields, ...ORIGIN }, null, 2)}\n`);
const pathsIn = (value) => (typeof value === 'string' ? [value] : Object.values(value).flatMap(pathsIn));
const addonOf = (platform) => `holdfast.${platform}.node`;

/**
 * Gives each run with `--out` its own staging directory, so that concurrent runs cannot delete each other's files.
 * The directory is in `build`, because the napi CLI refuses to write outside the project.
 */
function temporaryStage() {
  mkdirSync(join(ROOT, 'build'), { recursive: true });
  const dir = mkdtempSync(join(ROOT, 'build', 'npm-stage-'));
  process.on('exit', () => rmSync(dir, { recursive: true, force: true }));
  process.on('SIGINT', () => process.exit(130));
  process.on('SIGTERM', () => process.exit(143));
  return dir;
}

async function copyPages(pages) {
  const packaged = ['LICENSE', ...pages];
  // Only a published version is sure to have a tag.
  const ref = flags.split ? `v${manifest.version}` : 'HEAD';
  for (const path of packaged) await cp(join(ROOT, path), join(MAIN, path));
  for (const page of pages) {
    const text = flags.split ? asPublished(read(page)) : read(page);
    writeFileSync(join(MAIN, page), relink(text, { page, packaged, repository: REPOSITORY, ref }));
  }
}

/** Copies the code, the types and the pages that a user can reach. */
async function copyReachable() {
  node('tools/bundle.mjs', '--package', join(BUILT, 'dist'));
  const entries = pathsIn([manifest.bin, manifest.exports]).filter((path) => path !== './package.json');
  const files = reachableFrom(entries.map((path) => join(BUILT, path)));
  for (const path of [...[...files].map((file) => relative(BUILT, file)), ...ASSETS])
    await cp(join(BUILT, path), join(MAIN, path), { recursive: true });

  await copyPages([...PAGES, ...pagesNamedIn(files)]);
  rmSync(BUILT, { recursive: true });
}

/** Packs each addon of `napi.targets` that has been built, and returns the packages with their versions. */
async function packAddons() {
  const folders = join(STAGE, 'platforms');
  node('node_modules/@napi-rs/cli/dist/cli.js', 'create-npm-dirs', '--npm-dir', folders);
  const packages = {};
  // Skip unbuilt addons. Depending on an unpublished name would break pnpm installs, or let a squatter supply
  // the code.
  for (const platform of readdirSync(folders).filter((name) => addons.includes(addonOf(name)))) {
    await cp(join(ADDONS, addonOf(platform)), join(folders, platform, addonOf(platform)));
    writeFileSync(join(folders, platform, 'LICENSE'), licenses);
    const path = join(folders, platform, 'package.json');
    writeManifest(path, JSON.parse(readFileSync(path, 'utf8')));
    await pack(join(folders, platform));
    packages[`${manifest.napi.packageName}-${platform}`] = manifest.version;
  }
  return packages;
}

const manifest = structuredClone(PROJECT);
const licenses = `${read('LICENSE')}\nThe addon contains these libraries:\n\n${notices(manifest.napi.targets)}`;
const addons = existsSync(ADDONS)
  ? readdirSync(ADDONS).filter((name) => /^holdfast\..+\.node$/.test(name))
  : [];
if (addons.length === 0) throw new Error(`${ADDONS} contains no addon: npm run package builds one`);

if (flags.out === undefined) rmSync(STAGE, { recursive: true, force: true });
mkdirSync(OUT, { recursive: true });
await copyReachable();
if (flags.split) {
  manifest.optionalDependencies = await packAddons();
} else {
  // This includes addons built from source for platforms outside `napi.targets`.
  for (const addon of addons) await cp(join(ADDONS, addon), join(MAIN, 'build', addon));
  writeFileSync(join(MAIN, 'LICENSE'), licenses);
}

for (const field of DEVELOPMENT) delete manifest[field];
writeManifest(join(MAIN, 'package.json'), manifest);
await pack(MAIN);
