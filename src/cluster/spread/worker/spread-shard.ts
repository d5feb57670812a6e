import { type ShardId, shardOfSlot } from '../../../engine/router.js';
import { native } from '../../../native/addon.js';
import { FrameKind } from '../../../net/codec/frame.js';
import type { WorkerSettings } from '../../../options/open.js';
import { electorateOf, type PlacementTable, votersOf } from '../../../raft/configuration.js';
import { type Electorate, hasQuorum } from '../../../raft/quorum.js';
import type { LogIndex, MemberId, Milliseconds, ReadState } from '../../../raft/types.js';
import type { Clock } from '../../clock.js';
import { type SessionId, splitGuestOutcomes } from '../../entry-payload.js';
import type { HostStatus, PostFromShard } from '../../protocol.js';
import type { Platform } from '../../shard/platform.js';
import { parsing, type ReplicatedLog } from '../../shard/replicated-log.js';
import type { ShardRole } from '../../shard/role.js';
import type { ShardHost } from '../../shard/shard-host.js';
import type { StateMachine } from '../../shard/state-machine.js';
import type { Snapshots } from '../../snapshot/snapshots.js';
import type { Network } from '../../transport.js';
import { partsOf } from '../budgets.js';
import { ShardEvents } from '../events/shard-events.js';
import type { LeaderReports } from '../leader-reports.js';
import { membersOfRow, rowOf } from '../placement-table.js';
import { countsPredecessor, replacesLostVote } from '../row-members.js';
import {
  decodePiece,
  decodeReads,
  encodeReads,
  Pieces,
  type Reads,
  type SentOutcomes,
} from './guest-frames.js';
import { LeaderReads } from './leader-reads.js';
import { Outbox } from './outbox.js';
import { OwnReads } from './own-reads.js';
import { SaveRequests, type SaveRequestsDeps } from './save-requests.js';
import type { SurvivorShard } from './survivor-shard.js';

/** How soon outcomes are sent that wait for a connection. Free space in it causes no event. */
const RETRY_MS = 2;
const NO_TABLE: PlacementTable = [];

/** Dependencies of a {@link SpreadShard}. */
export interface SpreadShardDeps {
  readonly shard: ShardId;
  readonly self: MemberId;
  /** Whether the process has started with the directory of an earlier run, and so has kept its id. */
  readonly restarted: boolean;
  readonly settings: Pick<WorkerSettings, 'self' | 'hold' | 'shards' | 'timeoutMs' | 'failFast'>;
  readonly host: ShardHost;
  readonly machine: StateMachine;
  readonly replicated: ReplicatedLog;
  readonly snapshots: Pick<Snapshots, 'drop'> & SaveRequestsDeps['snapshots'];
  readonly store: SaveRequestsDeps['store'];
  readonly unsavedBytes: SaveRequestsDeps['unsavedBytes'];
  readonly survivor: Pick<SurvivorShard, 'maintain'>;
  readonly network: Network;
  readonly reports: LeaderReports;
  readonly clock: Clock;
  readonly platform: Pick<Platform, 'wakeUps'>;
  readonly post: PostFromShard;
  readonly guard: (work: () => void) => void;
}

/**
 * What a shard needs beyond its host in a cluster with spread data (rules H1 to H13). It decides whether this process holds the
 * shard, sends its reads to the leader, and on the leader serves the processes that lack the shard.
 */
export class SpreadShard implements ShardRole {
  readonly seesEntries = true;
  /** Missing for shard 0, which every process holds. */
  readonly events: ShardEvents | undefined;
  readonly saves: SaveRequests;
  readonly #deps: SpreadShardDeps;
  readonly #outbox: Outbox;
  readonly #leaderReads: LeaderReads;
  readonly #ownReads: OwnReads;
  /** On the leader: the session of each process that needs its outcomes in frames. */
  readonly #guests = new Map<MemberId, SessionId>();
  readonly #pieces = new Map<MemberId, Pieces>();
  /** Whether the option `hold` names a key of this shard. */
  readonly #isPinned: boolean;
  /** The table from which the memory limit of the shard was computed. */
  #table: PlacementTable | undefined;
  /** A former leader still sends the outcomes of its own entries, because the sessions forget very long replies (rule X2). */
  #guestsUntil: LogIndex = 0;
  #appliedIndex: LogIndex = 0;
  #borrowers = 0;
  #isReadyReported = false;
  #retryAtMs = Number.POSITIVE_INFINITY;

