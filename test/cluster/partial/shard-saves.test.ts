/** A stale save visits the shards one by one, and they can change between visits. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { Borrower } from '../../../src/cluster/partial/app/borrow.ts';
import { PartialModeSaves } from '../../../src/cluster/partial/app/partial-saves.ts';
import type { LocalData } from '../../../src/engine/engine.ts';
import { Keyspace } from '../../../src/store/keyspace.ts';
import { temporaryDirectory } from '../../support/cluster.ts';

const positionOf = (isComplete: boolean) => JSON.stringify({ replicationId: 'id', offset: 1, isComplete });

describe('a shard-by-shard save', () => {
  it('fails if a full copy begins after the first shard, and does not try another version', async () => {
    using dir = temporaryDirectory();
    using first = new Keyspace();
    using second = new Keyspace();
    for (const shard of [first, second]) shard.call('HOLDFAST.FOLLOW', '', positionOf(true));
    const visited: number[] = [];
    const borrow: Borrower['borrow'] = async (shard, work) => {
      visited.push(shard);
      if (shard === 1) second.call('HOLDFAST.FOLLOW', positionOf(true), positionOf(false), 'REPLACE');
      return work();
    };
    const ifHosted: Borrower['ifHosted'] = async () => undefined;
    const hasMajority: Borrower['hasMajority'] = async () => true;
    const data = { keyspaces: [first.id, second.id] } as Partial<LocalData> as LocalData;
    const saves = new PartialModeSaves(() => data, { borrow, ifHosted, hasMajority } as Borrower);
    await expect(saves.saveInAnyVersion(join(dir.path, 'all.rdb'), { stale: true })).rejects.toThrow(
      'its copy is incomplete',
    );
    expect([visited, readdirSync(dir.path)]).toEqual([[0, 1], []]);
  });
});
