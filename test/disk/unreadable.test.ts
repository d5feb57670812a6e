/** A file that cannot be looked up is not known to be lost. */
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readSalvage } from '../../src/cluster/damage/log-salvage.ts';
import { hasSnapshot } from '../../src/disk/log-content.ts';
import { temporaryDirectory } from '../support/cluster.ts';

test('a failed lookup counts as neither a lost snapshot nor a lost shard', async () => {
  using root = temporaryDirectory();
  const dir = join(root.path, 'shard-0');
  const base = { index: 1, term: 1 };
  expect(hasSnapshot(dir, base)).toBe(false);
  // Unlike a missing permission, a loop also stops root.
  symlinkSync(dir, dir);
  expect(() => hasSnapshot(dir, base)).toThrow('cannot read');
  const salvage = readSalvage({ dir, shard: 0, clusterId: '' }, undefined, async () => true);
  await expect(salvage).rejects.toMatchObject({ code: 'IO' });
});
