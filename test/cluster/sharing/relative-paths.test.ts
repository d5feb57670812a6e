/** A process in another working directory would get a store of its own. In production, it is refused. */
import { execFile } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';

test('production refuses a new store under a relative path, and opens an existing one', {
  timeout: 60_000,
}, async () => {
  using directory = temporaryDirectory();
  const cwd = realpathSync(directory.path);
  const refusedPaths = async (NODE_ENV: string, ...all: object[]) => {
    const program = `const { open } = await import('${new URL('../../../dist/index.js', import.meta.url)}');
      for (const options of ${JSON.stringify(all)}) await open(options).then((store) => store.close(), console.error);`;
    const env = { ...process.env, NODE_ENV };
    const { stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], {
      cwd,
      env,
    });
    return [...stderr.matchAll(/Error: (?:.* in (\S+), because dir is the relative)?/g)].map(
      ([, path]) => path,
    );
  };
  expect(await refusedPaths('development', { dir: 'existing' })).toEqual([]);
  const accepted = [
    { dir: 'existing' },
    { dir: join(cwd, 'absolute') },
    { dir: pathToFileURL(join(cwd, 'url')).href },
  ];
  expect(await refusedPaths('production', ...accepted, { dir: 'data' })).toEqual([join(cwd, 'data')]);
  expect(existsSync(join(cwd, 'data'))).toBe(false);
});
