import { type Configuration, electorateOf, encodeConfiguration, versionOf } from './configuration.ts';
import { Core } from './core.ts';
import { Election, type VoteResult } from './election.ts';
import { Follower } from './follower.ts';
import type { Hosting } from './hosting.ts';
import { invariant } from './invariant.ts';
import { type FollowerReply, Leadership } from './leadership.ts';
import { VoterLease } from './lease.ts';
import { checkTimers } from './limits.ts';
import { Field } from './native-log.ts';
import { Reads } from './reads.ts';
import { Recovery } from './recovery.ts';
import { Rules } from './rules.ts';
import type {
  Debug,
  EntryId,
  FollowerStatus,
  LeaseGrant,
  LeaseRecall,
  LogIndex,
  MemberId,
  Message,
  Milliseconds,
  Position,
  ProposalRefusal,
  RaftOptions,
  RaftStatus,
  Ready,
  SnapshotChunk,
  SnapshotVerdict,
  Term,
  TimeoutNow,
  VoteReply,
} from './types.ts';

/**
 * Whether the receiver adopts a higher term in this message. A pre-vote and its grant contain a term that is
 * only proposed. Adopting it would depose the leader, which is what pre-votes are meant to avoid (rule E1).
 */
function adoptsTerm(message: Message): boolean {
  return message.type !== 'preVote' && !(message.type === 'preVoteReply' && message.granted);
}

/**
 * One member of a Raft group, with leader leases as specified in docs/consensus.md.
 *
 * Its parts are `Election` (votes), `Leadership` (one term as leader), `Follower`, `VoterLease` (the voter's side of the
 * lease) and `Reads`. `Leadership` has `Lease`, `Replication` and `Grants`, and `Follower` has `ReadLease`.
 * They share the state in `Core` and write to `Output`. `Rules` contains the decisions about votes, leases and members.
 * Only this class changes roles and terms. The entries, their replication and their commit belong to the native `Log`.
 *
 * The class is a state machine without I/O or clock. Each input contains the time. After each input, the driver
 * calls `ready()` until it returns undefined, and then advances the log. The log also writes term and vote to the disk.
 *
 * After an `InvariantError` the object must not be used again.
 */
export class Raft {
  readonly #core: Core;
  readonly #voterLease: VoterLease;
  readonly #recovery: Recovery;
  readonly #election: Election;
  readonly #follower: Follower;
  readonly #reads: Reads;
  /** undefined unless this peer is the leader. */
  #leadership: Leadership | undefined;
  /** The last lease end and status returned by `ready()`. */
  #reportedLeaseUntil: Milliseconds = 0;
  #reportedStatus: { role: string; term: Term; leader: MemberId } | undefined;
  /** The number of `append` messages that `#noteAppends` has seen. */
  #appends = 0;

  /** @param rules - The safety rules. Only tests replace them, to check that violations are found. */
  constructor(options: RaftOptions, rules: Rules = new Rules(), newHosting?: (core: Core) => Hosting) {
    checkTimers(options.timers);
    this.#core = new Core(options, rules, newHosting);
    this.#voterLease = new VoterLease(this.#core, options);
    this.#recovery = new Recovery(this.#core, options);
    this.#election = new Election(this.#core, this.#voterLease, this.#recovery);
    this.#follower = new Follower(this.#core);
    this.#reads = new Reads(this.#core);
  }

  /** Prints a line about this shard, with its current term. */
  get debug(): Debug | undefined {
    return this.#core.debug;
  }

  /** Returns the name of a process, for {@link debug}. */
  nameOf(id: MemberId): string {
    return this.#core.nameOf(id);
  }

