import type { VoteRules } from '../members/life-cycle.js';

/** What `open()` and `close()` wait for when a member votes only in the shards placed on it (rules C12 and C13). */
export const OWN_ROWS: VoteRules = {
  standings(shards) {
    const standings = shards.map(({ standing }) => standing).filter((standing) => standing !== 'guest');
    const awaitsMove = shards.some((shard) => shard.awaitsMove);
    return standings.map((standing) => (awaitsMove && standing === 'voter' ? 'joining' : standing));
  },

  // Neither the placement table nor a process's latest configuration proves that its vote is not needed. The source of
  // a move may be the only process with the entry that removes it, and the other voters need its vote until that entry
  // commits (rule C5). A leader with an older table can also promote a process that has left the row. Having a
  // directory does not help in these cases, because a process that is replaced by a successor never returns.
  concerns: ({ standing, voters, isEligible }, id) =>
    standing !== 'guest' || isEligible === true || voters.includes(id),

  isSettled({ standing, voters, revision }, id, wanted) {
    if (standing === 'guest' && !voters.includes(id)) return true;
    return (standing === 'voter' || standing === 'guest') && revision === wanted;
  },

  // A shard may have lost its majority. The process must still pass on its votes in healthy shards, so they go first.
  waiting: (shards, id, revision) =>
    shards
      .filter((shard) => shard.revision < revision || (shard.awaitsVoter && shard.voters.includes(id)))
      .sort((a, b) => Number(b.hasMajority) - Number(a.hasMajority)),
};
