import type { Core } from './core.ts';
import type { VoterLease } from './lease.ts';
import { CAMPAIGN_DELAY_MS, LATE_MS } from './limits.ts';
import type { Recovery } from './recovery.ts';
import type { EntryId, MemberId, Milliseconds, PreVote, PreVoteReply, Vote, VoteReply } from './types.ts';

/** The result of a round of votes or pre-votes. `won` and `lost` are final. */
export type VoteResult = 'pending' | 'won' | 'lost';

/**
 * The states of a vote. They are ordered so that the highest value that a quorum has reached is the result of
 * the round. It is `PENDING` while the missing replies could still complete a quorum.
 */
const REFUSED = 0;
const PENDING = 1;
const GRANTED = 2;

/** How each voter counts in a round. */
const BALLOTS = {
  granted: GRANTED,
  refused: REFUSED,
  'has not replied': PENDING,
  'is not connected': REFUSED,
  'has been silent since it led': REFUSED,
} as const;

const PHASE_NAMES = { none: 'round', preVote: 'pre-vote', vote: 'election' } as const;

const endOf = ({ index, term }: EntryId): string => `index ${index} of term ${term}`;

/** Campaigns and votes (E1 to E6). Returns the result of a round; `Raft` changes the role. */
export class Election {
  readonly #core: Core;
  readonly #voterLease: VoterLease;
  readonly #recovery: Recovery;
  #phase: 'none' | 'preVote' | 'vote' = 'none';
  /** E1: the number of the pre-vote round. Late replies to an earlier round are ignored. */
  #round = 0;
  /** When the current round of votes or pre-votes began. */
  #beganAt: Milliseconds = 0;
  /** Start of the last round that timed out, for measuring late replies (rule E13). Cleared once a round is decided. */
  #expiredAt: Milliseconds | undefined;
  /** The leader whose silence triggered this election, or 0. Cleared when we hear from it again (rule E1). */
  #silentLeader: MemberId = 0;
  readonly #votes = new Map<number, boolean>();
  #barrierUntil: Milliseconds = Number.NEGATIVE_INFINITY;
  #transfer = false;
  /** When the last message of this term's leader arrived. */
  #heardAt: Milliseconds = Number.NEGATIVE_INFINITY;
  /** The randomized election timeout, counted from `#heardAt`. */
  #silenceMs: Milliseconds = 0;
  /** Campaigns lost since we last heard from a leader. Each loss doubles the backoff before the next campaign. */
  #attempts = 0;
  #deadline: Milliseconds;
  /** Whether {@link extendAfterPause} has already moved the deadline since the last message of a leader. */
  #isExtended = false;

  constructor(core: Core, voterLease: VoterLease, recovery: Recovery) {
    this.#core = core;
    this.#voterLease = voterLease;
    this.#recovery = recovery;
    // A single voter has no leader to wait for, so it campaigns in its first tick.
    this.#deadline = core.votes && core.peers.length === 0 ? core.now : this.#timeout();
  }

  /**
   * When to begin the next campaign. A candidate has no deadline until its own vote is durable, because its
   * requests leave only then. If a sync took longer than the election timeout, it would otherwise begin term
   * after term without ever winning (rule E2).
   */
  get deadline(): Milliseconds {
    const syncing = this.#phase === 'vote' && !this.#votes.has(this.#core.id);
    return syncing ? Number.POSITIVE_INFINITY : this.#deadline;
  }

  /**
   * The time before which the winner of this election must not commit (rule E6). There is no such barrier after a
   * leadership transfer: the previous leader has waited out its own barrier and given up its lease, so no earlier
   * leader can still be serving reads (rule E9).
   */
  get barrierUntil(): Milliseconds {
    return this.#transfer ? Number.NEGATIVE_INFINITY : this.#barrierUntil;
  }