  /** When `tick` has to be called. Each input and each `ready()` can change it. */
  get wakeAt(): Milliseconds {
    return Math.min(this.#leadership?.wakeAt ?? this.#election.deadline, this.#core.contacts.wakeAt);
  }

  /** Whether this peer can reach neither a leader nor a quorum that could elect one (section 2.17). */
  get isolated(): boolean {
    return this.#core.contacts.isolated;
  }

  /** Whether this peer leads and is in contact with a quorum, even if the replies are too late for a lease. */
  get isInContact(): boolean {
    return this.#leadership?.lease.isInContact ?? false;
  }

  /** Whether this peer or its leader rests (rule E16). */
  get isResting(): boolean {
    return this.#leadership?.lease.isResting ?? this.#core.now < this.leaderRestsUntil;
  }

  /** Until this time, the leader's silence is one that it has announced (rule E16). */
  get leaderRestsUntil(): Milliseconds {
    return this.#follower.leaderRestsUntil;
  }

  /** The current election timeout, adapted to the measured delay (rule E13). */
  get electionTimeoutMs(): Milliseconds {
    return this.#core.delay.electionTimeoutMs;
  }

  /**
   * Runs the timers, and does nothing before `wakeAt`. The driver must first drain its sockets into `step`, or a
   * follower that was paused would campaign with the leader's heartbeats still unread (rule G4).
   *
   * @param waitsForDisks - Whether every quorum includes a voter that is known to be waiting for its disk.
   */
  tick(now: Milliseconds, waitsForDisks = false): void {
    this.#advance(now);
    if (this.#core.now < this.wakeAt) return;
    this.#core.contacts.tick();
    this.#election.extendAfterPause();
    this.#recovery.update();
    const result = this.#leadership?.tick(waitsForDisks);
    if (typeof result === 'object') this.#resign(result.stepDown);
    else if (result === 'reelect') this.#campaign(true, 'the target of its transfer has not won (E9)');
    else if (result === undefined && this.#core.now >= this.#election.deadline) this.#timedOut();
  }

  /** Handles a message from another peer. */
  step(now: Milliseconds, message: Message): void {
    this.#advance(now);
    const { id } = this.#core;
    // The sender is not checked against the configuration. A lagging peer may not know yet that the sender has become a
    // voter, and if it ignored that leader, it would never receive the entry that says so.
    if (message.to !== id || message.from === id) return;
    this.#core.contacts.reset(message.from);
    this.#election.heard(message.from);
    if (message.term > this.#core.term && adoptsTerm(message)) {
      this.debug?.(
        `${this.leads ? 'steps down, and ' : ''}enters term ${message.term}: ${this.nameOf(message.from)} has sent a message of that term (${message.type})`,
      );
      this.#becomeFollower(message.term, 0);
    }
    this.#dispatch(message);
  }

  /**
   * Appends an entry if this peer is the leader. Another leader may overwrite it, so the caller must check which entry
   * commits at the returned index. Client requests bypass this method: the native log appends them itself.
   */
  propose(now: Milliseconds, data: Uint8Array): LogIndex | ProposalRefusal {
    this.#advance(now);
    return this.#leadership?.propose(data) ?? 'notLeader';
  }

  /** Proposes a membership change if this peer is the leader (rule C1). See {@link Leadership.change}. */
  change(now: Milliseconds, next: Configuration): LogIndex | ProposalRefusal {
    this.#advance(now);
    return this.#leadership?.change(next) ?? 'notLeader';
  }

  /**
   * Forces a new configuration without a majority, and campaigns (section 2.17). This is safe only if the driver has
   * disconnected from the previous voters and rejects them from now on. Entries that only they have are lost. Returns
   * false if the data was dropped, or while a snapshot is loading, which would replace the new entry.
   */
  recover(now: Milliseconds, configuration: Configuration): boolean {
    this.#advance(now);
    const core = this.#core;
    if (!core.hosting.hasState) return false;
    this.#becomeFollower(core.term + 1, 0);
    // No other voter reports how long the old leader's lease may last, so commits must wait out the longest possible
    // lease (rule L5).
    this.#voterLease.renew(core.now);
    core.log.append(core.now, 'configuration', encodeConfiguration(configuration));
    // The previous leader may have reported commits that never reached this log. Rule I4 would keep this peer
    // from campaigning without them, but a recovery accepts their loss.
    core.log.native.forgetReportedCommit();
    this.#campaign(false, 'it continues the shard after the loss of a majority (L5)');
    return true;
  }

  /**
   * The term and last entry to report in a roll call, the unanimous election that bootstraps a cluster or replaces a
   * lost majority (rule L1). Undefined if a leader is known or a snapshot loads.
   */
  get position(): Position | undefined {
    const { leader, installing, term, log } = this.#core;
    return leader === 0 && installing === undefined ? { term, last: log.last } : undefined;
  }

  /**
   * Adopts `term` if it is higher, after the loss of a majority. That fences off the earlier leaders, and forgets the
   * commit indexes that they reported, whose entries may be lost (rule L4).
   */
  endGenerations(now: Milliseconds, term: Term): void {
    this.#advance(now);
    if (term <= this.#core.term) return;
    this.debug?.(`enters term ${term}: a majority was lost, so earlier leaders are fenced off (L4)`);
    this.#becomeFollower(term, 0);
  }

  /** The newest configuration in the log, and whether it is committed. */
  get members(): { readonly configuration: Configuration; readonly committed: boolean } {
    const { configuration, index } = this.#core.log.configurations.newest;
    return { configuration, committed: index <= this.#core.commit };
  }

  /** Whether one voter decides alone, by the newest configuration. */
  get hasSoleVoter(): boolean {
    return electorateOf(this.#core.configuration).length === 1;
  }

  /** The length of a lease that a successor waits out (rule E8), unlike the long one of rules E14 and E16. */
  get ordinaryLeaseMs(): Milliseconds {
    return this.#core.rules.leaseLength(this.#core.timers);
  }

  /** The version of the command semantics with which the next entry will be executed (rule V1). */
  get version(): number {
    return versionOf(this.#core.log.configurations.newest.configuration);
  }

  /** The configurations in the log, oldest first. */
  get configurations(): readonly Configuration[] {
    return this.#core.log.configurations.all;
  }

  /** Returns the configuration that applies at `index`, which must not be compacted. */
  configurationAt(index: LogIndex): Configuration {
    return this.#core.log.configurations.at(index);
  }

  /** Starts a ReadIndex request: which index must this peer apply before a read? The result is in `Ready.reads`. */
  readIndex(now: Milliseconds, id: number): void {
    this.#advance(now);
    this.#reads.request(id, this.#leased);
  }

  /** Sets whether this peer requests read leases as a follower (rule F7). `false` gives back the current lease. */
  wantReadLease(now: Milliseconds, isWanted: boolean): void {
    this.#advance(now);
    this.#follower.readLease.want(isWanted);
  }

  /** Sets whether this standby keeps its leader from resting (rule E16). */
  wantHeartbeats(isWanted: boolean): void {
    this.#follower.wantsHeartbeats = isWanted;
  }

  /** Transfers leadership to `to` (rule E9). Returns false if that is not possible now, or if `to` is unreachable. */
  transfer(now: Milliseconds, to: MemberId, reason = 'it was asked to'): boolean {
    this.#advance(now);
    return this.#leadership?.transfer(to, reason) ?? false;
  }

  /** Campaigns without a pre-vote, for a driver that knows that the group has no leader. */
  campaign(now: Milliseconds): void {
    this.#advance(now);
    if (this.#leadership === undefined && this.#mayCampaign()) this.#campaign(false, 'the shard is new');
  }

  /** Whether the driver must call `ready()` after any applied entry, and not only after a new term or configuration. */
  get awaitsApplied(): boolean {
    return this.#follower.awaitsApplied;
  }

  /** The last connection to a peer closed. */
  peerDown(now: Milliseconds, id: MemberId): void {
    this.#advance(now);
    const core = this.#core;
    if (!core.connected.delete(id)) return;
    core.contacts.reset(id);
    this.#leadership?.peerDown(id);
    this.#follower.peerDown();
    this.#onVoteResult(this.#election.peerDown());
    if (core.leader !== id) return;
    // A closed connection usually means that the leader's process has exited. Forwarded reads will get no reply, and
    // waiting for the election timeout would only lengthen the outage (rule E1).
    this.#reads.fail();
    this.#election.campaignSoon();
  }

  /** A connection to a peer opened. At the start, all voters count as connected until `peerDown` is called. */
  peerUp(now: Milliseconds, id: MemberId): void {
    this.#advance(now);
    const core = this.#core;
    if (core.connected.has(id) || id === core.id) return;
    core.connected.add(id);
    this.#leadership?.replication.peerUp(id);
    if (core.role === 'leader') return;
    // If the leader itself is back, only the connection had failed, so cancel the early campaign from `peerDown`.
    if (core.leader === id) this.#election.postpone();
    else if (core.leader === 0) this.#election.retrySoon();
  }

  /**
   * E4: returns the message that accompanies each chunk of a snapshot, or undefined if this peer is no longer
   * the leader and must stop sending.
   */
  snapshotChunk(now: Milliseconds, to: MemberId, entryId: EntryId): SnapshotChunk | undefined {
    this.#advance(now);
    if (this.#leadership === undefined) return undefined;
    const { id, term } = this.#core;
    return { type: 'snapshotChunk', from: id, to, term, entryId, sentAt: this.#core.now };
  }

  /** The whole snapshot was sent to `peer`, which has loaded it. */
  snapshotSent(now: Milliseconds, peer: MemberId, entryId: EntryId): void {
    this.#advance(now);
    this.#leadership?.replication.snapshotSent(peer, entryId);
  }

  /** The snapshot could not be sent. It is requested again later. */
  snapshotFailed(now: Milliseconds, peer: MemberId): void {
    this.#advance(now);
    this.#leadership?.replication.snapshotFailed(peer);
  }

  /**
   * S3: a complete snapshot arrived. If it is accepted, the driver waits for its unfinished writes, then
   * publishes and loads the snapshot. With `dropLog`, it removes the log in the same durable step. At the end
   * it calls `snapshotInstalled` or `snapshotAbandoned`. Until then, no entry is applied.
   */
  installSnapshot(now: Milliseconds, entryId: EntryId): SnapshotVerdict {
    this.#advance(now);
    return this.#follower.acceptSnapshot(entryId);
  }

  /** The snapshot accepted by `installSnapshot` is durable and loaded. `configuration`: the one at `entryId`. */
  snapshotInstalled(now: Milliseconds, entryId: EntryId, configuration: Configuration): void {
    this.#advance(now);
    invariant(this.#core.installing?.index === entryId.index, 'S3: only an accepted snapshot is installed');
    this.#follower.snapshotInstalled(entryId, configuration);
  }

  /** Cancels the installation that `installSnapshot` accepted, because the snapshot was neither stored nor loaded. */
  snapshotAbandoned(now: Milliseconds): void {
    this.#advance(now);
    this.#core.installing = undefined;
  }

  /** Removes the log up to `index`, which a durable snapshot covers. */
  compact(index: LogIndex): void {
    this.#core.log.compact(index);
  }

  /** Returns how far to compact the log so that the remaining entries up to `index` total at most `bytes`. */
  lowestIndexWithin(index: LogIndex, bytes: number): LogIndex {
    return this.#core.log.native.lowestIndexWithin(index, bytes);
  }

  /** The last entry on the disk. A leader can commit beyond it (rule R4). */
  get durable(): LogIndex {
    return this.#core.log.durable;
  }

  /** On the leader: the index up to which a member must have stored the log to count as caught up (rule C20). */
  dueIndex(now: Milliseconds = this.#core.now): LogIndex {
    return this.#leadership?.commits.dueIndex(now, this.#core.commit) ?? Number.POSITIVE_INFINITY;
  }

  /** The log starts after this entry. */
  get base(): EntryId {
    return this.#core.log.base;
  }

  /** Tracks whether this process hosts the shard's data. */
  get hosting(): Hosting {
    return this.#core.hosting;
  }

  /** Whether this process is a voter, or may still be one. */
  get mayVote(): boolean {
    return this.#core.hosting.mayVote;
  }

  /** Returns the size of all entries after `index`. */
  bytesAfter(index: LogIndex): number {
    return this.#core.log.native.bytesAfter(index);
  }

  /** Steps down immediately, because the disk failed, the machine was suspended or the store is faulted (rule E10). */
  stepDown(now: Milliseconds, reason = 'it was asked to'): void {
    this.#advance(now);
    if (this.#leadership !== undefined) this.#resign(reason);
    this.#election.postpone();
  }

  get term(): Term {
    return this.#core.term;
  }

  /** The leader that accepts requests, or 0 if none is known. */
  get leader(): MemberId {
    return this.#core.leader;
  }

  get leads(): boolean {
    return this.#leadership !== undefined;
  }

  /**
   * Returns the term if this peer leads it and no other process's lease relies on it, so that after a restart it can
   * commit without waiting for leases to expire (rule E15). The driver must have stopped for good.
   */
  settledTerm(now: Milliseconds): Term | undefined {
    this.#advance(now);
    return this.leads && this.#voterLease.remaining === 0 ? this.#core.term : undefined;
  }

  status(): RaftStatus {
    const { id, role, term, leader, commit, applied, log } = this.#core;
    const barrierUntil = Math.max(0, this.#leadership?.lease.barrierUntil ?? 0);
    return { id, role, term, leader, commit, applied, lastIndex: log.lastIndex, barrierUntil };
  }

  /** Returns the term of the entry at `index`, or undefined if it is compacted or past the end of the log. */
  termAt(index: LogIndex): Term | undefined {
    return this.#core.log.term(index);
  }

  /** Returns what the leader knows about each follower. Empty on other peers. */
  followers(): readonly FollowerStatus[] {
    return this.#leadership?.replication.status() ?? [];
  }

  /**
   * This peer has applied every write acknowledged before this time on its own clock (section 2.6.4). For a leader
   * with a long lease, that is when the lease expires (rule E14).
   */
  get freshAt(): Milliseconds {
    return Math.max(
      this.#follower.freshAt,
      this.#leadership?.lease.isLong ? this.#reportedLeaseUntil : Number.NEGATIVE_INFINITY,
    );
  }

  /** Returns the work that results from the inputs since the last call, or undefined if there is none. */
  ready(now: Milliseconds): Ready | undefined {
    this.#advance(now);
    this.#onVoteResult(this.#election.countOwnVote());
    this.#recovery.update();
    this.#follower.updateFreshAt();
    this.#leadership?.flush();
    const { output } = this.#core;
    const leaseUntil = this.#leaseChange();
    const readLease = this.#follower.readLease.takeChange();
    const messages = output.takeMessages();
    const reads = output.reads.length > 0 ? output.reads.splice(0) : output.reads;
    const snapshots = this.#leadership?.replication.takeSnapshots() ?? [];
    const status = this.#statusChange();
    const idle =
      leaseUntil === undefined &&
      readLease === undefined &&
      messages.length + reads.length + snapshots.length === 0 &&
      status === undefined;
    if (idle) return undefined;
    return { leaseUntil, readLease, messages, reads: [...reads], snapshots, status };
  }

  /** Every input starts here, to advance the clock and catch up with the messages that the native log has handled. */
  #advance(now: Milliseconds): void {
    if (now > this.#core.now) this.#core.now = now;
    this.#noteAppends();
    this.#leadership?.noteReplies();
  }

  /**
   * Renews this voter's promise to honor the leader's lease, for `append` messages that the native log has accepted on
   * its own. The leader extends its lease from those acknowledgements, so a vote that omitted the promise would let
   * the next leader commit too early (rule E4). Term and leader are still those of the messages, because only an input
   * changes them.
   */
  #noteAppends(): void {
    const { log, contacts, leader } = this.#core;
    if (log.get(Field.appends) === this.#appends) return;
    this.#appends = log.get(Field.appends);
    const at = log.get(Field.appendAt);
    this.#voterLease.renew(at);
    this.#election.leaderHeardAt(at);
    this.#follower.onData(log.get(Field.appendSentAt), at);
    contacts.reset(leader);
  }

  #dispatch(message: Message): void {
    switch (message.type) {
      case 'preVote':
        this.#election.onPreVote(message, this.isInContact);
        return;
      case 'preVoteReply':
        this.#onVoteResult(this.#election.onPreVoteReply(message));
        return;
      case 'vote':
        this.#election.onVote(message);
        return;
      case 'readIndex':
        // The sender is reading again, and needs a heartbeat to request a read lease (rule E16).
        this.#leadership?.lease.noteWork();
        this.#reads.onReadIndex(message, this.#leased);
        if (this.#leadership !== undefined) this.#core.log.native.awaits(message.from, this.#core.commit);
        return;
      case 'readIndexReply':
        this.#reads.onReadIndexReply(message);
        return;
      case 'heartbeat':
      case 'append':
      case 'snapshotChunk':
        // A deposed leader may not know of the newer term yet. The reply makes it step down (section 2.4).
        if (message.term < this.#core.term) this.#follower.sendTerm(message.from);
        else this.#fromLeader(message);
        return;
      default:
        // Drop replies from earlier terms: the log or vote that they describe may have changed since.
        if (message.term === this.#core.term) this.#inTerm(message);
    }
  }

  /** Whether the lease allows reads without a round of heartbeats. */
  get #leased(): boolean {
    return this.#core.leaseReads && (this.#leadership?.lease.until ?? 0) > this.#core.now;
  }

  #fromLeader(message: Extract<Message, { type: 'heartbeat' | 'append' | 'snapshotChunk' }>): void {
    const core = this.#core;
    invariant(core.role !== 'leader', 'one leader per term');
    invariant(core.leader === 0 || core.leader === message.from, 'one leader per term');
    if (core.leader === 0) {
      core.debug?.(`follows ${core.nameOf(message.from)}, which leads this term`);
      this.#becomeFollower(core.term, message.from);
    }
    this.#voterLease.renew(core.now);
    this.#election.leaderHeard(message.type === 'heartbeat' && message.isResting);
    if (message.type === 'append') core.log.native.receive(core.now, message.body);
    else if (message.type === 'heartbeat') this.#follower.onHeartbeat(message);
    else this.#follower.onData(message.sentAt, core.now);
  }

  /** Handles a message that counts only in its own term. */
  #inTerm(message: FollowerReply | VoteReply | TimeoutNow | LeaseGrant | LeaseRecall): void {
    if (message.type === 'voteReply') this.#onVoteResult(this.#election.onVoteReply(message));
    else if (message.type === 'timeoutNow') this.#onTimeoutNow(message.from);
    else if (message.type === 'leaseGrant') this.#follower.onLeaseGrant(message);
    else if (message.type === 'leaseRecall') this.#follower.readLease.giveBack();
    else this.#leadership?.onReply(message);
  }

  /** Campaigns immediately, for exactly the next term, because the leader is handing over to this peer (rule E9). */
  #onTimeoutNow(from: MemberId): void {
    const { role, leader } = this.#core;
    if (role !== 'follower' || leader !== from)
      this.debug?.(`ignores a transfer from ${this.nameOf(from)}: this peer no longer follows it (E9)`);
    else if (this.#mayCampaign()) this.#campaign(true, 'the leader is transferring the shard to it (E9)');
  }

  #mayCampaign(): boolean {
    const obstacle = this.#election.whyNotElectable();
    if (obstacle !== undefined) this.debug?.(`does not campaign: ${obstacle}`);
    return obstacle === undefined;
  }

  #timedOut(): void {
    this.#election.debugRound('times out in');
    this.#forgetLeader();
    if (!this.#mayCampaign()) {
      this.#election.postpone();
      return;
    }
    this.debug?.('asks for pre-votes: it has no leader (E1)');
    this.#onVoteResult(this.#election.preCampaign());
  }

  /** Forgets a leader that has been silent for an election timeout, so that no more requests are sent to it. */
  #forgetLeader(): void {
    const { leader, connected } = this.#core;
    if (leader === 0) return;
    this.debug?.(
      `gives up on the leader ${this.nameOf(leader)}: it is ${connected.has(leader) ? 'connected, but' : 'disconnected, and'} has been silent for ${this.#election.leaderSilentMs} ms (E1)`,
    );
    this.#election.leaderTimedOut(leader);
    this.#core.leader = 0;
    this.#core.log.native.follow(this.#core.term, 0);
    this.#reads.fail();
  }

  #onVoteResult(result: VoteResult): void {
    if (result === 'pending') return;
    this.#election.debugRound(result === 'won' ? 'wins' : 'loses');
    if (result === 'lost') {
      this.#election.lost();
      if (this.#core.role === 'candidate') this.#becomeFollower(this.#core.term, 0);
      return;
    }
    if (this.#election.finish() === 'preVote') this.#campaign(false, 'it has won the pre-vote (E1)');
    else this.#becomeLeader();
  }

  /** E2: starts a new term and votes for this peer. */
  #campaign(transfer: boolean, reason: string): void {
    this.#becomeFollower(this.#core.term + 1, 0);
    this.debug?.(`campaigns, as soon as its own vote is on disk: ${reason}`);
    this.#core.role = 'candidate';
    this.#core.vote = this.#core.id;
    this.#core.output.setHardState({ term: this.#core.term, vote: this.#core.vote });
    this.#election.campaign(transfer);
  }

  #resign(reason: string): void {
    this.debug?.(`steps down: ${reason}`);
    this.#becomeFollower(this.#core.term, 0);
  }

  /**
   * Makes this peer a follower of `leader`, which is 0 if it is unknown. Only a higher term clears the vote.
   * A candidate that cleared it within its term could vote a second time, and two leaders could win that term
   * (rule E3). If this peer was the leader, the next `ready()` returns 0 as the end of the lease (rule E10).
   */
  #becomeFollower(term: Term, leader: MemberId): void {
    const core = this.#core;
    invariant(term >= core.term, 'the term never decreases');
    // A leader does not refresh its election deadline, so without a new one it would campaign on the next tick.
    if (this.#leadership !== undefined) this.#election.postpone();
    this.#leadership = undefined;
    if (term > core.term) {
      core.enterTerm(term);
      this.#follower.reset();
    }
    core.role = 'follower';
    if (core.leader !== leader) this.#reads.fail();
    core.leader = leader;
    core.log.native.follow(term, leader);
    if (leader !== 0) core.contacts.clear();
    this.#election.reset();
  }

  #becomeLeader(): void {
    const core = this.#core;
    core.role = 'leader';
    core.leader = core.id;
    core.contacts.clear();
    const waitMs = Math.ceil(this.#election.barrierUntil - core.now);
    core.debug?.(
      waitMs > 0
        ? `leads, but commits nothing for ${waitMs} ms: an earlier leader may still hold a lease (E7)`
        : 'leads, and may commit immediately: no earlier lease remains (E7)',
    );
    this.#leadership = new Leadership(core, this.#reads, this.#voterLease, this.#election.barrierUntil);
    this.#leadership.extendLease();
  }

  /**
   * Returns the lease expiry if it has changed since the last call. On a leader, also advances `freshAt`, the time as
   * of which the local data is known to be current.
   */
  #leaseChange(): Milliseconds | undefined {
    const lease = this.#leadership?.lease;
    const until = lease?.until ?? 0;
    if (lease !== undefined) this.#follower.setFreshAt(until > 0 ? this.#core.now : lease.confirmedAt);
    if (until === this.#reportedLeaseUntil) return undefined;
    if (until === 0 || this.#reportedLeaseUntil === 0) this.#leadership?.debugLease();
    this.#reportedLeaseUntil = until;
    return until;
  }

  #statusChange(): RaftStatus | undefined {
    const { role, term, leader } = this.#core;
    const reported = this.#reportedStatus;
    if (reported?.role === role && reported.term === term && reported.leader === leader) return undefined;
    this.#reportedStatus = { role, term, leader };
    return this.status();
  }
}
