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
import type { ShardId } from '../../engine/router.js';
import { rollCallGenerationOf } from '../../raft/generation.js';
import type { MemberId, Milliseconds, Position, SnapshotMark, Term } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { PeerList } from '../discovery/peer-list.js';
import type { Membership } from '../members/membership.js';
import type { Network } from '../transport.js';
import { type Answer, type Call, encodeRollCall, type RollCallMessage, type Subject } from './messages.js';
import { type Positions, type ProcessesAt, positionsIn, type Roll, Round } from './round.js';
import { RollCallRules } from './rules.js';

/** Tick interval: `active` while a roll call may be imminent, and `idle` otherwise. */
const TICK_MS = { active: 100, idle: 500 } as const;
/** How long to wait for an answer before resending the `ask` message. */
const ASK_AGAIN_MS = 500;
/** L2: how many election timeouts normal Raft elections get before a roll call interrupts them. */
const ELECTION_TIMEOUTS = 10;

const NO_LOG: Position = { term: 0, last: { index: 0, term: 0 } };

/** What a roll call needs of an open shard. */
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

/** The part of `Membership` that a roll call uses to bootstrap a cluster and admit processes. */
export type RollCallFounding = Pick<Membership, 'hasRecord' | 'mayFound' | 'found' | 'admitListed'>;

/**
 * The checks that a roll call makes against the backup archive, if the `backup` option is set. Every process runs them,
 * not just the candidate, so that each can report why it is waiting or giving up.
 */
export interface RollCallArchive {
  /** Whether the other bootstrapping processes are configured with the same archive. */
  agrees(founders: readonly MemberId[]): boolean;
  /** Whether {@link agrees} holds, and the archive has determined the new cluster's initial data. */
  mayFound(founders: readonly MemberId[]): boolean;
  /** Whether a shard may continue with a log that ends at `last`. */
  mayContinue(shard: ShardId, last: SnapshotMark): boolean;
}

/** Dependencies of a {@link RollCall}. */
export interface RollCallDeps {
  readonly self: MemberId;
  /** False for a process with `replica: true`. */
  readonly mayLead: boolean;
  /** Whether this process takes part in roll calls for leaderless shards. Bootstrap does not depend on this. */
  readonly heals: boolean;
  readonly shardCount: number;
  /** The `voters` option. Undefined for named peers, which must all take part in the bootstrap. */
  readonly voters: number | undefined;
  readonly listLagMs: Milliseconds;
  readonly list: PeerList;
  readonly clock: Pick<Clock, 'now' | 'after'>;
  readonly network: Pick<Network, 'connected' | 'send'>;
  readonly founding: RollCallFounding;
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

/** Why a roll call has not been held yet. */
export type RollCallWait = { readonly isFounding: boolean } & (
  | { readonly for: 'list' | 'ownAddress' }
  | { readonly for: 'answers'; readonly addresses: readonly string[] }
  | { readonly for: 'processes'; readonly count: number; readonly needed: number }
  /** Everyone has answered, and only the L2 waiting period remains. `untilMs` is on the lease clock. */
  | { readonly for: 'lag'; readonly untilMs: Milliseconds }
);

/** Runs the roll call protocol for one process, both as a candidate and as a voter. */
export class RollCall {
  readonly #deps: RollCallDeps;
  readonly #rules = new RollCallRules();
  #round: Round | undefined;
  #rounds = 0;
  /** Per subject, the positions in the latest complete round, and when a round first completed with them. */
  readonly #steady = new Map<Subject, { readonly positions: Positions; readonly sinceMs: Milliseconds }>();
  /** Our own vote requests that are still collecting votes. */
  readonly #calls = new Map<Subject, Pick<Call, 'term' | 'roll'> & { readonly votes: Set<MemberId> }>();
  /** The shards in which this process has voted, until they have a leader. */
  readonly #voted = new Set<ShardId>();
  #foundingTerm: Term = 0;
  #admittedInTerm: Term | undefined;
  #wait: RollCallWait | undefined;
  #cancelTimer: (() => void) | undefined;
  #isRunning = false;

  constructor(deps: RollCallDeps) {
    this.#deps = deps;
  }

  /** What the next roll call waits for. Undefined if none is needed or possible. */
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

