import type { VoteRules } from '../members/life-cycle.js';

/** What `open()` and `close()` wait for if a member votes only in the shards of its rows (rules C12 and C13). */
export const OWN_ROWS: VoteRules = {
  standings(shards) {
    const standings = shards.map(({ standing }) => standing).filter((standing) => standing !== 'guest');
    const awaitsMove = shards.some((shard) => shard.awaitsMove);
    return standings.map((standing) => (awaitsMove && standing === 'voter' ? 'joining' : standing));
  },

  // Neither the rows of a process nor its newest configuration prove that it has no vote. The source of a move can be the only
  // one that has the entry which removes it, and the others need its vote until that entry is committed (rule C5). A leader
  // with an older table can also give a vote to a process that has left the row. A directory does not help in these cases,
  // because a process that a successor replaces never returns.
  concerns: ({ standing, voters, isEligible }, id) =>
    standing !== 'guest' || isEligible === true || voters.includes(id),

  isSettled({ standing, voters, revision }, id, wanted) {
    if (standing === 'guest' && !voters.includes(id)) return true;
    return (standing === 'voter' || standing === 'guest') && revision === wanted;
  },

  // One shard can lack its majority. The process must still pass on its votes in the others, so those come first.
  waiting: (shards, id, revision) =>
    shards
      .filter((shard) => shard.revision < revision || (shard.awaitsVoter && shard.voters.includes(id)))
      .sort((a, b) => Number(b.hasMajority) - Number(a.hasMajority)),
};
