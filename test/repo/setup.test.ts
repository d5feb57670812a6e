/** `tools/setup.mjs` in a copy of the files that it reads. `.ci/run` starts with its real installation and build. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../support/cluster.ts';
import { ROOT } from '../support/markdown.ts';

const LONG = { timeout: 60_000 };

function newClone() {
  const dir = temporaryDirectory();
  for (const name of ['tools', 'package.json', 'package-lock.json', 'native/Cargo.toml'])
    cpSync(join(ROOT, name), join(dir.path, name), { recursive: true });
  return dir;
}

const setUp = (cwd: string, env = process.env) =>
  spawnSync(process.execPath, ['tools/setup.mjs'], { cwd, env, encoding: 'utf8' });

test('npm start and npm test begin with it', () => {
  const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  for (const name of ['start', 'test']) expect(scripts[name]).toMatch(/^node tools\/setup\.mjs/);
});

test('names each missing tool, before it installs anything', LONG, () => {
  using clone = newClone();
  symlinkSync(process.execPath, join(clone.path, 'node'));
  const { status, stderr } = setUp(clone.path, { PATH: clone.path });
  expect(status).toBe(1);
  expect(stderr.match(/^- \w+/gm)).toEqual(['- Rust', '- a']);
});

test('names a version that is too old', LONG, () => {
  using clone = newClone();
  writeFileSync(join(clone.path, 'native/Cargo.toml'), 'rust-version = "1.1000"\n');
  expect(setUp(clone.path).stderr).toMatch(/cargo 1\.1000 or later, but found 1\.\d+/);
});

test('installs packages only if they differ from the lock file, and always builds', LONG, () => {
  using clone = newClone();
  const write = (name: string, json: object) => writeFileSync(join(clone.path, name), JSON.stringify(json));
  // A project with one local package, which needs no registry.
  mkdirSync(join(clone.path, 'local'));
  const project = { engines: { node: '>=20' }, scripts: { build: 'echo built' } };
  write('package.json', { ...project, dependencies: { local: 'file:local' } });
  const lockVersion = (version: string) => {
    write('local/package.json', { name: 'local', version });
    const local = { 'node_modules/local': { resolved: 'local', link: true }, local: { version } };
    const packages = { '': { dependencies: { local: 'file:local' } }, ...local };
    write('package-lock.json', { lockfileVersion: 3, packages });
  };
  const steps = () => setUp(clone.path).stdout.match(/^(added|built)\b/gm);

  lockVersion('1.0.0');
  expect([steps(), steps()]).toEqual([['added', 'built'], ['built']]);
  lockVersion('2.0.0');
  expect(steps()).toEqual(['added', 'built']);
});

test('announces the long first build unless build/ has an addon', LONG, () => {
  using clone = newClone();
  const write = (name: string, json: object) => writeFileSync(join(clone.path, name), JSON.stringify(json));
  write('package.json', { engines: { node: '>=20' }, scripts: { build: 'echo built' } });
  write('package-lock.json', { lockfileVersion: 3, packages: { '': {} } });
  const announces = () => setUp(clone.path).stdout.includes('The first build');

  expect(announces()).toBe(true);
  mkdirSync(join(clone.path, 'build/demo'), { recursive: true });
  expect(announces()).toBe(true);
  writeFileSync(join(clone.path, 'build/holdfast.linux-x64-gnu.node'), '');
  expect(announces()).toBe(false);
});

test('a build touches only the files of dist/ that have changed', LONG, () => {
  using clone = newClone();
  const at = (...names: string[]) => join(clone.path, ...names);
  for (const name of ['src', 'release', 'tsconfig.json'])
    cpSync(join(ROOT, name), at(name), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), at('node_modules'));
  const build = () => {
    execFileSync(process.execPath, [at('tools/bundle.mjs'), '--no-types']);
    const names = readdirSync(at('dist'), { recursive: true, encoding: 'utf8' });
    return new Map(names.map((name) => [name, statSync(at('dist', name)).mtimeMs]));
  };

  const before = build();
  writeFileSync(at('dist/obsolete.js'), '');
  writeFileSync(at('src/entries/commonjs.cjs'), '// changed');
  const touched = [...build()].filter(([name, modifiedMs]) => before.get(name) !== modifiedMs);
  expect(touched.map(([name]) => name)).toEqual(['entries', join('entries', 'commonjs.cjs')]);
  const { sources } = JSON.parse(readFileSync(at('dist/cli/main.js.map'), 'utf8'));
  expect(sources).toContain('../../src/cli/main.ts');
  expect(statSync(at('dist/cli/main.js')).mode & 0o100, 'the command line is executable').not.toBe(0);
});
