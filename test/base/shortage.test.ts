import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { isBug } from '../../dist/base/bugs.js';
import { shortageOf } from '../../dist/base/shortage.js';
import { has } from '../support/capabilities.ts';
import { temporaryDirectory } from '../support/cluster.ts';

test.each([Buffer.allocUnsafe, Buffer.alloc])(
  'a failed allocation is a shortage, and no bug: %#',
  (allocate) => {
    expect(() => allocate(2 ** 52)).toThrow(
      expect.toSatisfy((error) => !isBug(error) && shortageOf(error) === 'memory'),
    );
  },
);

test.runIf(has('Linux'))('a recursive rmSync without descriptors is a shortage', () => {
  using dir = temporaryDirectory();
  mkdirSync(join(dir.path, 'outer/inner'), { recursive: true });
  const program = `
    import { closeSync, openSync, rmSync } from 'node:fs';
    import { shortageOf } from ${JSON.stringify(new URL('../../dist/base/shortage.js', import.meta.url))};
    const taken = [];
    try {
      for (;;) taken.push(openSync('.'));
    } catch {}
    try {
      rmSync('outer', { recursive: true });
    } catch (error) {
      for (const fd of taken) closeSync(fd);
      console.log(shortageOf(error));
    }`;
  const args = [
    '-c',
    'ulimit -n 64 && exec "$@"',
    'sh',
    process.execPath,
    '--input-type=module',
    '-e',
    program,
  ];
  expect(execFileSync('sh', args, { cwd: dir.path, encoding: 'utf8' })).toBe('descriptors\n');
});
