import { statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { freeBytesIn, isPresent } from '../../dist/disk/durable-file.js';
import { has } from '../support/capabilities.ts';
import { temporaryDirectory } from '../support/cluster.ts';

test.runIf(has('Linux'))('a path through a file is a failed lookup, and not a missing file', async () => {
  using dir = temporaryDirectory();
  writeFileSync(join(dir.path, 'file'), '');
  const path = join(dir.path, 'file/data');
  const failure = { code: 'IO', message: expect.stringContaining('not a directory') };
  await expect(open({ dir: path })).rejects.toMatchObject(failure);
  expect(() => isPresent(path)).toThrow(expect.objectContaining(failure));
  expect(isPresent(join(dir.path, 'missing/data'))).toBe(false);
});

test('free space is counted in fragments, not in the preferred size of a transfer', () => {
  expect(freeBytesIn({ ...statfsSync('.'), blocks: 10, bavail: 2, bsize: 1_048_576, frsize: 4096 })).toBe(
    8192,
  );
});
