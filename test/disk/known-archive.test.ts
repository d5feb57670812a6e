/** A directory of release 0.1.0 shows that it has had backups, although it does not say where (rule B6). */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bootstrapOf } from '../../src/cluster/members/bootstrap.ts';
import { mayHaveArchive } from '../../src/disk/known-archive.ts';
import { TIMERS } from '../../src/raft/limits.ts';
import { temporaryDirectory } from '../support/cluster.ts';

test('a store that was restored with readOnly may have been given its own archive later', () => {
  using dir = temporaryDirectory();
  const bootstrap = bootstrapOf([], { shards: 1, timers: TIMERS, limits: {}, version: 1 });
  const restored = { ...bootstrap, origin: { archiveId: 'production' } };
  expect(mayHaveArchive(dir.path, restored)).toBe(false);
  writeFileSync(join(dir.path, 'store-options'), JSON.stringify({ inForce: { backup: 'digest' } }));
  expect(mayHaveArchive(dir.path, restored)).toBe(true);
});
