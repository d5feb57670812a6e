// Creates the tarballs to publish in build/npm: `holdfast`, and one package with the addon for each platform in build/.
// The version and all other facts come from package.json. `npm run package` builds first.
import { execFileSync } from 'node:child_process';
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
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
function required({ types, default: code }) {
  const path = types.replace(/\.ts$/, '.cts');
  const module = `./${basename(code)}`;
  writeFileSync(
    join(MAIN, path),
    `// @ts-ignore: Node.js loads ES modules with require().\nexport * from '${module}';\n`,
  );
  return { types: path, default: code };
}

rmSync(OUT, { recursive: true, force: true });
// Without source maps, which would need the sources.
run('tsc', ['-p', 'tsconfig.build.json', '--sourceMap', 'false', '--outDir', join(MAIN, 'dist')]);
for (const name of ['README.md', 'CHANGELOG.md', 'LICENSE', 'docs']) {
  cpSync(join(ROOT, name), join(MAIN, name), { recursive: true });
}

run('napi', ['create-npm-dirs', '--npm-dir', 'build/npm/platforms']);
const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
const platforms = readdirSync(join(OUT, 'platforms'));
manifest.optionalDependencies = Object.fromEntries(
  platforms.map((platform) => [`${manifest.napi.packageName}-${platform}`, manifest.version]),
);
const licenses = `${readFileSync(join(ROOT, 'LICENSE'))}\nThe addon contains these libraries:\n\n${notices(manifest.napi.targets)}`;
for (const field of DEVELOPMENT) delete manifest[field];
for (const [name, entry] of Object.entries(manifest.exports)) {
  if (entry.types !== undefined) manifest.exports[name] = { require: required(entry), ...entry };
}
writeFileSync(join(MAIN, 'package.json'), `${JSON.stringify(manifest, null, 2)}\n`);
pack(MAIN);

for (const platform of platforms) {
  const addon = `holdfast.${platform}.node`;
  if (!existsSync(join(ROOT, 'build', addon))) continue;
  const folder = join(OUT, 'platforms', platform);
  copyFileSync(join(ROOT, 'build', addon), join(folder, addon));
  writeFileSync(join(folder, 'LICENSE'), licenses);
  pack(folder);
}
