import { type Configuration, electorateOf, hasVote, votersOf } from './configuration.ts';
import { Contacts } from './contacts.ts';
import { Delay } from './delay.ts';
import { rollCallGenerationOf } from './generation.ts';
import { Hosting } from './hosting.ts';
import { invariant } from './invariant.ts';
import { LIMITS } from './limits.ts';
import type { Log } from './log.ts';
import { Condition, Field } from './native-log.ts';
import { Output } from './output.ts';
import { majority } from './quorum.ts';
import type { Rules } from './rules.ts';
import type {
  Debug,
  EntryId,
  Limits,
  LogIndex,
  MemberId,
  Milliseconds,
  RaftOptions,
  Role,
  Term,
  Timers,
} from './types.ts';

const NO_TIME = new Uint8Array(0);

/** The state that the classes of the Raft core share. Only `Raft` changes the role and the term. */
export class Core {
  readonly id: MemberId;
  readonly timers: Timers;
  readonly limits: Limits;
  readonly rules: Rules;
  readonly random: () => number;
  readonly time: () => Uint8Array;
  readonly leaseReads: boolean;
  readonly allowsRest: (leader: MemberId) => boolean;
  readonly sharesPageWith: (follower: MemberId) => boolean;
  /** Starts each line with the current term. */
  readonly debug: Debug | undefined;
  readonly log: Log;
  readonly output: Output;
  /** The latest time passed by the driver. Never decreases. */
  now: Milliseconds;
  term: Term;
  vote: MemberId;
  role: Role = 'follower';
  /** The leader of the current term, or 0 if it is unknown. */
  leader: MemberId = 0;
  /** The voters and replicas to which this process has an open connection. */
  readonly connected: Set<MemberId>;
  readonly contacts: Contacts = new Contacts(this);
  readonly delay: Delay = new Delay(this);
  readonly hosting: Hosting;
  readonly #peerInfo: Required<Pick<RaftOptions, 'nameOf' | 'remarkOn'>>;
  #installing: EntryId | undefined;

  constructor(options: RaftOptions, rules: Rules, newHosting = (core: Core) => new Hosting(core)) {
    this.id = options.id;
    this.timers = options.timers;
    this.limits = { ...LIMITS, ...options.limits };
    this.rules = rules;
    this.random = options.random;
    this.time = options.time ?? (() => NO_TIME);
    this.leaseReads = options.leaseReads ?? true;
    this.allowsRest = options.allowsRest ?? (() => false);
    this.sharesPageWith = options.sharesPageWith ?? (() => false);
    const { debug, nameOf = () => undefined, remarkOn = () => undefined } = options;
    this.debug = debug && ((line) => debug(`term ${this.term}: ${line}`));
    this.#peerInfo = { nameOf, remarkOn };
    this.log = options.log;
    this.connected = new Set(this.peers);
    this.output = new Output(this.log);
    this.now = options.now;
    this.term = options.hardState.term;
    this.vote = options.hardState.vote;
    this.log.native.follow(this.term, 0);
    this.hosting = newHosting(this);
    invariant(
      this.log.last.term <= this.term,
      'storage: no log entry has a higher term than the stored term',
    );
  }

  /** The highest index known to be committed. */
  get commit(): LogIndex {
    return this.log.get(Field.commit);
  }

  get applied(): LogIndex {
    return this.log.applied;
  }

  /**
   * The highest commit index that a leader has reported. The log of this peer may still be shorter. A log that ends
   * before this index is missing committed entries, so it must not win an election (rule I4).
   */
  get reportedCommit(): LogIndex {
    return this.log.get(Field.reportedCommit);
  }

  /** The snapshot that the driver is loading. While this is set, the log neither accepts nor applies entries. */
  get installing(): EntryId | undefined {
    return this.#installing;
  }

  set installing(entryId: EntryId | undefined) {
    this.#installing = entryId;
    this.log.set(Condition.installing, entryId !== undefined);
  }

