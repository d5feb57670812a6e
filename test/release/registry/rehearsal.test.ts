/**
 * Follows the release checklist in a copy of the checkout, with the workflow's scripts and a local registry. Each test
 * continues where the previous one stopped. Only GitHub and npmjs.com can exercise OIDC and provenance.
 */
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';
import { ROOT } from '../../support/markdown.ts';
import { installed, Verdaccio } from './verdaccio.ts';

vi.setConfig({ testTimeout: 300_000, hookTimeout: 600_000 });

const CANDIDATE = '90.1.0-rc.1';
const PLATFORM = `${process.platform}-${process.arch}${process.platform === 'linux' ? '-gnu' : ''}`;
/** A platform whose addon no package manager may install here. */
const OTHER = 'win32-x64-msvc';
const WORKFLOW = { GITHUB_SERVER_URL: 'https://git.example', GITHUB_REPOSITORY: 'owner/name' };
const PROGRAM = `
  import { open } from 'holdfast';
  const store = await open({ dir: 'data' });
  console.log(String(await store.incr('n')));
  await store.close();`;

const root = temporaryDirectory();
const checkout = join(root.path, 'checkout');
const registry = new Verdaccio(root.path);
let isolated: NodeJS.ProcessEnv = {};

async function run([program = '', ...args]: string[], cwd = checkout, env: NodeJS.ProcessEnv = {}) {
  const options = { cwd, env: { ...isolated, ...env, ...WORKFLOW } };
  return (await promisify(execFile)(program, args, options)).stdout.trim();
}
const script = (name: string, ...args: string[]) =>
  run(['node', `release/${name}.mjs`, ...args, `--registry=${registry.url}`]);
const check = (version: string) => run(['node', 'release/check.mjs', `v${version}`]);
const tagsOf = async (name: string) => (await registry.packument(name))['dist-tags'];
const newFolder = () => mkdtempSync(join(root.path, 'folder-'));
const manifestOf = (folder: string) => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
const amend = (folder: string, fields: object) =>
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ ...manifestOf(folder), ...fields }));

/** Sets the version, and returns a folder with the candidate's tarballs, relabelled. That is much faster than a build. */
async function rebuild(version: string): Promise<string> {
  amend(checkout, { version });
  const out = newFolder();
  for (const name of readdirSync(join(checkout, 'tarballs'))) {
    const folder = newFolder();
    await run(['tar', 'xf', join(checkout, 'tarballs', name)], folder);
    amend(join(folder, 'package'), { version });
    await run(['tar', 'czf', join(out, name.replace(CANDIDATE, version)), 'package'], folder);
  }
  return out;
}

async function copyCheckout(): Promise<void> {
  const files = await run(['git', '-c', 'safe.directory=*', 'ls-files'], ROOT);
  for (const path of files.split('\n')) cpSync(join(ROOT, path), join(checkout, path));
  symlinkSync(join(ROOT, 'node_modules'), join(checkout, 'node_modules'));
  await run(['sh', '-c', 'git init && git add README.md docs deploy']);
  const addon = `build/holdfast.${PLATFORM}.node`;
  cpSync(join(ROOT, addon), join(checkout, addon));
  writeFileSync(join(checkout, `build/holdfast.${OTHER}.node`), 'never loaded');
  const { napi, scripts } = manifestOf(checkout);
  const host = await run(['rustc', '--print', 'host-tuple'], ROOT, process.env);
  amend(checkout, {
    repository: undefined,
    napi: { ...napi, targets: [host, 'x86_64-pc-windows-msvc'] },
    // The upgrade test takes minutes, and has its own tests. This one only needs to see which tarballs it gets.
    scripts: { ...scripts, 'test:upgrade': 'tar tf' },
  });
}

