import type { HardState, MemberId, Message, Term } from '../../../src/raft/types.ts';
import { check } from './violation.ts';

/** The elections of one shard, over all runs of all peers. */
export class Elections {
  readonly #leaders = new Map<Term, MemberId>();
  readonly #votes = new Map<string, MemberId>();
  readonly #durableTerms = new Map<MemberId, Term>();

  get count(): number {
    return this.#leaders.size;
  }

  /** A new cluster was bootstrapped, whose terms begin again. */
  clear(): void {
    this.#leaders.clear();
  }

  /** Each term has at most one leader. */
  leads(id: MemberId, term: Term): void {
    const other = this.#leaders.get(term);
    check(
      other === undefined || other === id,
      'election safety',
      () => `${other} and ${id} lead term ${term}`,
    );
    this.#leaders.set(term, id);
  }

  /** A message leaves. Its term is durable, durable terms never fall, and each peer has one vote in a term. */
  sends(message: Message, durable: HardState): void {
    const { from, to, term, type } = message;
    const before = this.#durableTerms.get(from) ?? 0;
    check(
      durable.term >= before,
      'monotone term',
      () => `${from} falls from term ${before} to ${durable.term}`,
    );
    this.#durableTerms.set(from, durable.term);
    if (type === 'preVote' || (type === 'preVoteReply' && message.granted)) return;
    check(
      term <= durable.term,
      'durable term',
      () => `${from} sends ${type} in term ${term}, on disk is ${durable.term}`,
    );
    if (type === 'vote') this.#votesFor(from, term, from);
    if (type === 'voteReply' && message.granted) this.#votesFor(from, term, to);
  }

  #votesFor(voter: MemberId, term: Term, candidate: MemberId): void {
    const key = `${voter}/${term}`;
    const other = this.#votes.get(key);
    check(
      other === undefined || other === candidate,
      'one vote per term',
      () => `${voter} votes for ${other} and ${candidate} in term ${term}`,
    );
    this.#votes.set(key, candidate);
  }
}
