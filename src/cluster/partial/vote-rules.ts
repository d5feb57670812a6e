import type { VoteRules } from '../members/join-and-leave.ts';

/** What `open()` and `close()` wait for when a member votes only in the shards placed on it (rules C12 and C13). */
export const OWN_ROWS: VoteRules = {
  voteStates(shards) {
    const voteStates = shards
      .map(({ voteState }) => voteState)
      .filter((voteState) => voteState !== 'nonHost');
    const awaitsMove = shards.some((shard) => shard.awaitsMove);
    return voteStates.map((voteState) => (awaitsMove && voteState === 'voter' ? 'joining' : voteState));
  },

  // Neither the placement table nor a process's latest configuration proves that its vote is not needed. The source of
  // a move may be the only process with the entry that removes it, and the other voters need its vote until that entry
  // commits (rule C5). A leader with an older table can also promote a process that is no longer assigned to the
  // shard. Having a directory does not help in these cases, because a process that is replaced by a new one with its
  // name never returns.
  concerns: ({ voteState, voters, isEligible }, id) =>
    voteState !== 'nonHost' || isEligible === true || voters.includes(id),

  isSettled({ voteState, voters, revision }, id, wanted) {
    if (voteState === 'nonHost' && !voters.includes(id)) return true;
    return (voteState === 'voter' || voteState === 'nonHost') && revision === wanted;
  },

  // Shards with a majority come first, so that a shard without one cannot keep a closing process from handing over its
  // votes in the healthy shards.
  waiting: (shards, id, revision) =>
    shards
      .filter((shard) => shard.revision < revision || (shard.awaitsVoter && shard.voters.includes(id)))
      .sort((a, b) => Number(b.hasMajority) - Number(a.hasMajority)),
};