beforeAll(async () => {
  isolated = await registry.setUp();
  await copyCheckout();
  for (const name of Object.keys(manifestOf(ROOT).dependencies)) {
    const folder = newFolder();
    cpSync(join(ROOT, 'node_modules', name), folder, { recursive: true });
    amend(folder, { scripts: {}, optionalDependencies: {}, publishConfig: {} });
    await run(['npm', 'publish', `--registry=${registry.url}`], folder);
  }
});

afterAll(async () => {
  await registry.stop();
  root.remove();
});

test('a tag is refused until the checklist is done', async () => {
  await expect(check(CANDIDATE)).rejects.toThrow('the version in package.json requires');
  amend(checkout, { version: '90.1.0', repository: 'another/name' });
  await expect(check('90.1.0')).rejects.toThrow(/provenance.*compose\.yaml.*a section for 90\.1\.0/s);
  amend(checkout, { repository: undefined });
  writeFileSync(join(checkout, 'CHANGELOG.md'), '## 90.1.0 (unreleased)\n');
  await expect(check('90.1.0')).rejects.toThrow('still calls 90.1.0 unreleased');

  await run(['npm', 'version', CANDIDATE, '--no-git-tag-version']);
  writeFileSync(join(checkout, 'CHANGELOG.md'), '## 90.1.0\n');
  await expect(check(CANDIDATE)).rejects.toThrow('keep "## 90.1.0 (unreleased)"');
  writeFileSync(join(checkout, 'CHANGELOG.md'), '## 90.1.0 (unreleased)\n');
  expect(await check(CANDIDATE)).toContain('is ready');
  await expect(run(['git', 'grep', 'not on npm'])).rejects.toMatchObject({ code: 1, stdout: '' });
  await run(['node', 'release/package.mjs', '--split', '--out', 'tarballs'], checkout, process.env);
});

test('the packages are registered once, and a placeholder does not count as a release', async () => {
  await expect(run(['node', 'release/publish.mjs', 'nothing'])).rejects.toThrow('pass --registry');
  await expect(script('publish', 'tarballs')).rejects.toThrow('run release/register.mjs');
  expect(await script('upgrade')).toContain('No release precedes');
  await script('register');
  expect((await script('register')).match(/^npm trust github \S+ --repository owner\/name/gm)).toHaveLength(
    3,
  );
  expect(await script('upgrade')).toContain('No release precedes');
});

test('an interrupted release is finished with the same tarballs, and with no others', async () => {
  await expect(script('publish', 'nothing')).rejects.toThrow('needs all of napi.targets');
  await registry.restart({ [`@holdfast/native-${OTHER}`]: { access: '$all', publish: 'nobody' } });
  await expect(script('publish', 'tarballs')).rejects.toThrow(`could not publish @holdfast/native-${OTHER}`);
  await registry.restart();
  await expect(script('publish', await rebuild(CANDIDATE))).rejects.toThrow('from another build');
  expect(await tagsOf('holdfast')).toEqual({ latest: '0.0.0-placeholder' });

  expect((await script('publish', 'tarballs')).match(/already published/g)).toHaveLength(1);
  expect((await script('publish', 'tarballs')).match(/already published/g)).toHaveLength(3);
  expect(await tagsOf('holdfast')).toEqual({ latest: CANDIDATE });
  expect((await registry.packument('holdfast')).readme).toContain(
    `(https://git.example/owner/name/raw/v${CANDIDATE}/docs/console.png)`,
  );
});

function newProject(): string {
  const project = newFolder();
  writeFileSync(join(project, 'package.json'), '{ "private": true }');
  writeFileSync(join(project, 'main.mjs'), PROGRAM);
  return project;
}

test.for([
  ['npm', ['npm']],
  ['pnpm', ['node', installed('pnpm/bin/pnpm.mjs')]],
  ['Yarn 1', [installed('yarn/bin/yarn.js')]],
] as const)('%s installs the release by name, and it runs without Rust', async ([, manager]) => {
  const project = newProject();
  await run([...manager, 'add', 'holdfast', `--registry=${registry.url}`], project);
  expect(await run(['node', 'main.mjs'], project)).toBe('1');
  expect(await run(['node_modules/.bin/holdfast', '--version'], project)).toBe(CANDIDATE);
  expect(readdirSync(project, { recursive: true }).join()).not.toContain(`${OTHER}.node`);
});

