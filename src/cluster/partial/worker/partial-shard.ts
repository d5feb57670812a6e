import { native } from '../../../native/addon.ts';
import { FrameKind } from '../../../net/codec/frame.ts';
import type { WorkerSettings } from '../../../options/open.ts';
import {
  electorateOf,
  membersOfRow,
  type PlacementTable,
  rowOf,
  votersOf,
} from '../../../raft/configuration.ts';
import { generationOf } from '../../../raft/partial/generation.ts';
import { hostingOf } from '../../../raft/partial/partial-hosting.ts';
import { type Electorate, hasQuorum } from '../../../raft/quorum.ts';
import type { Heartbeat, LogIndex, MemberId, Milliseconds, ReadState, Term } from '../../../raft/types.ts';
import { shardOfSlot } from '../../../requests/route.ts';
import type { SessionId } from '../../entry-payload.ts';
import type { LeaderReports } from '../../leader-reports.ts';
import type { Copying } from '../../partial-protocol.ts';
import type { DriverStatus, ToShard } from '../../protocol.ts';
import { type HooksDeps, ShardHooks } from '../../shard/hooks.ts';
import { parsing, type ReplicatedLog } from '../../shard/replicated-log.ts';
import type { ShardDriver } from '../../shard/shard-driver.ts';
import type { SnapshotState } from '../../snapshot/snapshot-store.ts';
import type { Network } from '../../transport.ts';
import { partsOf } from '../budgets.ts';
import { ShardEvents } from '../events/shard-events.ts';
import { countsPredecessor, replacesLostVote } from '../row-members.ts';
import { LeaderReads } from './leader-reads.ts';
import {
  decodePiece,
  decodeReads,
  encodeReads,
  Pieces,
  type Reads,
  type SentOutcomes,
  splitNonHostOutcomes,
} from './non-host-frames.ts';
import { Outbox } from './outbox.ts';
import { OwnReads } from './own-reads.ts';
import type { PartialModeMachine, PartialModePlatform } from './partial-machine.ts';
import type { PartialModeSnapshots } from './partial-snapshots.ts';
import { SaveRequests, type SaveRequestsDeps } from './save-requests.ts';
import { serveSave } from './saver.ts';
import { logEndOf, type SurvivorShard } from './survivor-shard.ts';

/** The retry interval for replies blocked by a full connection, which does not signal when it has room again. */
const RETRY_MS = 2;
const NO_TABLE: PlacementTable = [];

/** Dependencies of a {@link PartialModeShard}. */
export interface PartialModeShardDeps extends HooksDeps {
  readonly self: MemberId;
  /** Whether the process was restarted from an existing directory, and so has kept its id. */
  readonly restarted: boolean;
  readonly settings: Pick<WorkerSettings, 'self' | 'localSlots' | 'shards' | 'timeoutMs' | 'failFast'>;
  readonly driver: ShardDriver;
  readonly replicated: ReplicatedLog;
  readonly snapshots: PartialModeSnapshots;
  readonly store: SaveRequestsDeps['store'];
  /** Returns the hooks of all shards that are open in this process. */
  readonly allHooks: () => readonly ShardHooks[];
  readonly survivor: Pick<SurvivorShard, 'maintain'>;
  readonly network: Network;
  readonly reports: LeaderReports;
  readonly machine: PartialModeMachine;
  readonly platform: PartialModePlatform;
  readonly guardAndMaintain: (work: () => void) => void;
}

/**
 * The hooks of one shard under partial replication (rules H1 to H13). It decides whether this process hosts the
 * shard, and forwards its reads to the leader. On the leader, it also serves the non-hosts: the processes that do not
 * host the shard.
 */