  /** E11: returns why this peer may not campaign, or undefined if it may. */
  whyNotElectable(): string | undefined {
    const { votes, mayBeNeeded, log, hosting, term, installing } = this.#core;
    if (!votes && !mayBeNeeded) return 'it is not a voter (E11)';
    if (!hosting.hasState)
      return installing ? 'it is loading a snapshot (E11)' : 'it has dropped its copy of the shard (H7)';
    if (this.#core.rules.isFenced(log.last, term))
      return `its log ends at ${endOf(log.last)}, before the latest loss of a majority (L4)`;
    if (!this.#recovery.mayCampaign)
      return 'a power failure may have cost it entries, so peers with intact logs go first (P3)';
    return this.#whyIncomplete(log.last);
  }

  /**
   * Returns why a log that ends at `last` may be missing committed entries, or undefined if this peer knows no reason.
   *
   * Standard Raft only compares the candidate's log with the voter's (rule E2). That is not enough if the voter has
   * lost entries, because it would accept a candidate that is missing them too. So the log must also reach every commit
   * index that a leader has reported (rule I4). After a power failure, the voter initially accepts no log at all
   * (rule P2).
   */
  #whyIncomplete(last: EntryId): string | undefined {
    const { rules, log, reportedCommit } = this.#core;
    if (!this.#recovery.mayVote)
      return 'a power failure may have cost this peer entries, so peers with intact logs vote first (P2)';
    if (!rules.upToDate(last, log.last))
      return `the candidate's log ends at ${endOf(last)}, but ours at ${endOf(log.last)} (E2)`;
    if (last.index < reportedCommit)
      return `the candidate's log ends at index ${last.index}, but a leader has committed index ${reportedCommit} (I4)`;
    return undefined;
  }

  /** How long ago the last message of this term's leader arrived, in whole milliseconds. */
  get leaderSilentMs(): Milliseconds {
    return Math.round(this.#core.now - this.#heardAt);
  }

  /** Called for each message of this term's leader that the core accepts. */
  leaderHeard(isResting: boolean): void {
    const { now, delay } = this.#core;
    // A resting leader gets the longest ordinary timeout. Its standbys never campaign, so they need no random one (rule E16).
    this.#deadline = isResting ? now + 2 * delay.electionTimeoutMs : this.#timeout();
    this.#silenceMs = this.#deadline - now;
    this.leaderHeardAt(now);
  }

  /**
   * Records that the current leader was heard from at time `at`, as when the native log has accepted an `append`. The
   * timeout is not re-randomized, so the deadline never becomes earlier than the timer that the driver has already set.
   */
  leaderHeardAt(at: Milliseconds): void {
    this.#heardAt = Math.max(this.#heardAt, at);
    this.#isExtended = false;
    this.#attempts = 0;
    this.#silentLeader = 0;
    this.#expiredAt = undefined;
    this.#deadline = Math.max(this.#deadline, at + this.#silenceMs);
  }

  /**
   * Counts `leader` as rejecting our campaigns until we hear from it again (rule E1). Called on an election timeout.
   *
   * After a network partition, the connections to the leader stay open for seconds. Suppose two followers split the
   * vote. If the leader's vote counted as pending, their rounds would only end after another full election timeout.
   */
  leaderTimedOut(leader: MemberId): void {
    this.#silentLeader = leader;
  }

  /**
   * Called for every incoming message. If the sender is the leader that timed out, it is evidently alive, so campaigns
   * stop counting it as a rejection.
   */
  heard(from: MemberId): void {
    if (from === this.#silentLeader) this.#silentLeader = 0;
  }

  /** Abandons the current round and forgets the last leader contact. Called when the term or the leader changes. */
  reset(): void {
    this.#phase = 'none';
    this.#heardAt = Number.NEGATIVE_INFINITY;
  }

  /** Restarts the election timeout. */
  postpone(): void {
    this.#deadline = this.#timeout();
  }

  /**
   * Postpones the election if this thread noticed the deadline late (rule G4).
   *
   * A late timer means that the thread was paused. The same pause may have stopped the leader, or the thread that reads
   * the sockets, so the silence proves nothing and the leader gets time for one more heartbeat. The extension is
   * granted only once, or a follower that is always late would never replace a dead leader.
   */
  extendAfterPause(): void {
    const { now, timers, delay, connected, leader } = this.#core;
    if (this.#isExtended || now - this.#deadline <= LATE_MS || !connected.has(leader)) return;
    this.#core.debug?.(
      `postpones its campaign: this thread was paused, and noticed the timeout ${Math.round(now - this.#deadline)} ms late (G4)`,
    );
    this.#isExtended = true;
    this.#deadline = now + Math.max(timers.heartbeatMs, delay.ms);
  }

  /** Campaigns without waiting for the election timeout, as when all connections to the leader close (rule E1). */
  campaignSoon(): void {
    this.#deadline = Math.min(this.#deadline, this.#core.now + this.#retryDelay());
  }

  /**
   * Resets the backoff and campaigns soon. Called when a peer connects while no leader is known, because the earlier
   * campaigns may have failed only because that peer was missing.
   */
  retrySoon(): void {
    this.#attempts = 0;
    this.campaignSoon();
  }

  #timeout(): Milliseconds {
    const { electionTimeoutMs } = this.#core.delay;
    return this.#core.now + this.#core.between(electionTimeoutMs, 2 * electionTimeoutMs);
  }

  /**
   * Like the election timeout, with the time for two syncs. A voter replies when its vote is durable, and
   * that write may have to wait for a sync that is already running (rule E2).
   */
  #voteTimeout(): Milliseconds {
    return this.#timeout() + 2 * this.#core.output.syncMs(this.#core.now);
  }

  /**
   * Returns a randomized backoff before the next campaign. It starts short, so that a split vote costs little time, and
   * doubles with each lost round, so that a peer that cannot win sends few messages.
   *
   * `roundMs` is how long the lost round took. Two candidates split the vote again unless one's request arrives before
   * the other starts campaigning, so the range covers two such rounds.
   */
  #retryDelay(roundMs: Milliseconds = 0): Milliseconds {
    const { timers, delay } = this.#core;
    const least = Math.min(CAMPAIGN_DELAY_MS.min * 2 ** this.#attempts, timers.electionTimeoutMs);
    const most = Math.min(CAMPAIGN_DELAY_MS.max * 2 ** this.#attempts, 2 * timers.electionTimeoutMs);
    return this.#core.between(least, Math.max(most, 2 * Math.min(roundMs, delay.ms)));
  }

  /**
   * Starts a pre-vote: asks the voters whether this peer could win the next term, without starting that term (rule E1).
   * Otherwise a partitioned peer would raise its term on every timeout, and depose a healthy leader when it rejoins.
   */
  preCampaign(): VoteResult {
    const core = this.#core;
    this.#begin('preVote');
    this.#round++;
    const { index, term } = core.log.last;
    for (const to of core.peers) {
      core.contacts.asked(to);
      core.output.sendNow({
        type: 'preVote',
        from: core.id,
        to,
        term: core.term + 1,
        lastIndex: index,
        lastTerm: term,
        round: this.#round,
      });
    }
    return this.#recordVote(core.id, true);
  }

  /**
   * Requests votes for the term that this peer has just started by voting for itself. The requests are only sent, and
   * its own vote only counts, once that vote and the log are durable (rule E2).
   */
  campaign(transfer: boolean): void {
    const core = this.#core;
    this.#begin('vote');
    this.#transfer = transfer;
    this.#barrierUntil = Number.NEGATIVE_INFINITY;
    const { index, term } = core.log.last;
    for (const to of core.peers) {
      core.output.send({
        type: 'vote',
        from: core.id,
        to,
        term: core.term,
        lastIndex: index,
        lastTerm: term,
        transfer,
      });
    }
  }

  #begin(phase: 'preVote' | 'vote'): void {
    // The previous round is still open, so it has timed out. `#lateReply` measures the delay from its start.
    if (this.#phase !== 'none') this.#expiredAt = this.#beganAt;
    this.#beganAt = this.#core.now;
    this.#phase = phase;
    this.#votes.clear();
    this.#deadline = this.#timeout();
  }

  /** Counts this peer's own vote as soon as it is durable. */
  countOwnVote(): VoteResult {
    const { id, output } = this.#core;
    if (this.#phase !== 'vote' || this.#votes.has(id) || !output.hardStateDurable) return 'pending';
    this.#deadline = this.#voteTimeout();
    return this.#granted(id, this.#voterLease.remaining);
  }

  /**
   * Replies to a pre-vote, which changes no state of the voter (rule E1). The voter refuses while it has a
   * working leader, so a peer that has lost only its own connection cannot force an election. `isInContact`
   * is true if this peer is that leader, and a quorum replies to it.
   */
  onPreVote(message: PreVote, isInContact: boolean): void {
    const core = this.#core;
    const refusal = this.#preVoteRefusal(message, isInContact);
    const granted = refusal === undefined;
    core.debug?.(this.#describeReply('pre-vote', message, refusal));
    core.output.send({
      type: 'preVoteReply',
      from: core.id,
      to: message.from,
      term: granted ? message.term : core.term,
      granted,
      round: message.round,
    });
  }

  #preVoteRefusal({ term, lastIndex, lastTerm }: PreVote, isInContact: boolean): string | undefined {
    const core = this.#core;
    if (isInContact) return 'this peer leads, and a quorum replies to it (E1)';
    if (this.#hasLeader())
      return `the leader ${core.nameOf(core.leader)} was heard ${this.leaderSilentMs} ms ago (E1)`;
    // With slow disks, another peer can time out while an election is still running. Granting its pre-vote would let
    // its higher term abort the first election, and this could repeat forever.
    if (this.#phase === 'vote') return 'this peer is a candidate itself (E1)';
    if (core.vote !== 0 && !core.output.hardStateDurable)
      return `our vote for ${core.nameOf(core.vote)} is not on disk yet (E1)`;
    if (term <= core.term) return `it proposes term ${term}, which has already begun (E1)`;
    return this.#whyIncomplete({ index: lastIndex, term: lastTerm });
  }

  #describeReply(what: string, { from, lastIndex, lastTerm }: PreVote | Vote, refusal?: string): string {
    const name = this.#core.nameOf(from);
    if (refusal !== undefined) return `refuses its ${what} to ${name}: ${refusal}`;
    const delay = what === 'vote' ? ', as soon as that is on disk' : '';
    return `grants its ${what} to ${name}${delay}: the candidate's log is up to date at ${endOf({ index: lastIndex, term: lastTerm })} (E2)`;
  }

  /** E1: whether the leader was heard recently and a connection to it is open. */
  #hasLeader(): boolean {
    const { leader, id, connected, now, rules, delay } = this.#core;
    if (leader === 0 || leader === id || !connected.has(leader)) return false;
    return now - this.#heardAt < rules.silence(delay.electionTimeoutMs);
  }

  onPreVoteReply(message: PreVoteReply): VoteResult {
    if (message.round < this.#round) return this.#lateReply(message.from);
    // A rejection with a higher term made this peer a follower just before this call, which ended the round. The reply
    // was not late, so it must not raise the measured delay.
    if (this.#phase !== 'preVote' || message.round !== this.#round) return 'pending';
    const result = this.#recordVote(message.from, message.granted);
    // Measure only the deciding reply, so that one slow peer does not inflate this peer's timeouts.
    if (result !== 'pending') this.#core.delay.observe(this.#core.now - this.#beganAt);
    return result;
  }

  /**
   * Handles a reply that arrived after its round ended, and so does not count. If that round timed out, the measured
   * delay is raised, because the next round would otherwise time out in the same way (rule E13).
   */
  #lateReply(from: MemberId): VoteResult {
    const core = this.#core;
    if (this.#expiredAt === undefined) return 'pending';
    core.debug?.(`ignores a reply from ${core.nameOf(from)}: its round has timed out (E13)`);
    core.delay.observe(core.now - this.#expiredAt);
    return 'pending';
  }

  /**
   * Grants at most one vote per term, to a candidate with an up-to-date log (rule E2). A duplicate request from the
   * same candidate is granted again. The reply is held until the vote is durable, or the voter could vote twice after a
   * crash.
   *
   * A lease promised to an earlier leader does not block the vote. Instead, the reply reports how long the promise
   * still runs, and the winner waits that long before it commits (rule E5).
   */
  onVote(message: Vote): void {
    const core = this.#core;
    const refusal = this.#voteRefusal(message);
    const granted = refusal === undefined;
    core.debug?.(this.#describeReply('vote', message, refusal));
    if (granted) {
      if (core.vote === 0) {
        core.vote = message.from;
        core.output.setHardState({ term: core.term, vote: core.vote });
      }
      this.#deadline = this.#voteTimeout();
    }
    core.output.send({
      type: 'voteReply',
      from: core.id,
      to: message.from,
      term: core.term,
      granted,
      promiseRemaining: granted ? this.#voterLease.remaining : 0,
    });
  }

  #voteRefusal({ from, term, lastIndex, lastTerm }: Vote): string | undefined {
    const core = this.#core;
    if (term !== core.term) return `it campaigns in the earlier term ${term} (E2)`;
    if (core.vote !== 0 && core.vote !== from)
      return `this peer has voted for ${core.nameOf(core.vote)} (E2)`;
    return this.#whyIncomplete({ index: lastIndex, term: lastTerm });
  }

  onVoteReply(message: VoteReply): VoteResult {
    if (this.#phase !== 'vote') return this.#lateReply(message.from);
    if (!message.granted) return this.#recordVote(message.from, false);
    return this.#granted(message.from, message.promiseRemaining);
  }

  /**
   * Counts a granted vote, and delays this peer's first commit as leader until `remaining` has passed. For that long,
   * an earlier leader may still serve reads under a lease that the voter supported (rule E6).
   */
  #granted(from: number, remaining: Milliseconds): VoteResult {
    const { rules, now, timers } = this.#core;
    this.#barrierUntil = Math.max(this.#barrierUntil, rules.barrierEnd(now, remaining, timers));
    return this.#recordVote(from, true);
  }

  /** Recounts the votes after a disconnect. The disconnected peer can no longer vote, so the round may now be lost. */
  peerDown(): VoteResult {
    return this.#phase === 'none' ? 'pending' : this.#tally();
  }

  #recordVote(from: number, granted: boolean): VoteResult {
    if (!this.#votes.has(from)) this.#votes.set(from, granted);
    return this.#tally();
  }

  #ballotOf(voter: MemberId): keyof typeof BALLOTS {
    const vote = this.#votes.get(voter);
    if (vote !== undefined) return vote ? 'granted' : 'refused';
    if (voter === this.#core.id) return 'has not replied';
    // A voter that cannot reply counts as rejecting. Suppose the leader has crashed, and the other two peers have
    // each voted for themselves. If the leader's vote counted as pending, both would wait a full election timeout.
    // Instead, the round is lost immediately and they retry after a short backoff (rule E1).
    if (!this.#core.connected.has(voter)) return 'is not connected';
    return voter === this.#silentLeader ? 'has been silent since it led' : 'has not replied';
  }

  /** Prints how the current round, if any, has ended, and how each voter counted. */
  debugRound(outcome: 'wins' | 'loses' | 'times out in'): void {
    const core = this.#core;
    if (this.#phase === 'none') return;
    core.debug?.(
      `${outcome} the ${PHASE_NAMES[this.#phase]} after ${Math.round(core.now - this.#beganAt)} ms: ${core.describeVoters((id) => this.#ballotOf(id))}`,
    );
  }

  #tally(): VoteResult {
    const { configuration, rules } = this.#core;
    const state = rules.quorum(configuration, (voter) => BALLOTS[this.#ballotOf(voter)]);
    if (state === GRANTED) return 'won';
    return state === PENDING ? 'pending' : 'lost';
  }

  /** The round is lost: schedules the next campaign. */
  lost(): void {
    const { now } = this.#core;
    this.finish();
    this.#deadline = now + this.#retryDelay(now - this.#beganAt);
    this.#attempts++;
  }

  /** Ends a round that has a result, and returns its phase. Later replies are ignored. */
  finish(): 'preVote' | 'vote' | 'none' {
    const phase = this.#phase;
    this.#phase = 'none';
    this.#expiredAt = undefined;
    return phase;
  }
}
