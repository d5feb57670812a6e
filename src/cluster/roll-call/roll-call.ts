/**
 * The roll call: an election that needs the vote of every process in the peer list (rules L1 to L7). It restores a
 * cluster without directories after a majority of its voters has died.
 *
 * A dead voter without a directory never returns, so the survivors may continue without it. No process can tell a dead
 * voter from a partitioned one, but the platform can: it removes a dead process from the peer list, or starts another
 * one at its address. So if every listed address answers and none has a leader, no other part of the cluster exists.
 *
 *     poll all  ->  answers unchanged for listLagMs  ->  best log requests votes  ->  all vote  ->  it leads alone
 *
 * Bootstrap is the same election among processes that have no log. One polling round covers all shards, but each shard
 * has its own candidate and votes.
 */

import { isDeepStrictEqual } from 'node:util';
import { rollCallGenerationOf } from '../../raft/generation.ts';
import type { Debug, EntryId, MemberId, Milliseconds, Position, Term } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Clock } from '../clock.ts';
import type { PeerList } from '../discovery/peer-list.ts';
import type { Membership } from '../members/membership.ts';
import type { Network } from '../transport.ts';
import { type Answer, type Call, encodeRollCall, type RollCallMessage, type Subject } from './messages.ts';
import { type Positions, type ProcessesAt, positionsIn, type Roll, Round } from './round.ts';
import { RollCallRules } from './rules.ts';

/**
 * Tick interval: `active` while an election to bootstrap the cluster or restart it after quorum loss may be imminent,
 * and `idle` otherwise.
 */
const TICK_MS = { active: 100, idle: 500 } as const;
/** How long to wait for an answer before resending the `ask` message. */
const ASK_AGAIN_MS = 500;
/**
 * L2: how many election timeouts normal Raft elections get before the majority is presumed lost and a roll call (a
 * unanimous election among the survivors) interrupts them.
 */
const ELECTION_TIMEOUTS = 10;

const NO_LOG: Position = { term: 0, last: { index: 0, term: 0 } };

/** What the election after a majority loss needs of an open shard. */
export interface RollCallShard {
  /** The current term and last log position. Undefined while the shard has a leader or is loading a snapshot. */
  readonly position: Position | undefined;
  /** The known leader, or 0. */
  readonly leader: MemberId;
  readonly electionTimeoutMs: Milliseconds;
  /** The addresses of the voters in its newest configuration. */
  readonly voterAddresses: readonly string[];
  /**
   * Enters `term`. No vote needs to be recorded: the new term changes our position, so a second candidate's request no
   * longer matches and is refused.
   */
  vote(term: Term): void;
  /** Makes this process the shard's only voter. */
  win(): void;
}

/** The part of `Membership` that bootstraps a cluster and admits processes in a roll call (a unanimous election). */
export type RollCallBootstrap = Pick<
  Membership,
  'hasCluster' | 'mayBootstrap' | 'bootstrapCluster' | 'admitListed'
>;

/**
 * The checks against the backup archive before a cluster bootstraps or resumes after quorum loss, if the `backup`
 * option is set. Every process runs them, not just the candidate, so that each can report why it is waiting or giving
 * up.
 */
export interface RollCallArchive {
  /** Whether the other bootstrapping processes are configured with the same archive. */
  agrees(initialMembers: readonly MemberId[]): boolean;
  /** Whether {@link agrees} holds, and the archive has determined the new cluster's initial data. */
  mayBootstrap(initialMembers: readonly MemberId[]): boolean;
  /**
   * Whether a shard that lost its quorum may resume from a log ending at `last`. False if the archive has newer writes,
   * or while that check is pending.
   */
  mayContinue(shard: ShardId, last: EntryId): boolean;
}