  /** Advances the roll call. Called by its own timer, and by the owner when connections or the peer list change. */
  tick(): void {
    if (!this.#isRunning) return;
    const { clock, guard, heals, founding } = this.#deps;
    this.#noteLeaders();
    const { founding: unfounded, shards } = this.#answer();
    const isNeeded = unfounded !== null || shards.some((position) => position !== null);
    if (isNeeded) this.#ask();
    else this.#rest();
    this.#cancelTimer?.();
    if (!this.#isRunning || (founding.hasRecord && !heals)) return;
    const isFar = this.#wait?.for === 'lag' && this.#wait.untilMs - clock.now() > TICK_MS.idle;
    this.#cancelTimer = clock.after(isNeeded && !isFar ? TICK_MS.active : TICK_MS.idle, () =>
      guard(() => this.tick()),
    );
  }

  /**
   * L3: sends a new process the cluster's highest term, just before it is sent the bootstrap record. `terms` are the
   * terms of our shards.
   *
   * Suppose that all other voters die before the new process hears from a leader. Its own term is still 0, so its roll
   * call would reuse the terms of the first roll call. A replica could then hold different entries with the same
   * indexes and terms, and would mistake them for the new leader's entries.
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
    const { founding, mayLead, shardCount, shard } = this.#deps;
    return {
      hasRecord: founding.hasRecord,
      isOpen: shard(0) !== undefined,
      mayLead,
      founding: this.#positionIn('founding') ?? null,
      shards: Array.from({ length: shardCount }, (_, id) => this.#positionIn(id) ?? null),
      addresses: this.#requiredAddresses(),
      admittedInTerm: this.#admittedInTerm,
    };
  }

  /**
   * Returns the addresses that must answer in any round that includes this process. A non-voter may have a fixed peer
   * list that omits the voters. Adding the voters from its log keeps it from presuming them dead during a partition.
   */
  #requiredAddresses(): string[] {
    const { list, shardCount, shard } = this.#deps;
    if (list.constant === undefined) return [];
    const ofVoters = [...Array(shardCount).keys()].flatMap((id) => shard(id)?.voterAddresses ?? []);
    return [...new Set([...list.constant, ...ofVoters])];
  }

  /** Returns undefined to abstain. A process with a leader abstains, so a working shard is never interrupted. */
  #positionIn(subject: Subject): Position | undefined {
    const { founding, heals, shard } = this.#deps;
    if (subject === 'founding')
      return founding.mayFound ? { ...NO_LOG, term: this.#foundingTerm } : undefined;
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

  /** L1: polls the listed processes that have not answered yet, and evaluates the round once all have. */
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
      if (address !== '') stated.set(address, [...(stated.get(address) ?? []), id]);
    return (address) => {
      const found = list.processAt(address)?.id ?? 0;
      return [...(stated.get(address) ?? []), ...(found === self || connected.has(found) ? [found] : [])];
    };
  }

  #waitFor(
    wait: Readonly<{ for: 'list' | 'ownAddress' } | { for: 'answers'; addresses: string[] }>,
    answers: Roll | undefined = this.#round?.answers,
  ): void {
    const isFounding =
      !this.#deps.founding.hasRecord && [...(answers?.values() ?? [])].every(({ hasRecord }) => !hasRecord);
    this.#wait = isFounding || this.#deps.heals ? { ...wait, isFounding } : undefined;
  }

  /** L2: starts each election that a complete round allows. `askedAtMs` is when the round's peer list was requested. */
  #decide(roll: Roll, askedAtMs: Milliseconds): void {
    const { voters, shardCount } = this.#deps;
    const isFounding = [...roll.values()].every(({ hasRecord }) => !hasRecord);
    const count = [...roll.values()].filter(({ mayLead }) => mayLead).length;
    const needed = isFounding ? (voters ?? roll.size) : this.#rules.quorumOf(voters);
    const isEnough = count >= needed;
    this.#wait = isEnough ? undefined : { isFounding, for: 'processes', count, needed };
    const subjects: Subject[] = isFounding ? ['founding'] : [...Array(shardCount).keys()];
    for (const subject of subjects) {
      const positions = isEnough ? positionsIn(roll, subject) : undefined;
      if (positions === undefined) this.#steady.delete(subject);
      else if (this.#hasWaited(subject, positions, askedAtMs)) this.#call(subject, roll, positions);
    }
  }

