/** A member is removed only when no leader can still follow a row that names it (rule H5). */
import { expect, it } from 'vitest';
import { RowRevisions } from '../../src/cluster/spread/row-revisions.js';
import type { Configuration } from '../../src/raft/configuration.js';

const tableAt = (revision: number, first: string): Configuration => {
  return { members: [], outgoing: [], revision, placement: [[], [first], ['c']] };
};

function revisionsAfter(before: Configuration, after: Configuration): number[] {
  const revisions = new RowRevisions();
  revisions.observe(before);
  return [1, 2].map((shard) => revisions.of(after, shard));
}

it('raises only the revision of the row that has changed', () => {
  expect(revisionsAfter(tableAt(5, 'a'), tableAt(6, 'b'))).toEqual([6, 5]);
});

it('raises all revisions after a gap, in which a row may have changed and changed back', () => {
  expect(revisionsAfter(tableAt(5, 'a'), tableAt(7, 'a'))).toEqual([7, 7]);
});