/** Dependencies of a {@link RollCall}. */
export interface RollCallDeps {
  readonly self: MemberId;
  readonly debug?: Debug | undefined;
  /** False for a process with `replica: true`. */
  readonly mayLead: boolean;
  /**
   * Whether this process helps elect a leader for shards that have lost their majority. Bootstrap does not depend on
   * this.
   */
  readonly heals: boolean;
  readonly shardCount: number;
  /** The `voters` option. Undefined for named peers, which must all take part in the bootstrap. */
  readonly voters: number | undefined;
  readonly listLagMs: Milliseconds;
  readonly list: PeerList;
  readonly clock: Pick<Clock, 'now' | 'after'>;
  readonly network: Pick<Network, 'connected' | 'send'>;
  readonly bootstrap: RollCallBootstrap;
  /** Returns a shard, or undefined until all shards are open. */
  readonly shard: (shard: ShardId) => RollCallShard | undefined;
  readonly archive?: () => RollCallArchive | undefined;
  /** L4: closes all connections and connection attempts except those to `ids`, and drops their unread messages. */
  readonly keepOnly: (ids: readonly MemberId[]) => void;
  /** Called when a shard in which this process has voted has a leader again. */
  readonly onContinued: (shard: ShardId, leader: MemberId) => void;
  /** Runs a timer callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/** Why the election to bootstrap the cluster, or to restart it after quorum loss, has not been held yet. */
export type RollCallWait = { readonly isBootstrapping: boolean } & (
  | { readonly for: 'list' | 'ownAddress' }
  | { readonly for: 'answers'; readonly addresses: readonly string[] }
  | { readonly for: 'processes'; readonly count: number; readonly needed: number }
  /**
   * Everyone has answered, but the answers must stay unchanged until a lagging peer list has caught up and, after
   * quorum loss, normal Raft elections have had their chance (L2). `untilMs` is on the lease clock.
   */
  | { readonly for: 'lag'; readonly untilMs: Milliseconds }
);

/**
 * Runs the roll call (an election that needs the vote of every process in `peers`) for one process, both as a candidate
 * and as a voter.
 */
export class RollCall {
  readonly #deps: RollCallDeps;
  readonly #rules = new RollCallRules();
  #round: Round | undefined;
  #rounds = 0;
  /**
   * Per shard or bootstrap: every process's term and log end in the latest complete poll, and since when they have been
   * unchanged.
   */
  readonly #steady = new Map<Subject, { readonly positions: Positions; readonly sinceMs: Milliseconds }>();
  /** Our own vote requests that are still collecting votes. */
  readonly #calls = new Map<Subject, Pick<Call, 'term' | 'roll'> & { readonly votes: Set<MemberId> }>();
  /** The shards in which this process has voted, until they have a leader. */
  readonly #voted = new Set<ShardId>();
  #bootstrapTerm: Term = 0;
  #admittedInTerm: Term | undefined;
  #wait: RollCallWait | undefined;
  #cancelTimer: (() => void) | undefined;
  #isRunning = false;

  constructor(deps: RollCallDeps) {
    this.#deps = deps;
  }

  /** What the next election waits for. Undefined if none is needed or possible. */
  get wait(): RollCallWait | undefined {
    return this.#wait;
  }

  start(): void {
    this.#isRunning = true;
    this.tick();
  }

  stop(): void {
    this.#isRunning = false;
    this.#cancelTimer?.();
  }

