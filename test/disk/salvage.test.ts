/** Salvaging a log in which the leader's snapshot replaced a deposed leader's entries (rule S3). */
import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readSalvage } from '../../src/cluster/damage/log-salvage.ts';
import { LogFile } from '../../src/disk/log-file.ts';
import { snapshotPath } from '../../src/disk/snapshot-files.ts';
import { temporaryDirectory } from '../support/cluster.ts';

test.each([
  ['that snapshot', { index: 3, term: 2 }, ['4/2', '5/2']],
  ['an older snapshot', { index: 2, term: 1 }, ['3/1', '4/1']],
])('with %s, the entries of the two histories are not mixed', async (_, base, expected) => {
  using temporary = temporaryDirectory();
  const location = { dir: temporary.path, shard: 0, clusterId: 'a'.repeat(32) };
  LogFile.create(location.dir, location);
  const { log } = LogFile.open(location.dir, location);
  const append = (term: number, indexes: number[]) => {
    log.append([{ type: 'hardState', hardState: { term, vote: 0 } }]);
    for (const index of indexes)
      log.append([{ type: 'entry', entry: { index, term, kind: 'normal', data: Buffer.from('x') } }]);
  };
  append(1, [1, 2, 3, 4]);
  append(2, []);
  log.setBase({ index: 3, term: 2 });
  append(2, [4, 5]);
  log.close();
  writeFileSync(snapshotPath(location.dir, base), '');

  const salvaged = await readSalvage(location, undefined, async () => true);
  expect([...(salvaged?.entries ?? [])].map(({ index, term }) => `${index}/${term}`)).toEqual(expected);
});
