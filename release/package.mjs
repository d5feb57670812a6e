// Creates the tarball of `holdfast` in build/npm. It contains the addons in build/, so an installation asks no registry
// for a package of ours. `--split` is for publishing: each addon gets a package of its own, so that a user downloads
// only one. The version and all other facts come from package.json. `npm run package` builds first.
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { notices } from './notices.mjs';

const ROOT = resolve(import.meta.dirname, '..');
const OUT = join(ROOT, 'build', 'npm');
const MAIN = join(OUT, 'holdfast');
/** Fields of package.json that only serve development. */
const DEVELOPMENT = ['private', 'scripts', 'devDependencies', 'overrides', 'napi'];

const run = (tool, args, cwd = ROOT) =>
  execFileSync(join(ROOT, 'node_modules', '.bin', tool), args, {
    cwd,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
const pack = (folder) => {
  const args = ['pack', folder, '--ignore-scripts', '--pack-destination', OUT];
  console.log(execFileSync('npm', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] }).trim());
};

/** The entry for CommonJS: the same module, and types that TypeScript accepts for `require()` with `--module node16`. */
function required({ types, require, default: code }) {
  const path = types.replace(/\.ts$/, '.cts');
  const module = `./${basename(code)}`;
  // `export *` leaves out the default export.
  const hasDefault = /^export default /m.test(readFileSync(join(MAIN, types), 'utf8'));
  const lines = ['*', ...(hasDefault ? ['{ default }'] : [])].map(
    (names) => `// @ts-ignore: Node.js loads ES modules with require().\nexport ${names} from '${module}';\n`,
  );
  writeFileSync(join(MAIN, path), lines.join(''));
  return { types: path, default: require ?? code };
}

/** Replaces each link to a file that is not in the package by its text and the path in the repository. */
function replaceDeadLinks(page) {
  const link = /\[([^\]]+)\]\((?!\w+:)([^)#\s]+)[^)]*\)/g;
  const replaced = readFileSync(page, 'utf8').replace(link, (whole, text, target) => {
    const path = join(dirname(page), target);
    if (existsSync(path)) return whole;
    const place = relative(MAIN, path);
    return text.replaceAll('`', '') === place
      ? `\`${place}\` in the repository`
      : `${text} (\`${place}\` in the repository)`;
  });
  writeFileSync(page, replaced);
}

/** Packs the addon of a platform, and returns the name of its package. */
function packAddon(platform) {
  const folder = join(OUT, 'platforms', platform);
  cpSync(join(ROOT, 'build', addonOf(platform)), join(folder, addonOf(platform)));
  writeFileSync(join(folder, 'LICENSE'), licenses);
  pack(folder);
  return `${manifest.napi.packageName}-${platform}`;
}

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const licenses = `${readFileSync(join(ROOT, 'LICENSE'))}\nThe addon contains these libraries:\n\n${notices(manifest.napi.targets)}`;
const addonOf = (platform) => `holdfast.${platform}.node`;

rmSync(OUT, { recursive: true, force: true });
execFileSync(process.execPath, [
  join(ROOT, 'tools', 'bundle.mjs'),
  '--types',
  '--package',
  join(MAIN, 'dist'),
]);
for (const name of ['README.md', 'CHANGELOG.md', 'LICENSE', 'docs']) {
  cpSync(join(ROOT, name), join(MAIN, name), { recursive: true });
}
for (const name of readdirSync(MAIN, { recursive: true })) {
  if (name.endsWith('.md')) replaceDeadLinks(join(MAIN, name));
}

run('napi', ['create-npm-dirs', '--npm-dir', 'build/npm/platforms']);
const built = readdirSync(join(OUT, 'platforms')).filter((platform) =>
  existsSync(join(ROOT, 'build', addonOf(platform))),
);
if (built.length === 0) throw new Error('build/ contains no addon: npm run package builds one');
if (process.argv.includes('--split')) {
  // A name that is never published would fail the installation with pnpm, or let a stranger supply the code.
  manifest.optionalDependencies = Object.fromEntries(
    built.map((platform) => [packAddon(platform), manifest.version]),
  );
} else {
  for (const addon of built.map(addonOf)) cpSync(join(ROOT, 'build', addon), join(MAIN, 'build', addon));
  writeFileSync(join(MAIN, 'LICENSE'), licenses);
}

for (const field of DEVELOPMENT) delete manifest[field];
// With `"module": "commonjs"`, which ts-jest sets, TypeScript 5 ignores `exports` and reads this field instead.
const subpaths = Object.entries(manifest.exports).filter(([name, { types }]) => name !== '.' && types);
manifest.typesVersions = {
  '*': Object.fromEntries(subpaths.map(([name, { types }]) => [name.slice('./'.length), [types]])),
};
for (const [name, entry] of Object.entries(manifest.exports)) {
  // The first condition that matches wins, so `require` must precede `types`.
  if (entry.types !== undefined)
    manifest.exports[name] = { require: required(entry), types: entry.types, default: entry.default };
}
writeFileSync(join(MAIN, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
pack(MAIN);