  /** L2: whether the positions have been unchanged across rounds for long enough. */
  #hasWaited(subject: Subject, positions: Positions, askedAtMs: Milliseconds): boolean {
    const { listLagMs, clock, shard, list } = this.#deps;
    const isFounding = subject === 'founding';
    const before = this.#steady.get(subject);
    const isSteady = before !== undefined && isDeepStrictEqual(before.positions, positions);
    const sinceMs = isSteady ? before.sinceMs : clock.now();
    this.#steady.set(subject, { positions, sinceMs });
    const electionsMs = isFounding ? 0 : ELECTION_TIMEOUTS * (shard(subject)?.electionTimeoutMs ?? 0);
    const untilMs = sinceMs + Math.max(listLagMs, electionsMs);
    // A process that is alone in a fixed list has nobody to wait for. Every first start of a single store gets here.
    if (isFounding && list.fixed?.length === 1) return true;
    if (isSteady && clock.now() >= untilMs && this.#rules.coversLag(askedAtMs, sinceMs, listLagMs))
      return true;
    this.#wait =
      list.problem === undefined ? { isFounding, for: 'lag', untilMs } : { isFounding, for: 'list' };
    return false;
  }

  /** L3: requests the votes, if this process is the candidate. */
  #call(subject: Subject, roll: Roll, positions: Positions): void {
    const { self, founding } = this.#deps;
    const ids = [...roll.keys()];
    const eligible = new Map([...positions].filter(([id]) => roll.get(id)?.mayLead));
    const candidate = this.#rules.candidateOf(eligible);
    if (!this.#isAllowedByArchive(subject, roll, positions.get(candidate ?? 0))) return;
    if (subject !== 'founding' && ids.some((id) => !roll.get(id)?.isOpen)) {
      // A replacement for a dead process has no bootstrap record yet, and can only vote after opening its shards.
      founding.admitListed(ids);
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
   * B5 and B6: whether the backup archive allows this election. Must be checked before admitting processes, or those
   * that abandon their cluster would keep passing its record back and forth. The check is skipped while a process is
   * still restoring its shards, because its empty log says nothing about the data.
   */
  #isAllowedByArchive(subject: Subject, roll: Roll, best: Position | undefined): boolean {
    const { archive, founding } = this.#deps;
    if (subject === 'founding') return archive?.()?.mayFound(this.#otherMembers([...roll.keys()])) ?? true;
    const isOpening = [...roll.values()].some(({ hasRecord, isOpen }) => hasRecord && !isOpen);
    if (isOpening || !founding.hasRecord || best === undefined) return true;
    return archive?.()?.mayContinue(subject, best.last) ?? true;
  }

  #otherMembers(ids: readonly MemberId[]): MemberId[] {
    return ids.filter((id) => this.#deps.network.connected.get(id)?.role === 'member');
  }

  #vote(candidate: MemberId, call: Call): void {
    // A candidate without the `backup` option would bootstrap an empty cluster and ignore the archive.
    if (
      call.subject === 'founding' &&
      this.#deps.archive?.()?.agrees(this.#otherMembers(call.roll)) === false
    )
      return;
    if (this.#enter(call)) this.#send(candidate, { type: 'vote', subject: call.subject, term: call.term });
  }

  /**
   * L3 and L4: enters the term of a vote request. Returns false if this process refuses to vote.
   *
   * Processes outside the round are presumed dead, but their last messages may still be in flight. Such a message could
   * carry a term or a bootstrap record that no live process knows, and undo the roll call. So their connections are
   * closed.
   */
  #enter({ subject, term, position, roll }: Call): boolean {
    const shard = subject === 'founding' ? undefined : this.#deps.shard(subject);
    if (subject !== 'founding' && shard === undefined) return false;
    const present = this.#positionIn(subject);
    if (term <= (present?.term ?? term) || !this.#rules.mayVote(position, present)) return false;
    if (subject === 'founding') this.#foundingTerm = term;
    else this.#voted.add(subject);
    shard?.vote(term);
    this.#deps.keepOnly(roll);
    return true;
  }

  /** L5: counts a vote. Ignores it if this process has since entered a later term or found a leader. */
  #count(from: MemberId, { subject, term }: Pick<Call, 'subject' | 'term'>): void {
    const { self, mayLead, network, founding, shard } = this.#deps;
    const call = this.#calls.get(subject);
    if (call?.term !== term || this.#positionIn(subject)?.term !== term) return;
    if (!this.#rules.hasWon(call.roll, call.votes.add(from))) return;
    this.#calls.delete(subject);
    const mayVote = (id: MemberId) => (id === self ? mayLead : network.connected.get(id)?.role === 'member');
    if (subject === 'founding') founding.found(call.roll.filter(mayVote));
    else shard(subject)?.win();
  }
}
