/** A member is removed only when no leader can still follow a row that names it (rule H5). */
import { expect, it } from 'vitest';
import { RowRevisions } from '../../../src/cluster/partial/row-revisions.ts';
import type { Configuration } from '../../../src/raft/configuration.ts';

const tableAt = (revision: number, first: string): Configuration => {
  return { members: [], outgoing: [], revision, placement: [[], [first], ['c']] };
};

function revisionsAfter(before: Configuration, after: Configuration, log: Configuration[] = []): number[] {
  const revisions = new RowRevisions(() => log);
  revisions.observe(before);
  return [1, 2].map((shard) => revisions.of(after, shard));
}

it('raises only the revision of the row that has changed', () => {
  expect(revisionsAfter(tableAt(5, 'a'), tableAt(6, 'b'))).toEqual([6, 5]);
});

it('raises all revisions after a gap, in which a row may have changed and changed back', () => {
  expect(revisionsAfter(tableAt(5, 'a'), tableAt(7, 'a'))).toEqual([7, 7]);
});

it('takes the revisions that were committed together from the log, and ignores uncommitted ones', () => {
  const [first, last, uncommitted] = [tableAt(5, 'a'), tableAt(7, 'a'), tableAt(8, 'b')];
  expect(revisionsAfter(first, last, [first, tableAt(6, 'a'), last, uncommitted])).toEqual([5, 5]);
  expect(revisionsAfter(first, last, [first, tableAt(6, 'b'), last, uncommitted])).toEqual([7, 5]);
});

it('begins at the start of the log', () => {
  const last = tableAt(6, 'b');
  expect(revisionsAfter(last, last, [tableAt(5, 'a'), last])).toEqual([6, 5]);
});