  /** The configuration in effect: the newest one in the log, committed or not (rule C1). */
  get configuration(): Configuration {
    return this.log.configurations.newest.configuration;
  }

  /** Whether this process is a voter in the current configuration (rule C9). */
  get votes(): boolean {
    return hasVote(this.configuration, this.id);
  }

  /**
   * Whether this process was a voter in the previous configuration, and does not know yet that the newest configuration
   * is committed.
   *
   * Suppose the leader fails when only a departing voter has the last entry of a membership change. The remaining
   * voters still need that voter's vote, but it rejects them because its log is longer. If it did not campaign either,
   * no leader could be elected. So the departing voter campaigns, without counting its own vote (rule C5).
   */
  get mayBeNeeded(): boolean {
    const { configurations } = this.log;
    const { index } = configurations.newest;
    return index > this.commit && hasVote(configurations.at(index - 1), this.id);
  }

  /** All voters except this process, including the outgoing voters of a joint configuration. */
  get peers(): MemberId[] {
    return electorateOf(this.configuration).filter((id) => id !== this.id);
  }

  /**
   * Adopts a higher term and clears the vote.
   *
   * After the loss of a majority, a unanimous election (roll call) jumps to a higher range of terms (generation).
   * Committed entries that never reached this peer may be gone. If the peer kept `reportedCommit`, it would reject
   * every candidate until the log had grown to that index again (rule I4). The same goes for a replica that took no
   * part in the roll call, because it can become a voter later.
   */
  enterTerm(term: Term): void {
    if (rollCallGenerationOf(term) > rollCallGenerationOf(this.term)) this.log.native.forgetReportedCommit();
    this.term = term;
    this.vote = 0;
    this.output.setHardState({ term, vote: 0 });
  }

  /**
   * Throws `LOST_STATE` if this peer has committed an entry of another term at `index` (rule P4). The leader must have
   * reported `index` after committing an entry of its own term, so that the leader's entry there has the current term.
   *
   * Suppose a replica has applied entries up to 100, and a majority then loses everything after 90. The next leader
   * commits entry 91. Its heartbeats, lease grants and ReadIndex replies use the control connection, so they can
   * overtake the `append` that reveals the conflict. Since 100 is above 91, the replica would consider itself up to
   * date.
   */
  checkLeaderIndex(index: LogIndex): void {
    if (index > 0 && index <= this.commit) this.log.native.checkCommitted(index, this.term);
  }

  /** Returns the name of a process, for {@link debug}. */
  nameOf(id: MemberId): string {
    const member = this.log.configurations.all
      .flatMap(({ members }) => members)
      .findLast((one) => one.id === id);
    return member?.name ?? this.#peerInfo.nameOf(id) ?? `process-${id.toString(16)}`;
  }

  /** Lists the voters for {@link debug}, each with the result of `stateOf`, and how many of them form a quorum. */
  describeVoters(stateOf: (id: MemberId) => string): string {
    const { configuration } = this;
    const states = electorateOf(configuration).map((id) => {
      const name = this.nameOf(id);
      const remark = id === this.id ? undefined : this.#peerInfo.remarkOn(id, name);
      return `${name} ${stateOf(id)}${remark ? ` (${remark})` : ''}`;
    });
    const quorums = [votersOf(configuration), configuration.outgoing]
      .filter((ids) => ids.length > 0)
      .map((ids) => `${majority(ids.length)} of ${ids.map((id) => this.nameOf(id)).join(', ')}`);
    return `${states.join(', ')}; a quorum is ${quorums.join(' and ')}`;
  }

  /** Returns a random time, uniform in [from, to). */
  between(from: Milliseconds, to: Milliseconds): Milliseconds {
    return from + this.random() * (to - from);
  }

  /**
   * The commit index that is reported to other peers. It includes only entries that this peer has applied
   * (rule R6). Otherwise a follower could apply a write and resolve its caller, and a later leased read on
   * the leader would miss it.
   */
  get announced(): LogIndex {
    return this.applied;
  }
}