  constructor(deps: SpreadShardDeps) {
    const { shard, settings, host, machine, network, clock, post } = deps;
    this.#deps = deps;
    this.#isPinned = (settings.hold ?? []).some(
      (tag) => shardOfSlot(native.slotOf(tag), settings.shards) === shard,
    );
    this.#outbox = new Outbox(shard, network, (to) => this.events?.isLate(to) ?? false);
    this.#ownReads = new OwnReads({
      shard,
      clock,
      post,
      timeoutMs: settings.timeoutMs,
      send: (reads) => this.#sendReads(reads),
    });
    this.#leaderReads = new LeaderReads({
      raft: host.raft,
      machine,
      clock,
      hasRoom: (to) => this.#outbox.hasRoom(to),
      send: (to, outcomes) => this.#sendOutcomes(to, outcomes),
      guard: (work) => this.#guard(work),
    });
    this.saves = new SaveRequests(deps);
    this.#divideLimit();
    const { wakeUps } = deps.platform;
    if (shard !== 0 && wakeUps !== undefined)
      this.events = new ShardEvents({ ...deps, wakeUps, shards: settings.shards, replica: machine.id });
    host.role = this;
    if (shard === 0) post({ type: 'holds', shard, isHeld: true });
    else machine.setGuests([]);
  }

  /** Whether reads of this process have no outcome yet, or outcomes for other processes have not left. */
  get hasPending(): boolean {
    return this.#ownReads.hasPending || this.#leaderReads.isBusy || !this.#outbox.isEmpty;
  }

  get wakeAt(): Milliseconds {
    return Math.min(this.#ownReads.wakeAt, this.#retryAtMs);
  }

  /** H1, H7: follows the log if this process needs the shard, and otherwise drops its data. */
  maintain(): void {
    const { shard, settings, host, network, snapshots, post } = this.#deps;
    this.#divideLimit();
    const isRecovering = this.#deps.survivor.maintain();
    if (shard === 0 || network.members === undefined) return;
    const isRequired = this.#isPinned || rowOf(network.members, shard).includes(settings.self.name);
    host.raft.holding.isWanted = isRequired || isRecovering || this.#borrowers > 0;
    host.raft.holding.settle();
    host.flush();
    this.#chooseOutcomes();
    this.events?.maintain();
    // `open()` waits only for the shards that this process has to hold.
    if (!isRequired && !this.#isReadyReported && !this.events?.awaitsNews()) {
      post({ type: 'ready', shard });
      this.#isReadyReported = true;
    }
    if (host.raft.holding.mayDrop && !this.#leaderReads.isBusy && !this.saves.isBusy) snapshots.drop();
  }

  /** A caller begins or ceases to need the shard in the memory of this process. */
  borrow(change: 1 | -1): void {
    this.#borrowers += change;
    this.maintain();
  }

  /** Accepts reads of this process. */
  read(count: number, requests: Uint8Array): void {
    this.beforeRequests();
    this.#ownReads.add(count, requests);
    this.#failIfIsolated();
    this.#deps.host.flush();
  }

  /** Handles a frame. Returns false if the host or the snapshots have to do that. */
  frame(from: MemberId, kind: FrameKind, body: Buffer): boolean {
    if (this.events?.frame(from, kind, body) || this.saves.frame(from, kind, body)) return true;
    if (kind === FrameKind.propose) this.#setGuest(from, undefined);
    if (kind === FrameKind.guestPropose) this.#proposal(from, body);
    else if (kind === FrameKind.reads) this.#leaderReads.add(from, decodeReads(body));
    else if (kind === FrameKind.outcomes) this.#piece(from, body);
    else return false;
    this.#deps.host.flush();
    return true;
  }

  peerUp(peer: MemberId): void {
    if (peer === this.#deps.host.raft.status().leader) this.#ownReads.resend();
    this.events?.update();
    this.#deps.host.flush();
  }

  peerDown(peer: MemberId): void {
    this.#setGuest(peer, undefined);
    this.#leaderReads.forget(peer);
    this.#outbox.clear(peer);
    this.#pieces.delete(peer);
    this.events?.peerDown(peer);
    this.saves.peerDown(peer);
    this.#failIfIsolated();
  }

  tick(now: Milliseconds): void {
    const { host, settings } = this.#deps;
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    this.#outbox.flush();
    this.#leaderReads.advance([]);
    this.#failIfIsolated();
    if (now >= this.#ownReads.deadlineMs) {
      const { leader, silentMs } = host.status();
      this.#ownReads.expire(now, leader === 0 || silentMs > settings.timeoutMs / 2 ? 'NO_QUORUM' : 'TIMEOUT');
    }
    this.#ownReads.tick(now);
    this.#retryLater();
  }

  /** H3: sends the outcomes of an entry to the processes that do not apply it. */
  entryApplied(index: LogIndex): void {
    const { machine, replicated } = this.#deps;
    // Before the outcomes: a caller must not find its own write missing from its cache.
    this.events?.entryApplied(index);
    const collected = machine.takeGuestOutcomes();
    // After a snapshot, a guest would take the outcomes for complete, although those of the replaced entries are missing.
    const isOver = !this.#deps.host.leads && (index > this.#guestsUntil || index !== this.#appliedIndex + 1);
    this.#appliedIndex = index;
    if (isOver) for (const guest of [...this.#guests.keys()]) this.#setGuest(guest, undefined);
    if (collected === undefined) return;
    const bySession = splitGuestOutcomes(collected);
    for (const [to, key] of this.#guests) {
      const outcomes = bySession.get(key);
      if (outcomes !== undefined && !this.#outbox.add(to, { isRead: false, key, index, outcomes }))
        replicated.native.refuse(to);
    }
    this.#retryLater();
  }

  heardCommit(commit: LogIndex): void {
    this.events?.noteApplied(commit);
  }

  advanced(reads: readonly ReadState[]): void {
    this.#chooseOutcomes();
    this.#leaderReads.advance(reads);
    this.saves.advanced(reads);
    this.#retryLater();
  }

  leaderChanged(): void {
    this.#guestsUntil = this.#deps.host.raft.status().lastIndex;
    this.#leaderReads.leaderChanged();
    this.events?.update();
    this.#ownReads.resend();
  }

  /** Returns the fields of the status that differ from those of the host. The log of a guest has outdated members. */
  status(): Partial<HostStatus> {
    const { shard, host, reports, network } = this.#deps;
    const { holding, members } = host.raft;
    const isLacked = holding.isWanted === false && !holding.mayVote;
    if (holding.mayVote || host.ready) {
      const voters = electorateOf(members.configuration);
      const named = [...members.configuration.members, ...(network.members?.members ?? [])];
      const copies = voters.flatMap((voter) => named.find(({ id }) => id === voter)?.name ?? []);
      const memory = this.#deps.machine.memory() ?? undefined;
      return {
        isHeld: host.ready,
        copies: [...new Set(copies)],
        connectedCopies: this.#connectedOf(voters),
        usedBytes: memory?.usedBytes,
        memoryLimit: memory && { maxMemory: memory.maxMemory, policy: memory.policy },
      };
    }
    const {
      voters = [],
      joint,
      revision = 0,
      usedBytes,
      copies = network.members && rowOf(network.members, shard),
    } = reports.get(shard) ?? {};
    return {
      isHeld: false,
      voters,
      joint,
      revision,
      copies,
      connectedCopies: voters.length === 0 ? undefined : this.#connectedOf(voters),
      usedBytes,
      ready: isLacked || this.#isReadyReported,
      hasMajority: !this.isIsolated,
    };
  }

  /** See {@link HostStatus.awaitsMove}. A shard that cannot elect a leader does not move, so waiting for it is useless. */
  get awaitsMove(): boolean {
    const { shard, self, restarted, settings, network, reports } = this.#deps;
    if (shard === 0 || network.members === undefined) return false;
    const report = reports.get(shard);
    if (reports.isSilent(shard) && !this.#reaches(report ?? { voters: [] })) return false;
    // The lost vote can be that of any member, and its step normally takes a round trip. A step that hangs must not keep
    // unrelated members from restarting. So only a new process waits, and only while the report is recent.
    const mayBeSuccessor = !restarted && report !== undefined && !reports.isSilent(shard);
    if (mayBeSuccessor && replacesLostVote(network.members, report)) return true;
    const process = { id: self, name: settings.self.name };
    return countsPredecessor(network.members, shard, process, report, (id) => network.isUp(id));
  }

  /** Whether this process and those to which it is connected are a quorum. */
  #reaches(electorate: Electorate): boolean {
    const { self, network } = this.#deps;
    return hasQuorum(electorate, (id) => id === self || network.isUp(id));
  }

  /** Returns the names of the connected voters. Ids decide, because an empty process can have the name of a voter. */
  #connectedOf(voters: readonly MemberId[]): string[] {
    const { self, settings, network } = this.#deps;
    const names = voters.flatMap(
      (id) => (id === self ? settings.self : network.connected.get(id))?.name ?? [],
    );
    return [...new Set(names)];
  }

  /** Returns the shard and its members, for the error of a call. */
  describe(): string {
    const { shard } = this.#deps;
    return `shard ${shard} (on ${this.status().copies?.join(', ') ?? 'unknown members'})`;
  }

  /** Resolves when no other thread reads the keys. */
  async close(): Promise<void> {
    this.events?.close();
    await Promise.all([this.#leaderReads.close(), this.saves.close()]);
  }

  /**
   * Passes this shard's part of the memory limit to native code. Until shard 0 has caught up, the shard may use the whole
   * limit. An older table could have fewer members, and a leader that used it would evict keys that fit.
   */
  #divideLimit(): void {
    const { machine, network } = this.#deps;
    const table = network.members?.placement ?? NO_TABLE;
    if (table !== this.#table) native.replicaDivideLimit(machine.id, partsOf(table));
    this.#table = table;
  }

  /** H3: a process takes the outcomes of its requests from the entries only while it follows the log closely. */
  #chooseOutcomes(): void {
    const { host, replicated, clock } = this.#deps;
    if (!host.applying) replicated.native.setGuest(clock.now(), this.isGuest);
  }

  get isGuest(): boolean {
    const { shard, host } = this.#deps;
    return shard !== 0 && !host.ready && !host.leads;
  }

  get seesRequests(): boolean {
    return this.events !== undefined;
  }

  beforeRequests(): void {
    this.events?.beforeRequests();
  }

  /** The log of a guest has outdated voters, so the Raft core cannot tell. */
  get isIsolated(): boolean {
    const { shard, host, network, reports } = this.#deps;
    if (host.ready || host.raft.holding.mayVote || network.members === undefined) return host.raft.isolated;
    if (network.isUp(host.raft.status().leader)) return false;
    // During a move, the row names the target, while the source still votes and can elect the next leader. The last report
    // names that source, but is outdated if the move has ended since. So a quorum by either of them counts.
    const row = { voters: votersOf({ ...network.members, members: membersOfRow(network.members, shard) }) };
    return !this.#reaches(row) && !this.#reaches(reports.get(shard) ?? row);
  }

  #failIfIsolated(): void {
    if (this.#deps.settings.failFast && this.isIsolated)
      this.#ownReads.expire(Number.POSITIVE_INFINITY, 'NO_QUORUM');
  }

  #proposal(from: MemberId, body: Buffer): void {
    const { host } = this.#deps;
    const session = host.proposal(from, body);
    if (session !== 0 && host.leads) this.#setGuest(from, session);
  }

  #setGuest(peer: MemberId, session: SessionId | undefined): void {
    if (this.#guests.get(peer) === session) return;
    if (session === undefined) this.#guests.delete(peer);
    else this.#guests.set(peer, session);
    this.#deps.machine.setGuests([...this.#guests.values()]);
  }

  #piece(from: MemberId, body: Buffer): void {
    const pieces = this.#pieces.get(from) ?? new Pieces();
    this.#pieces.set(from, pieces);
    const sent = pieces.add(decodePiece(body));
    if (sent?.isRead) this.#ownReads.received(sent);
    else if (sent !== undefined) {
      this.events?.noteApplied(sent.index);
      const { replicated, clock } = this.#deps;
      parsing(() => replicated.native.guestOutcomes(clock.now(), sent.key, sent.index, sent.outcomes));
    }
  }

  #sendReads(reads: Reads): boolean {
    const { shard, self, host, network } = this.#deps;
    const { leader } = host.raft.status();
    if (leader !== self)
      return network.hasCapacity(leader, 'bulk') && network.send(leader, 'bulk', encodeReads(shard, reads));
    // The outcomes could otherwise arrive before the caller has recorded that the reads are sent.
    this.#deps.clock.defer(() => this.#guard(() => this.#leaderReads.add(self, reads)));
    return true;
  }

  #sendOutcomes(to: MemberId, outcomes: SentOutcomes): void {
    if (to === this.#deps.self) this.#ownReads.received(outcomes);
    else this.#outbox.add(to, outcomes);
    this.#retryLater();
  }

  #retryLater(): void {
    if (!this.#outbox.isEmpty || this.#leaderReads.needsRetry)
      this.#retryAtMs = Math.min(this.#retryAtMs, this.#deps.clock.now() + RETRY_MS);
  }

  #guard(work: () => void): void {
    this.#deps.guard(() => {
      work();
      this.#deps.host.flush();
    });
  }
}