export class PartialModeShard extends ShardHooks {
  override readonly seesEntries = true;
  /** Undefined for shard 0, which every process hosts. */
  readonly events: ShardEvents | undefined;
  readonly saves: SaveRequests;
  readonly #deps: PartialModeShardDeps;
  readonly #outbox: Outbox;
  readonly #leaderReads: LeaderReads;
  readonly #ownReads: OwnReads;
  /**
   * On the leader: the session of each process that does not host the shard. Such a process applies no entries, so the
   * leader must send it the results of its writes.
   */
  readonly #nonHosts = new Map<MemberId, SessionId>();
  readonly #pieces = new Map<MemberId, Pieces>();
  /** Whether the option `localKeys` names a key of this shard. */
  readonly #isPinned: boolean;
  readonly #unsaved = {
    bytes: 0,
    total: (): number => this.#shards.reduce((sum, one) => sum + one.#unsaved.bytes, 0),
  };
  /** The table from which the memory limit of the shard was computed. */
  #table: PlacementTable | undefined;
  /**
   * The end of the log at the last leader change. A former leader keeps sending write results up to this index to the
   * processes that do not host the shard, because sessions do not cache very large replies (rule X2).
   */
  #nonHostsUntil: LogIndex = 0;
  #appliedIndex: LogIndex = 0;
  #borrowers = 0;
  #isReadyReported = false;
  #hasBeenReady = false;
  #retryAtMs = Number.POSITIVE_INFINITY;

  constructor(deps: PartialModeShardDeps) {
    super(deps);
    const { shard, settings, driver, machine, network, clock, post } = deps;
    this.#deps = deps;
    this.#isPinned = (settings.localSlots ?? []).some((slot) => shardOfSlot(slot, settings.shards) === shard);
    this.#outbox = new Outbox(shard, network, (to) => this.events?.isLate(to) ?? false);
    this.#ownReads = new OwnReads({
      shard,
      clock,
      post,
      timeoutMs: settings.timeoutMs,
      send: (reads) => this.#sendReads(reads),
    });
    this.#leaderReads = new LeaderReads({
      raft: driver.raft,
      machine,
      clock,
      hasRoom: (to) => this.#outbox.hasRoom(to),
      send: (to, outcomes) => this.#sendOutcomes(to, outcomes),
      guardAndMaintain: (work) => this.#guardAndMaintain(work),
    });
    this.saves = new SaveRequests({ ...deps, unsaved: this.#unsaved });
    this.#divideLimit();
    const { wakeUps } = deps.platform;
    if (shard !== 0 && wakeUps !== undefined)
      this.events = new ShardEvents({ ...deps, wakeUps, shards: settings.shards, keyspace: machine.id });
    if (shard === 0) post({ type: 'hosting', shard, isHosted: true });
    else native.machineSetNonHosts(machine.id, []);
  }

  /** Whether any forwarded read is unanswered or still executing, or outcomes for other processes are still unsent. */
  override get hasPending(): boolean {
    return this.#ownReads.hasPending || this.#leaderReads.isBusy || !this.#outbox.isEmpty;
  }

  override get wakeAt(): Milliseconds {
    return Math.min(this.#ownReads.wakeAt, this.#retryAtMs);
  }

  /** Replicates the log if this process needs the shard, and otherwise drops the shard's data (H1, H7). */
  override maintain(): void {
    const { shard, settings, driver, network, snapshots, post } = this.#deps;
    this.#divideLimit();
    const isRecovering = this.#deps.survivor.maintain();
    if (shard === 0 || network.members === undefined) return;
    const isRequired = this.#isPinned || rowOf(network.members, shard).includes(settings.self.name);
    this.#hosting.want(isRequired || isRecovering || this.#borrowers > 0);
    driver.flush();
    this.#chooseOutcomes();
    this.events?.maintain();
    // `open()` waits only for the shards that this process must host, and for one whose stale keys may be gone (S8).
    const isReplacingKeys = this.hasKeys && !this.#hosting.hasState;
    if (!isRequired && !isReplacingKeys && !this.#isReadyReported && !this.events?.awaitsNews()) {
      post({ type: 'ready', shard });
      this.#isReadyReported = true;
    }
    if (this.#hosting.mayDrop && !this.#leaderReads.isBusy && !this.saves.isBusy) snapshots.drop();
  }

  /** A process stops being ready for a shard when it no longer replicates the log (H1). */
  override observeReadiness(): void {
    const hosting = this.#hosting;
    if (hosting.isOnRequest && (hosting.isDropped || !hosting.needsLog)) this.resetReadiness();
    else super.observeReadiness();
  }

  protected override postReadiness(): void {
    const { shard, post } = this.#deps;
    if (shard !== 0) post({ type: 'hosting', shard, isHosted: this.isReady });
    this.#hasBeenReady ||= this.isReady;
    super.postReadiness();
  }

  /** A shard can also be unready long after `open()`, when it moves back to this process. */
  override get mayDropStaleKeys(): boolean {
    const isAwaited = !this.#hasBeenReady && !this.#isReadyReported;
    return isAwaited && this.hasKeys && !this.#leaderReads.isBusy && !this.saves.isBusy;
  }

  override get hasKeys(): boolean {
    return !this.#hosting.isDropped;
  }

  override get mayUpload(): boolean {
    return this.hasKeys && super.mayUpload;
  }

  /**
   * After a drop, the keyspace is missing even the last applied entry, so a snapshot at that index is needed too. Older
   * snapshots are still rejected (H7).
   */
  override lacksEntry(index: LogIndex): boolean {
    return super.lacksEntry(this.#hosting.isDropped ? index + 1 : index);
  }

  /**
   * Whether the shard was recovered from quorum loss between two terms (H11). A recovery jumps to a higher range of
   * terms and indexes (a generation), and may lose acknowledged requests. The leader would wait forever for their
   * sequence numbers, so each process opens a new client session. With the old sessions abandoned, a snapshot of the
   * new generation may also overwrite applied entries. After the jump, indexes no longer show whether the recovered
   * data includes the last entry that was backed up.
   */
  override isNewGeneration(earlier: Term, later: Term): boolean {
    return generationOf(later) > generationOf(earlier);
  }

  override snapshotFields(): Pick<SnapshotState, 'isDropped'> {
    return { isDropped: this.#hosting.isDropped };
  }

  override onCallerMessage(message: ToShard): void {
    if (message.type === 'reads') this.#read(message.count, message.requests);
    else if (message.type === 'save') serveSave(this.#shards, message.port);
    else if (message.type === 'borrow') {
      this.#borrowers += message.change;
      this.maintain();
    }
  }

  get #hosting() {
    return hostingOf(this.#deps.raft);
  }

  get #shards(): PartialModeShard[] {
    return this.#deps.allHooks().filter((hooks) => hooks instanceof PartialModeShard);
  }

  /** Queues this process's reads for forwarding to the shard's leader. */
  #read(count: number, requests: Uint8Array): void {
    this.beforeRequests();
    this.#ownReads.add(count, requests);
    this.#failIfIsolated();
    this.#deps.driver.flush();
  }

  override frame(from: MemberId, kind: FrameKind, body: Buffer): boolean {
    if (this.events?.frame(from, kind, body) || this.saves.frame(from, kind, body)) return true;
    if (kind === FrameKind.propose) this.#setNonHost(from, undefined);
    if (kind === FrameKind.nonHostPropose) this.#proposal(from, body);
    else if (kind === FrameKind.reads) this.#leaderReads.add(from, decodeReads(body));
    else if (kind === FrameKind.outcomes) this.#piece(from, body);
    else return false;
    this.#deps.driver.flush();
    return true;
  }

  override peerUp(peer: MemberId): void {
    if (peer === this.#deps.driver.raft.status().leader) this.#ownReads.resend();
    this.events?.update();
    this.#deps.driver.flush();
  }

  override peerDown(peer: MemberId): void {
    this.#setNonHost(peer, undefined);
    this.#leaderReads.forget(peer);
    this.#outbox.clear(peer);
    this.#pieces.delete(peer);
    this.events?.peerDown(peer);
    this.saves.peerDown(peer);
    this.#failIfIsolated();
  }

  override tick(now: Milliseconds): void {
    const { driver, settings } = this.#deps;
    this.#retryAtMs = Number.POSITIVE_INFINITY;
    this.#outbox.flush();
    this.#leaderReads.advance([]);
    this.#failIfIsolated();
    if (now >= this.#ownReads.deadlineMs) {
      const { leader, silentMs } = driver.status();
      this.#ownReads.expire(now, leader === 0 || silentMs > settings.timeoutMs / 2 ? 'NO_QUORUM' : 'TIMEOUT');
    }
    this.#ownReads.tick(now);
    this.#retryLater();
  }

  /**
   * Sends an entry's results to the requesting processes that do not host the shard, and so do not apply the entry
   * themselves (H3).
   */
  override entryApplied(index: LogIndex): void {
    const { machine, replicated } = this.#deps;
    // Send invalidations before outcomes, so that a caller never reads a stale cache entry after its own write.
    this.events?.entryApplied(index);
    const collected = native.machineTakeNonHostOutcomes(machine.id);
    // A former leader stops sending write results to processes that do not host the shard once it passes
    // `#nonHostsUntil`, the end of its log at the last leader change. It also stops if a snapshot made it skip entries:
    // their results were never sent, and later results would hide that gap from the receivers.
    const isOver =
      !this.#deps.driver.leads && (index > this.#nonHostsUntil || index !== this.#appliedIndex + 1);
    this.#appliedIndex = index;
    if (isOver) for (const nonHost of [...this.#nonHosts.keys()]) this.#setNonHost(nonHost, undefined);
    if (collected === null) return;
    const bySession = splitNonHostOutcomes(collected);
    for (const [to, key] of this.#nonHosts) {
      const outcomes = bySession.get(key);
      if (outcomes !== undefined && !this.#outbox.add(to, { isRead: false, key, index, outcomes }))
        replicated.native.refuse(to);
    }
    this.#retryLater();
  }

  override heard(message: Heartbeat, now: Milliseconds): void {
    super.heard(message, now);
    this.events?.noteApplied(message.commit);
    // A process that does not host the shard applies no entries, so only heartbeats tell it that a new leader is up.
    if (this.isNonHost) this.#deps.driver.observer.applied(message.term, now, false);
  }

  override advanced(reads: readonly ReadState[]): void {
    this.#chooseOutcomes();
    this.#leaderReads.advance(reads);
    this.saves.advanced(reads);
    this.#retryLater();
  }

  override leaderChanged(): void {
    this.#nonHostsUntil = this.#deps.driver.raft.status().lastIndex;
    this.#leaderReads.leaderChanged();
    this.events?.update();
    this.#ownReads.resend();
  }

  override status(): Partial<DriverStatus> {
    const { driver, network, snapshots } = this.#deps;
    const hosting = this.#hosting;
    return {
      ...this.#membersStatus(),
      awaitsMove: this.awaitsMove,
      isEligible: hosting.mayVote || (hosting.hasLog && network.isUp(driver.raft.leader)),
      logEnd: logEndOf(driver),
      attempts: snapshots.attempts,
      ...(driver.leads && { copying: this.#copying() }),
    };
  }

  #copying(): Copying[] {
    const { raft, network, snapshots } = this.#deps;
    const { commit } = raft.status();
    return raft
      .followers()
      .filter(({ id, votes }) => !votes && network.connected.get(id)?.peerKind !== 'replica')
      .map(({ id, match }) => snapshots.copyingOf(id, Math.max(0, commit - match)));
  }

  /**
   * Returns the shard's membership status. If this process does not host the shard, its own log is outdated, so it
   * uses the leader's reports instead.
   */
  #membersStatus(): Partial<DriverStatus> {
    const { shard, driver, reports, network } = this.#deps;
    const { members } = driver.raft;
    const hosting = this.#hosting;
    const isLacked = hosting.isWanted === false && !hosting.mayVote;
    if (hosting.mayVote || driver.isReady) {
      const voters = electorateOf(members.configuration);
      const named = [...members.configuration.members, ...(network.members?.members ?? [])];
      const copies = voters.flatMap((voter) => named.find(({ id }) => id === voter)?.name ?? []);
      const memory = this.#deps.machine.memory() ?? undefined;
      return {
        isHosted: driver.isReady,
        copies: [...new Set(copies)],
        connectedVoters: this.#connectedOf(voters),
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
      isHosted: false,
      voters,
      joint,
      revision,
      copies,
      connectedVoters: voters.length === 0 ? undefined : this.#connectedOf(voters),
      usedBytes,
      isReady: isLacked || this.#isReadyReported,
      hasMajority: !this.isIsolated,
    };
  }

  /**
   * Whether this process must wait for a membership change to remove a lost voter from the shard (see
   * `ShardVoteState.awaitsMove`). False if the shard cannot elect a leader, because the change could never finish.
   */
  get awaitsMove(): boolean {
    const { shard, self, restarted, settings, network, reports } = this.#deps;
    if (shard === 0 || network.members === undefined) return false;
    const report = reports.get(shard);
    if (reports.isSilent(shard) && !this.#reaches(report ?? { voters: [] })) return false;
    // A joint configuration does not name its outgoing voters, so this process cannot tell whether it is replacing one
    // of them. Waiting just in case normally costs one round trip. A stuck change must not block ordinary restarts, so
    // wait only if this process started without data and the leader's report is recent.
    const mayBeSuccessor = !restarted && report !== undefined && !reports.isSilent(shard);
    if (mayBeSuccessor && replacesLostVote(network.members, report)) return true;
    const process = { id: self, name: settings.self.name };
    // A new process can catch up in shard 0 before it has connected to the move's target, and before the copying begins.
    const mayBeRunning = (id: MemberId) => network.isUp(id) || reports.isStarting;
    return countsPredecessor(network.members, shard, process, report, mayBeRunning);
  }

  /** Whether this process and those to which it is connected are a quorum. */
  #reaches(electorate: Electorate): boolean {
    const { self, network } = this.#deps;
    return hasQuorum(electorate, (id) => id === self || network.isUp(id));
  }

  /** Returns the names of the connected voters. Matches by id, because a new, empty process can have a voter's name. */
  #connectedOf(voters: readonly MemberId[]): string[] {
    const { self, settings, network } = this.#deps;
    const names = voters.flatMap(
      (id) => (id === self ? settings.self : network.connected.get(id))?.name ?? [],
    );
    return [...new Set(names)];
  }

  /** Names the shard and its members, for error messages. */
  override describe(): string {
    const { shard } = this.#deps;
    return `shard ${shard} (on ${this.#membersStatus().copies?.join(', ') ?? 'unknown members'})`;
  }

  override async close(): Promise<void> {
    this.events?.close();
    await Promise.all([this.#leaderReads.close(), this.saves.close()]);
  }

  /**
   * Passes this shard's share of the memory limit to native code. Until shard 0 has caught up, the shard may use the
   * whole limit: an older table could have fewer members, and a leader using it would evict keys unnecessarily.
   */
  #divideLimit(): void {
    const { machine, network } = this.#deps;
    const table = network.members?.placement ?? NO_TABLE;
    if (table !== this.#table) native.machineDivideLimit(machine.id, partsOf(table));
    this.#table = table;
  }

  /**
   * Chooses where this process gets its requests' outcomes: from its own log while it is caught up, and otherwise from
   * the leader (H3).
   */
  #chooseOutcomes(): void {
    const { driver, replicated, clock } = this.#deps;
    if (!driver.applying) replicated.native.setNonHost(clock.now(), this.isNonHost);
  }

  get isNonHost(): boolean {
    const { shard, driver } = this.#deps;
    return shard !== 0 && !driver.isReady && !driver.leads;
  }

  override get seesRequests(): boolean {
    return this.events !== undefined;
  }

  override beforeRequests(): void {
    this.events?.beforeRequests();
  }

  /**
   * Whether neither a leader nor a quorum is reachable. If this process does not host the shard, its log has outdated
   * voters, so its Raft core cannot tell.
   */
  override get isIsolated(): boolean {
    const { shard, driver, network, reports } = this.#deps;
    if (driver.isReady || driver.raft.mayVote || network.members === undefined) return driver.raft.isolated;
    if (network.isUp(driver.raft.status().leader)) return false;
    // While a shard moves between members, the placement table names the target, while the source still votes and can
    // help elect the next leader. The last report names the source, but is stale if the move has finished since. So a
    // quorum of either set counts.
    const row = { voters: votersOf({ ...network.members, members: membersOfRow(network.members, shard) }) };
    return !this.#reaches(row) && !this.#reaches(reports.get(shard) ?? row);
  }

  #failIfIsolated(): void {
    if (this.#deps.settings.failFast && this.isIsolated)
      this.#ownReads.expire(Number.POSITIVE_INFINITY, 'NO_QUORUM');
  }

  #proposal(from: MemberId, body: Buffer): void {
    const { driver } = this.#deps;
    const session = driver.proposal(from, body);
    if (session !== 0 && driver.leads) this.#setNonHost(from, session);
  }

  #setNonHost(peer: MemberId, session: SessionId | undefined): void {
    if (this.#nonHosts.get(peer) === session) return;
    if (session === undefined) this.#nonHosts.delete(peer);
    else this.#nonHosts.set(peer, session);
    native.machineSetNonHosts(this.#deps.machine.id, [...this.#nonHosts.values()]);
  }

  #piece(from: MemberId, body: Buffer): void {
    const pieces = this.#pieces.getOrInsertComputed(from, () => new Pieces());
    const sent = pieces.add(decodePiece(body));
    if (sent?.isRead) this.#ownReads.received(sent);
    else if (sent !== undefined) {
      this.events?.noteApplied(sent.index);
      const { replicated, clock } = this.#deps;
      parsing(() => replicated.native.nonHostOutcomes(clock.now(), sent.key, sent.index, sent.outcomes));
    }
  }

  #sendReads(reads: Reads): boolean {
    const { shard, self, driver, network } = this.#deps;
    const { leader } = driver.raft.status();
    if (leader !== self)
      return network.hasCapacity(leader, 'bulk') && network.send(leader, 'bulk', encodeReads(shard, reads));
    // Defer a read sent to this process itself, or its outcomes could arrive before the caller has marked it as sent.
    this.#deps.clock.defer(() => this.#guardAndMaintain(() => this.#leaderReads.add(self, reads)));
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

  #guardAndMaintain(work: () => void): void {
    this.#deps.guardAndMaintain(() => {
      work();
      this.#deps.driver.flush();
    });
  }
}