test("Yarn 4 installs the release by name, and it runs with Plug'n'Play", async () => {
  const project = newProject();
  const settings = {
    npmRegistryServer: registry.url,
    unsafeHttpWhitelist: [new URL(registry.url).hostname],
    npmMinimalAgeGate: 0,
    enableTelemetry: false,
  };
  writeFileSync(join(project, '.yarnrc.yml'), JSON.stringify(settings));
  const yarn = (...args: string[]) =>
    run(['node', installed('@yarnpkg/cli-dist/bin/yarn.js'), ...args], project);
  await yarn('add', 'holdfast');
  expect(await yarn('node', 'main.mjs')).toBe('1');
  expect(await yarn('holdfast', '--version')).toBe(CANDIDATE);
});

test('a stable release must have frozen the formats that it writes', async () => {
  const golden = join(checkout, 'test/release/versions/golden');
  await run(['npm', 'version', '90.1.0', '--no-git-tag-version']);
  writeFileSync(join(checkout, 'CHANGELOG.md'), '## 90.1.0\n');
  await expect(check('90.1.0')).rejects.toThrow('not frozen');
  cpSync(join(checkout, 'LICENSE'), join(golden, 'current', 'sample'));
  cpSync(join(golden, 'current'), join(golden, '90.1.0'), { recursive: true });
  expect(await check('90.1.0')).toContain('is ready');
  writeFileSync(join(golden, 'current', 'sample'), 'changed after the freeze');
  await expect(check('90.1.0')).rejects.toThrow('not frozen');
});

test('neither a candidate nor a backport displaces the stable release', async () => {
  const tags = { latest: '90.1.0', next: '90.2.0-rc.9', backport: '90.0.1' };
  for (const version of Object.values(tags)) await script('publish', await rebuild(version));
  for (const name of ['holdfast', `@holdfast/native-${PLATFORM}`]) expect(await tagsOf(name)).toEqual(tags);
});

test.for([
  ['90.2.0-rc.10', ['90.2.0-rc.9', '90.1.0']],
  ['90.2.0-rc.9', ['90.1.0']],
] as const)('%s is tested as an upgrade from %j', async ([version, earlier]) => {
  amend(checkout, { version });
  const printed = await script('upgrade');
  expect(printed.match(/(?<=\/holdfast-)[^/\s]+(?=\.tgz)/g)).toEqual(earlier);
  expect(printed).toContain('package/dist/index.js');
});

test('a failed upgrade stops the release, unless it was from a candidate', async () => {
  amend(checkout, { version: '90.2.0', scripts: { 'test:upgrade': 'false' } });
  await expect(script('upgrade')).rejects.toThrow('the upgrade from 90.1.0 failed');
  amend(checkout, { scripts: { 'test:upgrade': 'test "$PWD/build/published/holdfast-90.1.0.tgz" -ef' } });
  expect(await script('upgrade')).toContain('::warning::The upgrade from the release candidate 90.2.0-rc.9');
});

test("neither another project's package nor a registry error passes for a first release", async () => {
  amend(checkout, { version: CANDIDATE, repository: 'git@git.example:another/name.git' });
  for (const name of ['upgrade', 'publish', 'register'])
    await expect(script(name, 'tarballs')).rejects.toThrow(
      'none of its versions comes from https://git.example/another/name.',
    );

  await registry.restart({ holdfast: { access: 'nobody', publish: 'nobody' } });
  await expect(script('upgrade')).rejects.toThrow('HTTP 401');
  await registry.stop();
  await expect(script('upgrade')).rejects.toThrow('ECONNREFUSED');
});