  /** Advances the election. Called by its own timer, and whenever connections or the peer list change. */
  tick(): void {
    if (!this.#isRunning) return;
    const { clock, guard, heals, bootstrap } = this.#deps;
    this.#noteLeaders();
    const { bootstrap: notBootstrapped, shards } = this.#answer();
    const isNeeded = notBootstrapped !== null || shards.some((position) => position !== null);
    if (isNeeded) this.#ask();
    else this.#rest();
    this.#cancelTimer?.();
    if (!this.#isRunning || (bootstrap.hasCluster && !heals)) return;
    const isFar = this.#wait?.for === 'lag' && this.#wait.untilMs - clock.now() > TICK_MS.idle;
    this.#cancelTimer = clock.after(isNeeded && !isFar ? TICK_MS.active : TICK_MS.idle, () =>
      guard(() => this.tick()),
    );
  }

  /**
   * L3: sends a new process the cluster's highest term, just before it is sent the bootstrap record. `terms` are the
   * terms of our shards.
   *
   * Suppose that all other voters die before the new process hears from a leader. Its own term is still 0, so its
   * election would reuse the terms that the cluster used after its first majority loss. A replica could then hold
   * different entries with the same indexes and terms, and would mistake them for the new leader's entries.
   */
  admit(to: MemberId, terms: readonly Term[]): void {
    const term = Math.max(this.#admittedInTerm ?? 0, ...terms);
    if (rollCallGenerationOf(term) > 0) this.#send(to, { type: 'admission', term });
  }

  /** Handles a message of a connected process. */
  receive(from: MemberId, message: RollCallMessage): void {
    if (!this.#isRunning) return;
    if (message.type === 'ask') this.#send(from, { ...message, type: 'answer', answer: this.#answer() });
    else if (message.type === 'call') this.#vote(from, message);
    else if (message.type === 'admission')
      this.#admittedInTerm = Math.max(this.#admittedInTerm ?? 0, message.term);
    else if (message.type === 'vote') this.#count(from, message);
    else if (message.round === this.#round?.number && this.#round.askedAtMs.has(from)) {
      const { answers, askedAtMs } = this.#round;
      answers.set(from, message.answer);
      // Evaluating a round visits every address, which is too expensive to do per answer with a hundred processes.
      if (answers.size >= askedAtMs.size) this.#ask();
    }
  }

  #send(to: MemberId, message: RollCallMessage): void {
    this.#deps.network.send(to, 'control', encodeRollCall(message));
  }

  #answer(): Answer {
    const { bootstrap, mayLead, shardCount, shard } = this.#deps;
    return {
      hasRecord: bootstrap.hasCluster,
      isOpen: shard(0) !== undefined,
      mayLead,
      bootstrap: this.#positionIn('bootstrap') ?? null,
      shards: Array.from({ length: shardCount }, (_, id) => this.#positionIn(id) ?? null),
      addresses: this.#requiredAddresses(),
      admittedInTerm: this.#admittedInTerm,
    };
  }

  /**
   * Returns the addresses that must answer before this process can be part of a unanimous election (at bootstrap or
   * after quorum loss). A non-voter may have a fixed peer list that omits the voters. Adding the voters from its log
   * keeps it from presuming them dead during a partition.
   */
  #requiredAddresses(): string[] {
    const { list, shardCount, shard } = this.#deps;
    if (list.constant === undefined) return [];
    const ofVoters = [...Array(shardCount).keys()].flatMap((id) => shard(id)?.voterAddresses ?? []);
    return [...new Set([...list.constant, ...ofVoters])];
  }

  /**
   * Returns our term and last log position for this election, or undefined to abstain. A process with a leader
   * abstains, so a working shard is never interrupted.
   */
  #positionIn(subject: Subject): Position | undefined {
    const { bootstrap, heals, shard } = this.#deps;
    if (subject === 'bootstrap')
      return bootstrap.mayBootstrap ? { ...NO_LOG, term: this.#bootstrapTerm } : undefined;
    return heals ? (shard(subject) ?? { position: NO_LOG }).position : undefined;
  }

  #noteLeaders(): void {
    for (const shard of this.#voted) {
      const leader = this.#deps.shard(shard)?.leader ?? 0;
      if (leader !== 0 && this.#voted.delete(shard)) this.#deps.onContinued(shard, leader);
    }
  }

  #rest(): void {
    this.#round = undefined;
    this.#wait = undefined;
    this.#steady.clear();
  }

