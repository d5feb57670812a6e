import type { MemberId } from './types.ts';

/** The voters of a shard, as listed in its status and in its leader's reports. */
export interface Electorate {
  /** All voters, including those that a membership change in progress is removing. */
  readonly voters: readonly MemberId[];
  /** The new and the old voters. Only set during a joint-consensus membership change (rule C1). */
  readonly joint?: readonly [after: readonly MemberId[], before: readonly MemberId[]] | undefined;
}

/**
 * Whether the voters for which `counts` returns true can elect a leader and commit.
 *
 * During a membership change, a majority of `voters` is the wrong test (rule C1). While {a, b, c} becomes {a, b}, a and
 * c are a majority of all three, but nothing commits without b. While it becomes {a, b, d}, a and b are enough out of
 * four.
 */
export function hasQuorum({ voters, joint }: Electorate, counts: (id: MemberId) => boolean): boolean {
  return (joint ?? [voters]).every((set) => set.filter(counts).length >= majority(set.length));
}

/** Returns the number of voters that form a majority. */
export function majority(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/**
 * Returns the largest value that a majority has reached. `values` has one value for each voter: votes,
 * send times for the lease (E8), or read rounds.
 */
export function quorumValue(values: readonly number[]): number {
  const needed = majority(values.length);
  let best = Number.NEGATIVE_INFINITY;
  for (const value of values) {
    if (value <= best) continue;
    let reached = 0;
    for (const other of values) if (other >= value) reached++;
    if (reached >= needed) best = value;
  }
  return best;
}
