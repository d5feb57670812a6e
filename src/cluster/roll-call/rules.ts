import { nextRollCallTerm } from '../../raft/generation.js';
import { majority } from '../../raft/quorum.js';
import type { MemberId, Milliseconds, Position, Term } from '../../raft/types.js';
import { isSamePosition, type Positions } from './round.js';

/**
 * The decisions of a roll call that safety depends on, as pure functions. The simulator replaces each one by a wrong
 * version, and its checkers must find the violation.
 */
export class RollCallRules {
  /**
   * I9: returns how many processes that may vote have to take part. Some platforms violate M5: a process that is partitioned
   * from the others sees a list with only itself, and would overrule the majority that keeps working.
   * A fixed list never shrinks.
   *
   * @param voters - The option `voters`, or undefined for named peers.
   */
  quorumOf(voters: number | undefined): number {
    return voters === undefined ? 1 : Math.max(2, majority(voters));
  }

  /**
   * L2: whether a list that was asked at `askedAtMs` has all processes of a moment after `steadySinceMs`. An older list
   * can lack a process that has started since, has received a vote, and still serves behind a cut.
   */
  coversLag(askedAtMs: Milliseconds, steadySinceMs: Milliseconds, listLagMs: Milliseconds): boolean {
    return askedAtMs >= steadySinceMs + listLagMs;
  }

  /**
   * L2: returns the process with the most up-to-date log, and of several such processes the one with the lowest id. Its
   * log contains each entry that any of the others has applied.
   */
  candidateOf(positions: Positions): MemberId | undefined {
    const [best] = [...positions].sort(([oneId, { last: one }], [otherId, { last: other }]) => {
      return other.term - one.term || other.index - one.index || oneId - otherId;
    });
    return best?.[0];
  }

  /** L3: returns the term of the votes. It is in a new generation, so that the fence of rule L4 applies to each voter. */
  termAfter(terms: readonly Term[]): Term {
    return nextRollCallTerm(Math.max(...terms));
  }

  /**
   * L3: whether a process may vote. If its position is not the one that it has answered, it has followed a leader or
   * another candidate meanwhile, and may have applied entries that this candidate lacks.
   */
  mayVote(answered: Position, present: Position | undefined): boolean {
    return isSamePosition(answered, present);
  }

  /** L5: whether the candidate has won. A majority is not enough, because the voters in its log may be dead. */
  hasWon(roll: readonly MemberId[], votes: ReadonlySet<MemberId>): boolean {
    return roll.every((id) => votes.has(id));
  }
}
