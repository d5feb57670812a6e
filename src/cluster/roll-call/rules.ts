import { nextRollCallTerm } from '../../raft/generation.ts';
import { majority } from '../../raft/quorum.ts';
import type { MemberId, Milliseconds, Position, Term } from '../../raft/types.ts';
import { isSamePosition, type Positions } from './round.ts';

/**
 * The safety-critical decisions of a roll call (the unanimous election that bootstraps a cluster or restarts it after
 * quorum loss), as pure functions. The simulator replaces each with a broken version, to verify that its checkers catch
 * the violation.
 */
export class RollCallRules {
  /**
   * I9: returns the minimum number of non-replica processes needed to resume after a majority loss. On platforms that
   * drop running processes from the peer list (violating M5), a partitioned process sees a peer list with only itself,
   * and would otherwise overrule the majority that is still working. A fixed list never shrinks, so it needs no
   * minimum.
   *
   * @param voters - The `voters` option, or undefined for named peers.
   */
  quorumOf(voters: number | undefined): number {
    return voters === undefined ? 1 : Math.max(2, majority(voters));
  }

  /**
   * L2: whether a peer list requested at `askedAtMs` is certain to reflect a moment after `steadySinceMs`. An older
   * list may be missing a process that has since started, become a voter, and is still serving behind a partition.
   */
  coversLag(askedAtMs: Milliseconds, steadySinceMs: Milliseconds, listLagMs: Milliseconds): boolean {
    return askedAtMs >= steadySinceMs + listLagMs;
  }

  /**
   * L2: returns the process with the most up-to-date log. The lowest id wins a tie. That log contains every entry that
   * any of the other processes has applied.
   */
  candidateOf(positions: Positions): MemberId | undefined {
    const [best] = [...positions].sort(([oneId, { last: one }], [otherId, { last: other }]) => {
      return other.term - one.term || other.index - one.index || oneId - otherId;
    });
    return best?.[0];
  }

  /**
   * L3: returns the election's term, which starts a new generation (a higher range of terms, entered after each
   * majority loss; see `raft/generation.ts`). A process that has voted in that term can no longer campaign with a log
   * from an earlier generation (rule L4).
   */
  termAfter(terms: readonly Term[]): Term {
    return nextRollCallTerm(Math.max(...terms));
  }

  /**
   * L3: whether a process may vote. If its term or log end has changed since it answered, it has followed a leader or
   * another candidate in the meantime, and may have applied entries that this candidate does not have.
   */
  mayVote(answered: Position, present: Position | undefined): boolean {
    return isSamePosition(answered, present);
  }

  /** L5: whether the candidate has won. A majority is not enough, because the voters in its log may be dead. */
  hasWon(roll: readonly MemberId[], votes: ReadonlySet<MemberId>): boolean {
    return roll.every((id) => votes.has(id));
  }
}