  /** L1: polls the processes in the peer list that have not answered yet, and evaluates the round once all have. */
  #ask(): void {
    const { answer } = this.#deps.list;
    if (answer === undefined) {
      this.#waitFor({ for: 'list' });
      return;
    }
    // A round that includes a dead process's address would never complete, so start over when the peer list changes.
    if (this.#round === undefined || !isDeepStrictEqual(this.#round.list.addresses, answer.addresses))
      this.#round = new Round(++this.#rounds, answer, this.#deps.clock.now());
    const round = this.#round;
    round.processesAt = this.#processesByAddress();
    this.#sendQuestions(round);
    const roll = round.roll();
    if (roll === undefined) {
      // Every round is briefly missing answers. Do not let that overwrite the reported reason for a longer wait.
      const isLate = this.#deps.clock.now() - round.beganAtMs >= ASK_AGAIN_MS;
      if (isLate || this.#wait === undefined) this.#waitFor({ for: 'answers', addresses: round.missing });
      return;
    }
    this.#round = undefined;
    if (roll.has(this.#deps.self)) this.#decide(roll, round.list.askedAtMs);
    else this.#waitFor({ for: 'ownAddress' }, roll);
  }

  #sendQuestions(round: Round): void {
    const { self, clock, network } = this.#deps;
    const now = clock.now();
    // Drop the answers of disconnected processes, so that the addresses they required do not keep the round open.
    for (const id of round.answers.keys()) if (!network.connected.has(id)) round.answers.delete(id);
    for (const id of round.processes) {
      if (id === self) round.answers.set(id, this.#answer());
      const isDue = now - (round.askedAtMs.get(id) ?? Number.NEGATIVE_INFINITY) >= ASK_AGAIN_MS;
      if (round.answers.has(id) || !isDue) continue;
      round.askedAtMs.set(id, now);
      this.#send(id, { type: 'ask', round: round.number });
    }
  }

  /** Maps addresses to the processes now running there, by advertised address or by the result of a probe. */
  #processesByAddress(): ProcessesAt {
    const { self, list, network } = this.#deps;
    const { connected } = network;
    const stated = new Map([[list.ownAddress, [self]]]);
    for (const { id, address } of connected.values())
      if (address !== '') stated.getOrInsert(address, []).push(id);
    return (address) => {
      const found = list.processAt(address)?.id ?? 0;
      return [...(stated.get(address) ?? []), ...(found === self || connected.has(found) ? [found] : [])];
    };
  }

  #waitFor(
    wait: Readonly<{ for: 'list' | 'ownAddress' } | { for: 'answers'; addresses: string[] }>,
    answers: Roll | undefined = this.#round?.answers,
  ): void {
    const isBootstrapping =
      !this.#deps.bootstrap.hasCluster && [...(answers?.values() ?? [])].every(({ hasRecord }) => !hasRecord);
    this.#wait = isBootstrapping || this.#deps.heals ? { ...wait, isBootstrapping } : undefined;
  }

  /** L2: starts each election that a complete round allows. `askedAtMs` is when the round's peer list was requested. */
  #decide(roll: Roll, askedAtMs: Milliseconds): void {
    const { voters, shardCount } = this.#deps;
    const isBootstrapping = [...roll.values()].every(({ hasRecord }) => !hasRecord);
    const count = [...roll.values()].filter(({ mayLead }) => mayLead).length;
    const needed = isBootstrapping ? (voters ?? roll.size) : this.#rules.quorumOf(voters);
    const isEnough = count >= needed;
    this.#wait = isEnough ? undefined : { isBootstrapping, for: 'processes', count, needed };
    const subjects: Subject[] = isBootstrapping ? ['bootstrap'] : [...Array(shardCount).keys()];
    for (const subject of subjects) {
      const positions = isEnough ? positionsIn(roll, subject) : undefined;
      if (positions === undefined) this.#steady.delete(subject);
      else if (this.#hasWaited(subject, positions, askedAtMs)) this.#call(subject, roll, positions);
    }
  }

  /** L2: whether every process's term and log end have been unchanged across polling rounds for long enough. */
  #hasWaited(subject: Subject, positions: Positions, askedAtMs: Milliseconds): boolean {
    const { listLagMs, clock, shard, list } = this.#deps;
    const isBootstrapping = subject === 'bootstrap';
    const before = this.#steady.get(subject);
    const isSteady = before !== undefined && isDeepStrictEqual(before.positions, positions);
    const sinceMs = isSteady ? before.sinceMs : clock.now();
    this.#steady.set(subject, { positions, sinceMs });
    const electionsMs = isBootstrapping ? 0 : ELECTION_TIMEOUTS * (shard(subject)?.electionTimeoutMs ?? 0);
    const untilMs = sinceMs + Math.max(listLagMs, electionsMs);
    // A process that is alone in a fixed list has nobody to wait for. Every first start of a standalone store gets
    // here.
    if (isBootstrapping && list.fixed?.length === 1) return true;
    if (isSteady && clock.now() >= untilMs && this.#rules.coversLag(askedAtMs, sinceMs, listLagMs))
      return true;
    this.#wait =
      list.problem === undefined
        ? { isBootstrapping, for: 'lag', untilMs }
        : { isBootstrapping, for: 'list' };
    return false;
  }

  /** L3: requests the votes, if this process is the candidate. */
  #call(subject: Subject, roll: Roll, positions: Positions): void {
    const { self, bootstrap } = this.#deps;
    const ids = [...roll.keys()];
    const eligible = new Map([...positions].filter(([id]) => roll.get(id)?.mayLead));
    const candidate = this.#rules.candidateOf(eligible);
    if (!this.#isAllowedByArchive(subject, roll, positions.get(candidate ?? 0))) return;
    if (subject !== 'bootstrap' && ids.some((id) => !roll.get(id)?.isOpen)) {
      // A replacement for a dead process has no bootstrap record yet, and can only vote after opening its shards.
      bootstrap.admitListed(ids);
      return;
    }
    const own = positions.get(self);
    if (own === undefined || candidate !== self) return;
    const terms = [...positions].map(([id, { term }]) => Math.max(term, roll.get(id)?.admittedInTerm ?? 0));
    const call = { type: 'call', subject, term: this.#rules.termAfter(terms), roll: ids } as const;
    if (!this.#enter({ ...call, position: own })) return;
    this.#calls.set(subject, { ...call, votes: new Set() });
    for (const [id, position] of positions) if (id !== self) this.#send(id, { ...call, position });
    this.#count(self, call);
  }

  /**
   * B5 and B6: whether the backup archive allows this election. For example, if the archive has newer writes than the
   * `best` surviving log, the processes must restart and restore from it. Check this before admitting processes, or the
   * restarted ones would keep being readmitted to the outdated cluster. The check is skipped while a process is still
   * restoring its shards, because its empty log says nothing about the data.
   */
  #isAllowedByArchive(subject: Subject, roll: Roll, best: Position | undefined): boolean {
    const { archive, bootstrap } = this.#deps;
    if (subject === 'bootstrap')
      return archive?.()?.mayBootstrap(this.#otherMembers([...roll.keys()])) ?? true;
    const isOpening = [...roll.values()].some(({ hasRecord, isOpen }) => hasRecord && !isOpen);
    if (isOpening || !bootstrap.hasCluster || best === undefined) return true;
    return archive?.()?.mayContinue(subject, best.last) ?? true;
  }

  #otherMembers(ids: readonly MemberId[]): MemberId[] {
    return ids.filter((id) => this.#deps.network.connected.get(id)?.peerKind === 'member');
  }

  #vote(candidate: MemberId, call: Call): void {
    // A candidate without the `backup` option would bootstrap an empty cluster and ignore the archive.
    if (
      call.subject === 'bootstrap' &&
      this.#deps.archive?.()?.agrees(this.#otherMembers(call.roll)) === false
    )
      return;
    if (this.#enter(call)) this.#send(candidate, { type: 'vote', subject: call.subject, term: call.term });
  }

  /**
   * L3 and L4: enters the term of a vote request. Returns false if this process refuses to vote.
   *
   * Processes that were not polled (those outside `roll`) are presumed dead, but their last messages may still be in
   * flight. Such a message could carry a term or a bootstrap record that no live process knows, and undo the election.
   * So their connections are closed.
   */
  #enter({ subject, term, position, roll }: Call): boolean {
    const shard = subject === 'bootstrap' ? undefined : this.#deps.shard(subject);
    if (subject !== 'bootstrap' && shard === undefined) return false;
    const present = this.#positionIn(subject);
    const name = subject === 'bootstrap' ? 'the bootstrap' : `shard ${subject}`;
    if (term <= (present?.term ?? term) || !this.#rules.mayVote(position, present)) {
      this.#deps.debug?.(
        `refuses to vote in the roll call for ${name}: its leader, term or log has changed since it answered (L3)`,
      );
      return false;
    }
    this.#deps.debug?.(
      `votes in the roll call for ${name}: all ${roll.length} listed processes have answered (L3)`,
    );
    if (subject === 'bootstrap') this.#bootstrapTerm = term;
    else this.#voted.add(subject);
    shard?.vote(term);
    this.#deps.keepOnly(roll);
    return true;
  }

  /** L5: counts a vote. Ignores it if this process has since entered a later term or found a leader. */
  #count(from: MemberId, { subject, term }: Pick<Call, 'subject' | 'term'>): void {
    const { self, mayLead, network, bootstrap, shard } = this.#deps;
    const call = this.#calls.get(subject);
    if (call?.term !== term || this.#positionIn(subject)?.term !== term) return;
    if (!this.#rules.hasWon(call.roll, call.votes.add(from))) return;
    this.#calls.delete(subject);
    const mayVote = (id: MemberId) =>
      id === self ? mayLead : network.connected.get(id)?.peerKind === 'member';
    if (subject === 'bootstrap') bootstrap.bootstrapCluster(call.roll.filter(mayVote));
    else shard(subject)?.win();
  }
}
