import { generationOf } from '../../../src/raft/partial/generation.ts';
import type { EntryId, LogIndex, MemberId, Term } from '../../../src/raft/types.ts';
import { check } from './violation.ts';

/** An entry that was applied, and what it led to. */
export interface Applied {
  readonly index: LogIndex;
  readonly term: Term;
  /** Its size in a log. */
  readonly bytes?: number;
  /** Of its data. */
  readonly checksum: number;
  /** Of a part of the keys after it. */
  readonly digest: string;
}

interface Committed extends Applied {
  /** Term of the peer that applied it first. Leaders of later terms have to have the entry. */
  readonly seenIn: Term;
  /** When it was first applied. */
  readonly atMs: number;
}

/** The log of one shard: all peers apply the same entries, and no later leader lacks one of them. */
export class Logs {
  #newestTime = { at: 0, ms: 0 };
  /** By index. A recovery skips more indexes than an array can have (rule H11). */
  readonly #committed = new Map<LogIndex, Committed>();
  #newest: LogIndex = 0;

  /** The index of the newest entry that any peer has applied. */
  get committed(): LogIndex {
    return this.#newest;
  }

  /** Returns the last entry before the newest `bytes` of the committed log. */
  before(bytes: number): EntryId {
    let left = bytes;
    for (const entry of [...this.#committed.values()].reverse()) {
      left -= entry.bytes ?? 0;
      if (left < 0) return entry;
    }
    return { index: 0, term: 0 };
  }

  /** Returns the newest entry that was committed by this time. */
  committedBy(ms: number): EntryId | undefined {
    return [...this.#committed.values()].findLast(({ atMs }) => atMs <= ms);
  }

  /** A peer has applied an entry. Returns whether it is the first one. */
  applies(id: MemberId, applied: Applied, term: Term, atMs = 0): boolean {
    const known = this.#committed.get(applied.index);
    if (known === undefined) {
      this.#committed.set(applied.index, { ...applied, seenIn: term, atMs });
      this.#newest = Math.max(this.#newest, applied.index);
      return true;
    }
    const same = known.term === applied.term && known.checksum === applied.checksum;
    check(same, 'state machine safety', () => `${id} applies another entry ${applied.index} than others`);
    check(
      known.digest === applied.digest,
      'equal states',
      () => `${id} differs after entry ${applied.index}`,
    );
    return false;
  }

  /** L6: a roll call has given up the entries after `index`, so their indexes are used again. */
  truncate(index: LogIndex): void {
    for (; this.#newest > index; this.#newest--) this.#committed.delete(this.#newest);
    if (this.#newestTime.at > index) this.#newestTime = { at: index, ms: 0 };
  }

  /** The group clock never falls within a generation. Indexes have the same generations as terms. */
  time(index: LogIndex, groupMs: number): void {
    const { at, ms } = this.#newestTime;
    if (index <= at) return;
    check(
      groupMs >= ms || generationOf(index) > generationOf(at),
      'group clock',
      () => `entry ${index} is ${ms - groupMs} ms before entry ${at}`,
    );
    this.#newestTime = { at: index, ms: groupMs };
  }

  /** Leader completeness: a new leader has every entry that was committed in earlier terms of its generation. */
  leads(id: MemberId, term: Term, holds: (index: LogIndex, term: Term) => boolean): void {
    for (const entry of this.#committed.values()) {
      if (entry.seenIn >= term || generationOf(entry.term) !== generationOf(term)) continue;
      check(
        holds(entry.index, entry.term),
        'leader completeness',
        () => `leader ${id} of term ${term} lacks entry ${entry.index} of term ${entry.term}`,
      );
    }
  }

  /** A committed entry is durable on a quorum. */
  durable({ index, term }: Applied, isOnQuorum: boolean): void {
    check(isOnQuorum, 'durable on a quorum', () => `entry ${index} of term ${term} is applied too early`);
  }
}
