/** The tarballs to publish. `libraries/installation.test.ts` installs the tarball that contains the addon. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { HELP } from '../dist/console/cluster/problems.js';
import { ROOT } from './support/markdown.js';

const OUT = join(ROOT, 'build', 'npm');
const PAGE_BYTES_MAX = 65_000;
const TARBALL_BYTES_MAX = 1_600_000;

test('the tarball contains the compiled code and the documentation only', { timeout: 600_000 }, () => {
  const printed = execFileSync(process.execPath, ['release/package.mjs', '--split'], {
    cwd: ROOT,
    encoding: 'utf8',
  });
  const tarball = join(OUT, printed.split('\n').find((line) => /^holdfast-\d/.test(line)) ?? '');
  expect(statSync(tarball).size).toBeLessThan(TARBALL_BYTES_MAX);

  const paths = execFileSync('tar', ['tf', tarball], { encoding: 'utf8' }).trim().split('\n');
  const expected =
    /^package\/(dist\/.*\.(c?js|d\.c?ts)|dist\/console\/page\/.*\.(html|css|svg)|docs\/.*\.(md|svg|png|yml|json)|(README|CHANGELOG)\.md|LICENSE|package\.json)$/;
  expect(paths.filter((path) => !expected.test(path))).toEqual([]);
  // The console serves these sections of the documentation from the installed package.
  for (const section of Object.values(HELP)) expect(paths).toContain(`package/${section.split('#')[0]}`);

  const page = readdirSync(join(OUT, 'holdfast', 'dist/console/page')).map((name) =>
    execFileSync('tar', ['xOf', tarball, `package/dist/console/page/${name}`]),
  );
  expect(page).toHaveLength(4);
  expect(gzipSync(Buffer.concat(page)).length).toBeLessThan(PAGE_BYTES_MAX);
  for (const holder of ['Jason Miller', 'Leon Sorokin']) expect(page.join()).toContain(holder);

  const addon = join(OUT, printed.split('\n').find((line) => line.startsWith('holdfast-native-')) ?? '');
  const licenses = execFileSync('tar', ['xOf', addon, 'package/LICENSE'], { encoding: 'utf8' });
  for (const holder of ['Lua.org, PUC-Rio', 'Microsoft Corporation']) expect(licenses).toContain(holder);

  const manifest = JSON.parse(readFileSync(join(OUT, 'holdfast', 'package.json'), 'utf8'));
  expect(Object.keys(manifest)).not.toEqual(
    expect.arrayContaining([expect.stringMatching(/^(private|scripts|devDependencies)$/)]),
  );
  const entries = [
    manifest.bin.holdfast,
    manifest.exports['.'].default,
    manifest.exports['.'].require.default,
    manifest.exports['./testing/jest'],
    manifest.exports['./rdb'].require.types,
    manifest.exports['./node-redis'].default,
    manifest.exports['./ioredis'].default,
    manifest.exports['./ioredis'].require.types,
    manifest.typesVersions['*'].testing[0],
  ];
  const mockTypes = join(OUT, 'holdfast', manifest.exports['./testing/ioredis-mock'].require.types);
  expect(readFileSync(mockTypes, 'utf8')).toContain('export { default }');
  expect(entries.filter((path) => !existsSync(join(OUT, 'holdfast', path)))).toEqual([]);
  const built = readdirSync(join(ROOT, 'build')).flatMap(
    (name) => /^holdfast\.(.+)\.node$/.exec(name)?.[1] ?? [],
  );
  expect(manifest.optionalDependencies).toEqual(
    Object.fromEntries(built.map((platform) => [`@holdfast/native-${platform}`, manifest.version])),
  );

  const links = paths
    .filter((path) => path.endsWith('.md'))
    .flatMap((path) => {
      const page = join(OUT, path.replace('package', 'holdfast'));
      const targets = readFileSync(page, 'utf8').matchAll(/\]\((?!\w+:)([^)#\s]+)/g);
      return [...targets].map(([, target = '']) => join(dirname(page), target));
    });
  expect(links.length).toBeGreaterThan(100);
  expect(links.filter((path) => !existsSync(path))).toEqual([]);
});
