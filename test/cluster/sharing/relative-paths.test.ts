/** A process in another working directory gets a store of its own. In production, it says so. */
import { execFile } from 'node:child_process';
import { mkdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';

test('production warns of a new store and of an archive under a relative path', {
  timeout: 60_000,
}, async () => {
  using directory = temporaryDirectory();
  const cwd = realpathSync(directory.path);
  mkdirSync(join(cwd, 'archive'));
  const warnedPaths = async (NODE_ENV: string, ...all: object[]) => {
    const program = `const { open } = await import('${new URL('../../../dist/index.js', import.meta.url)}');
      for (const options of ${JSON.stringify(all)}) await (await open(options)).close();`;
    const env = { ...process.env, NODE_ENV };
    const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
      cwd,
      env,
    });
    return [...stderr.matchAll(/HOLDFAST_RELATIVE_PATH.* in (\S+), because/g)].map(([, path]) => path);
  };
  expect(await warnedPaths('development', { dir: 'existing' })).toEqual([]);
  const silent = [
    { dir: 'existing' },
    { dir: join(cwd, 'absolute') },
    { dir: pathToFileURL(join(cwd, 'url')).href },
  ];
  const archived = { backup: { archive: 'archive' } };
  expect(await warnedPaths('production', ...silent, { dir: 'data' }, archived, archived)).toEqual([
    join(cwd, 'data'),
    join(cwd, 'archive'),
  ]);
});
