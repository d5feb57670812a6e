/**
 * Runs the shards of a process. Opens them once the cluster exists, drives their ticks, and routes messages from the
 * application and from peers to them.
 */

import { HoldfastError, protocolError } from '../../base/errors.ts';
import { codeOf } from '../../base/kinds.ts';
import { delay } from '../../base/wait.ts';
import type { DiskThread } from '../../disk/disk-thread.ts';
import type { SettledTerms } from '../../disk/identity.ts';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.ts';
import { settingsStateOf } from '../../engine/settings.ts';
import type { NativeLaneSocket } from '../../native/addon.ts';
import { FrameKind } from '../../net/codec/frame.ts';
import { decodeSnapshotOffer } from '../../net/codec/snapshot-codec.ts';
import type { SettingsState } from '../../options/settings.ts';
import { type Configuration, electorateOf } from '../../raft/configuration.ts';
import { InvariantError } from '../../raft/invariant.ts';
import type { MemberId, Message } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { diskStallOf } from '../../status/disk-stall.ts';
import type { Work } from '../../status/progress.ts';
import { Backups } from '../backup/backups.ts';
import { decodeDigestReport } from '../comparison.ts';
import { advanceReplacements, damageOf } from '../damage/replacement.ts';
import { isDamage } from '../damage/rescue.ts';
import { failureOf } from '../failure.ts';
import { transfereeOf } from '../followers.ts';
import { LeaderReports } from '../leader-reports.ts';
import { firstLedBy } from '../members/bootstrap.ts';
import { diagnoseSilentActive } from '../members/remedy.ts';
import type {
  Bootstrapped,
  DriverStatus,
  Failure,
  Fault,
  FromWorker,
  OpenedStatus,
  PeerInfo,
  PostFromShard,
  ShardReport,
  ToShard,
  WorkerSetup,
} from '../protocol.ts';
import type { RollCallShard } from '../roll-call/roll-call.ts';
import { Alarm } from '../shard/alarm.ts';
import type { Platform } from '../shard/platform.ts';
import type { ReplicatedLog } from '../shard/replicated-log.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import { CommitPages, type PageOffer } from '../sharing/commit-pages.ts';
import { Lanes } from '../sharing/lanes.ts';
import type { KeptShard } from '../sharing/promotion.ts';
import { LogBudget } from '../snapshot/log-budget.ts';
import type { Network } from '../transport.ts';
import type { Backlog } from './catch-up.ts';
import { diskOptionsOf } from './disk-options.ts';
import { DiskWaits } from './disk-waits.ts';
import { LogDebug } from './log-debug.ts';
import { LogDriver } from './log-driver.ts';
import { type OpenedShard, openShard } from './open-shard.ts';
import { settingsStatusOf } from './settings-status.ts';
import { replayOf, shardStatusOf, storedOf, syncsFirst } from './shard-status.ts';

/**
 * If `Clock.now` gains this much between two ticks on `Clock.awake`, which stops during sleep, the system was
 * suspended.
 */
const SUSPENDED_MS = 500;
/** How often {@link ShardSet.drain} checks whether it is done. */
const DRAIN_POLL_MS = 5;

/** The messages that a healthy shard receives constantly. They do not trigger a maintenance pass. */
const ROUTINE: ReadonlySet<Message['type']> = new Set([
  'heartbeat',
  'heartbeatReply',
  'leaseGrant',
  'readIndex',
  'readIndexReply',
]);

/** The state that a stopped `ShardSet` passes to its replacement when the directory lock is acquired or released. */
export interface Suspended {
  /** The in-memory state and pending calls of each shard, indexed by shard. */
  readonly kept: readonly KeptShard[];
  /** Provides the existing native logs, which hold the sessions, and the existing disk thread. */
  readonly platform: Pick<Platform, 'knownRuns' | 'logs' | 'disk'>;
}

/** All shards of a process. */
export class ShardSet {
  /**
   * Why this replica could not start running from its data directory after acquiring the directory lock. Cleared when a
   * peer connects.
   */
  promotionFailure: string | undefined;
  readonly alarm: Alarm;
  readonly logDriver: LogDriver;
  readonly disk: DiskThread;
  readonly backups: Backups;
  readonly #setup: WorkerSetup;
  readonly #network: Network;
  readonly #post: PostFromShard;
  readonly #reports: LeaderReports;
  readonly #budget: LogBudget;
  readonly #pages: CommitPages;
  readonly #lanes: Lanes;
  readonly #shards = new Map<ShardId, OpenedShard>();
  /** For each shard that is being opened: samples how far it has come. */
  readonly #opening = new Map<ShardId, () => Work>();
  readonly #onFault: (failure: Failure) => void;
  /** Messages that arrived before all shards were open. Undefined afterwards. */
  #earlyMessages: (() => void)[] | undefined = [];
  #starting: Promise<void> = Promise.resolve();
  #stopping = false;
  #faulted = false;
  /** Why the keys may match no log index since the fault. */
  #whyKeysUntrusted: string | undefined;
  readonly #diskWaits: DiskWaits;
  /** `Clock.now` minus `Clock.awake`, as of the last tick. An increase means that the system was suspended. */
  #clockGapMs: number;
  readonly #platform: Platform;

  /** @param onFault - Called once, before the application thread is notified, which may end the process. */
  constructor(
    setup: WorkerSetup,
    network: Network,
    post: PostFromShard,
    onFault: (failure: Failure) => void,
    platform: Platform,
  ) {
    this.#setup = setup;
    this.#network = network;
    this.#post = post;
    this.#onFault = onFault;
    this.#platform = platform;
    this.#reports = new LeaderReports(platform.clock);
    const { snapshotLogBytes, dir } = setup.settings;
    this.#budget = new LogBudget(snapshotLogBytes, setup.shards.length, dir !== undefined);
    this.alarm = new Alarm(
      platform.clock,
      (maintains) => this.#guard(() => this.#tick(maintains)),
      () => this.#isResting,
    );
    const logs = platform.logs(setup.shards[0]?.keyspace);
    this.logDriver = new LogDriver({
      logs,
      debug: platform.debug && new LogDebug(logs, platform.debug, (id) => network.connected.get(id)?.name),
      clock: platform.clock,
      network,
      alarm: this.alarm,
      timeoutMs: setup.settings.timeoutMs,
      hasLanes: () => this.#lanes.isUsed,
      hasBorrower: () => this.#hasBorrower,
      driver: (shard) => this.driver(shard),
      fail: (error) => this.fault(failureOf(error)),
    });
    this.disk = platform.disk(diskOptionsOf(setup, post));
    this.#diskWaits = new DiskWaits({ dir, disk: this.disk, network, post, debug: platform.debug });
    this.backups = new Backups({
      ...platform,
      settings: setup.settings,
      runId: setup.runId,
      network,
      settingsState: () => this.#settingsState(),
      emit: (event) => post({ type: 'event', event }),
      fault: (failure) => this.fault(failure),
      guard: (work) => this.#guard(work),
    });
    const { clock, debug } = platform;
    const drivers = () => [...this.#shards.values()].map(({ driver }) => driver);
    const { alarm, logDriver, disk } = this;
    this.#lanes = new Lanes({ logDriver, disk, network, clock, debug, drivers });
    this.#pages = new CommitPages({ setup, network, clock, debug, drivers, alarm, lanes: this.#lanes });
    this.#clockGapMs = this.#clockGap().most;
  }

  get #hasBorrower(): boolean {
    const isPossible = this.#platform.lendsLogs === true && this.disk.isRunning;
    return isPossible && this.#lanes.count === this.#network.connected.size;
  }

  /**
   * Opens the shards once this process belongs to a cluster. Called once. An error faults the store.
   *
   * @param kept - The per-shard result of {@link suspend} on the previous worker of this process.
   */
  begin(bootstrapped: Bootstrapped, kept: readonly KeptShard[] = []): Promise<void> {
    this.#starting = this.#begin(bootstrapped, kept).catch((error) => this.fault(failureOf(error)));
    return this.#starting;
  }

  async #begin(bootstrapped: Bootstrapped, kept: readonly KeptShard[]): Promise<void> {
    const { bootstrap, self, restarted } = bootstrapped;
    this.backups.bootstrapped(bootstrapped);
    // Other threads read the logs and load the snapshots, so several shards are opened concurrently. They are added to
    // `#shards` in shard order, even after a fault, because `stop` has to close them.
    const { parallelism = 1 } = this.#platform;
    const opening = new Map<ShardId, Promise<OpenedShard | undefined>>();
    for (const parts of this.#setup.shards) {
      const open = () => this.#open(parts, bootstrapped, kept[parts.shard]);
      const predecessor = opening.get(parts.shard - parallelism);
      opening.set(parts.shard, predecessor === undefined ? open() : predecessor.then(open));
    }
    for (const [shard, pending] of opening) {
      const opened = await pending;
      if (opened !== undefined) this.#shards.set(shard, opened);
    }
    if (this.#stopping || this.#faulted) return;
    const admission = this.backups.loaded(bootstrapped, kept.length > 0);
    if (admission !== undefined && (!(await admission) || this.#stopping || this.#faulted)) return;
    // A new Raft core assumes that all voters are connected, and has missed all connection events so far.
    for (const { driver } of this.#shards.values()) {
      const voters = electorateOf(driver.raft.members.configuration);
      for (const id of voters) if (id !== self && !this.#network.isUp(id)) driver.peerDown(id);
      for (const id of this.#network.connected.keys()) driver.peerUp(id);
    }
    if (!restarted) for (const shard of firstLedBy(self, bootstrap)) this.driver(shard)?.campaign();
    // Flush each driver before the native logs start, because that tells its log which events the driver wants to see.
    for (const { driver } of this.#shards.values()) driver.flush();
    this.logDriver.start();
    const early = this.#earlyMessages ?? [];
    this.#earlyMessages = undefined;
    for (const deliver of early) deliver();
    this.alarm.start();
    this.backups.uploads?.start();
  }

  /** Opens one shard. Returns undefined if the store is stopping or faulted. An error faults the store. */
  async #open(
    parts: WorkerSetup['shards'][number],
    bootstrapped: Bootstrapped,
    kept: KeptShard | undefined,
  ): Promise<OpenedShard | undefined> {
    if (this.#stopping || this.#faulted) return undefined;
    try {
      return await openShard({
        ...parts,
        ...bootstrapped,
        kept,
        setup: this.#setup,
        network: this.#network,
        platform: this.#platform,
        post: (message) => this.#post(this.#located(message)),
        alarm: this.alarm,
        logDriver: this.logDriver,
        disk: this.disk,
        budget: this.#budget,
        allHooks: () => [...this.#shards.values()].map(({ driver }) => driver.hooks),
        reports: this.#reports,
        backups: this.backups,
        onStep: (sample) => this.#opening.set(parts.shard, sample),
        fault: (failure) => this.fault(failure),
        guardAndMaintain: (work) => this.#guardAndMaintain(work),
        guardEntry: (work) => {
          this.alarm.maintainAfterTraffic();
          this.#guard(work);
        },
      });
    } catch (error) {
      this.fault(failureOf(error));
      return undefined;
    } finally {
      this.#opening.delete(parts.shard);
    }
  }

  /**
   * Handles a message from a calling thread, or queues it until the shards are open. It must not be dropped: both
   * threads match reads to replies by counting, so every later reply would reach the wrong caller.
   */
  onCallerMessage(message: ToShard): void {
    if (this.#earlyMessages !== undefined) {
      this.#earlyMessages.push(() => this.onCallerMessage(message));
      return;
    }
    const driver = this.driver(message.shard);
    if (driver === undefined) return;
    if (message.type !== 'barrier') this.alarm.maintainSoon();
    this.#guard(() => {
      this.logDriver.reclaim('caller');
      // Send before cancelling: a blocking pop with a 1 ms timeout must still get an element that is already there.
      if (message.type === 'withdraw')
        this.logDriver.afterRequests(() => driver.withdraw(message.caller, message.ids));
      else if (message.type === 'barrier') driver.barrier();
      else if (message.type === 'compact') this.#shards.get(message.shard)?.snapshots?.request();
      else driver.hooks.onCallerMessage(message);
    });
  }

  /** Handles a Raft message. */
  message(shard: ShardId, message: Message): void {
    if (!ROUTINE.has(message.type)) this.alarm.maintainSoon();
    this.#guard(() => {
      const isHeartbeat = message.type === 'heartbeat' || message.type === 'heartbeatReply';
      this.logDriver.reclaim(isHeartbeat ? 'heartbeat' : 'frame');
      this.driver(shard)?.message(message);
    });
  }

  /**
   * Handles a shard frame that is not a Raft message. Before the shards are open, only snapshot offers are queued:
   * other frames are soon resent, but a leader waits a long time for the reply to an offer. Throws `PROTOCOL` if the
   * frame is malformed.
   */
  frame(from: MemberId, kind: FrameKind, shard: ShardId, body: Buffer): void {
    if (this.#earlyMessages !== undefined) {
      if (kind !== FrameKind.snapshotOffer) return;
      // Validate now. On deferred delivery, a malformed offer would fault the store instead of closing its connection.
      if (this.#setup.shards.every((one) => one.shard !== shard)) unknownShard(shard);
      decodeSnapshotOffer(body);
      const own = Buffer.from(body);
      this.#earlyMessages.push(() => this.frame(from, kind, shard, own));
      return;
    }
    this.#guardAndMaintain(() => {
      const opened = this.#shards.get(shard) ?? unknownShard(shard);
      if (opened.driver.hooks.frame(from, kind, body)) return;
      if (kind === FrameKind.proposeReply) opened.driver.refused(from);
      else if (kind === FrameKind.propose) opened.driver.proposal(from, body);
      else if (kind === FrameKind.digest) opened.driver.onDigestReport(from, decodeDigestReport(body));
      else opened.snapshots.frame(from, kind, body);
    });
  }

  /** Returns the commit pages for a standby, or undefined if the shards have stopped (rule F9). */
  offerPages(): PageOffer | undefined {
    let offer: PageOffer | undefined;
    this.#guardAndMaintain(() => {
      if (!this.#stopping) offer = this.#pages.offer();
    });
    return offer;
  }

  /** Keeps a connection on which {@link offerPages} has replied, as the standby's lane (rule G13). */
  acceptLane(socketOf: () => NativeLaneSocket): void {
    this.#guard(() => {
      if (!this.#stopping) this.#lanes.accept(socketOf);
    });
  }

  /** See {@link Network.fence}. */
  fenceLane(peer: MemberId): void {
    this.#guard(() => this.#lanes.fence(peer));
  }

  /** The connections to a peer are established. */
  up(peer: MemberId): void {
    this.promotionFailure = undefined;
    this.#guardAndMaintain(() => {
      for (const { driver } of this.#shards.values()) {
        driver.peerUp(peer);
        driver.hooks.peerUp(peer);
      }
    });
  }

  /** The connections to a peer are closed. */
  down(peer: MemberId): void {
    this.#guardAndMaintain(() => {
      this.#lanes.down(peer);
      for (const { driver, snapshots } of this.#shards.values()) {
        snapshots.peerDown(peer);
        driver.peerDown(peer);
        driver.hooks.peerDown(peer);
      }
    });
  }

  /**
   * Starts a leadership transfer if this peer leads the shard, and returns whether it started. Without `to`, picks the
   * voter that could serve soonest.
   */
  transfer(shard: ShardId, to: MemberId | undefined, reason?: string): boolean {
    let hasBegun = false;
    this.#guardAndMaintain(() => {
      const driver = this.driver(shard);
      const target = to ?? (driver && this.#transfereeOf(driver));
      hasBegun = target !== undefined && driver?.transfer(target, reason) === true;
    });
    return hasBegun;
  }

  /** Changes the membership, the cluster version or the leader of shard 0, if this process leads shard 0. */
  change(request: MemberRequest): MemberReply {
    try {
      return this.#change(request);
    } catch (error) {
      // Most errors are just refusals for the operator. But after a broken invariant, the Raft core must not be reused.
      if (error instanceof InvariantError || codeOf(error) === 'FAULTED') this.fault(failureOf(error));
      throw error;
    }
  }

  #change(request: MemberRequest): MemberReply {
    const first = this.#shards.get(0);
    if (first === undefined) throw new HoldfastError('NOT_READY', 'shard 0 is not open');
    this.alarm.maintainSoon();
    if (request.action === 'transfer') {
      const to = first.driver.raft.members.configuration.members.find(({ name }) => name === request.name);
      if (to !== undefined && first.driver.transfer(to.id)) return { done: true };
      return { done: false, reason: `${request.name} cannot become the leader now` };
    }
    return request.action === 'upgrade'
      ? first.versions.upgrade(request.without)
      : first.members.request(request);
  }

  /** Makes this process the sole voter of all shards. It must already be disconnected from the old cluster. */
  recover(configuration: Configuration): void {
    this.#reports.clear();
    this.#guardAndMaintain(() => {
      for (const { members } of this.#shards.values()) members.recover(configuration);
    });
  }

  /**
   * Returns the view of a shard that a roll call (the unanimous election after a majority loss) needs, or undefined
   * until all shards are open.
   */
  rollCallShard(shard: ShardId): RollCallShard | undefined {
    const opened = this.#earlyMessages === undefined ? this.#shards.get(shard) : undefined;
    if (opened === undefined) return undefined;
    const { driver, members } = opened;
    const { position, leader, electionTimeoutMs } = driver.raft;
    return {
      position: this.#stopping || this.#faulted ? undefined : position,
      leader,
      electionTimeoutMs,
      voterAddresses: driver.raft.members.configuration.members.flatMap(({ id, address }) =>
        id === 0 ? [] : address,
      ),
      vote: (term) => this.#guardAndMaintain(() => driver.endGenerations(term)),
      win: () => this.#guardAndMaintain(() => members.winRollCall()),
    };
  }

  /** Returns the state of all shards. */
  status(): readonly DriverStatus[] {
    this.logDriver.reclaim('status');
    return [...this.#shards.values()].map((shard) => this.#stateOf(shard));
  }

  /** Samples the work that a start, of this process or another one, may have to wait for (rule S7). */
  work(statuses: readonly DriverStatus[], isOpening: boolean): Work[] {
    const ofOpened = statuses.flatMap((status) => {
      const opened = this.#shards.get(status.shard);
      const leaderCommit = this.#leaderReport(status)?.commit ?? 0;
      return opened ? [opened.snapshots.work, replayOf(opened, status, { leaderCommit, isOpening })] : [];
    });
    const ofOpening = [...this.#opening.values()].map((sample) => sample());
    return [this.backups.restore.work, ...ofOpening, ...ofOpened].filter((work) => work !== undefined);
  }

  /** Returns the backlogs of the shards that this process reads from its own memory. */
  backlogs(statuses: readonly DriverStatus[]): Backlog[] {
    return statuses.flatMap((status) => {
      const { shard, applied } = status;
      const commit = Math.max(status.commit, this.#leaderReport(status)?.commit ?? 0);
      return this.#shards.get(shard)?.driver.isReady && applied < commit ? { shard, applied, commit } : [];
    });
  }

  #stateOf({ driver, members, versions }: OpenedShard): DriverStatus {
    const status = { ...driver.status(), ...members.status() };
    const report = this.#reports.get(status.shard);
    // A closing process waits until every shard has committed the membership change (numbered by `revision`) that marks
    // it as leaving. While it is still loading a snapshot, its own log would show that change only much later, so also
    // accept the revision that the leader reports.
    if (!status.isReady) status.revision = Math.max(status.revision, report?.revision ?? 0);
    const own = driver.raft.followers().map(({ id, match }) => [id, match] as const);
    return {
      ...status,
      version: versions.status(),
      diskWait: this.#diskWaits.own,
      matches: this.#leaderReport(status)?.matches ?? own,
      backup: this.backups.uploads?.statusOf(status.shard),
      ...driver.hooks.status(),
    };
  }

  /**
   * Returns the latest status report from the shard's leader in this term, or undefined if this process is that leader.
   * A leader also receives its own reports, and if it built new ones from them, their values would never change.
   */
  #leaderReport({
    shard,
    role,
    term,
  }: Pick<DriverStatus, 'shard' | 'role' | 'term'>): ShardReport | undefined {
    const report = this.#reports.get(shard);
    return role !== 'leader' && report?.term === term ? report : undefined;
  }

  /** Returns the part of the public status that comes from the shards, or undefined until they are open. */
  openedStatus(peers: readonly PeerInfo[]): OpenedStatus | undefined {
    this.logDriver.reclaim('status');
    const opened = [...this.#shards.values()].map((shard) => [shard, this.#stateOf(shard)] as const);
    const first = opened[0]?.[1];
    if (first === undefined) return undefined;
    const { id, version, moves = [], storedTable } = first;
    const hasSynced = ([peer]: [MemberId, number]) =>
      peer === id ? syncsFirst(this.#setup.settings) : this.#network.connected.get(peer)?.syncsFirst;
    const shards = opened.map(([shard, state]) => {
      const synced = storedOf(state, this.#leaderReport(state)).filter(hasSynced);
      return shardStatusOf(shard, state, {
        synced,
        peers,
        whyNoCommitPage: this.#pages.whyNone(shard.driver),
      });
    });
    const settings = settingsStatusOf(this.#setup, this.#settingsState());
    return { id, shards, version, backup: this.backups.uploads?.status(), moves, storedTable, ...settings };
  }

  /** Undefined until shard 0 has caught up, because its log may change the settings. */
  #settingsState(): SettingsState | undefined {
    const { shards, settings } = this.#setup;
    if (!this.driver(0)?.isReady) return undefined;
    return settingsStateOf(shards[0]?.keyspace ?? 0, settings.givenSettings);
  }

  /** Records another process's report on the shards that it leads. */
  reported(reports: readonly ShardReport[]): void {
    this.#reports.add(reports);
    for (const { shard, term, isResigning = false } of reports)
      this.driver(shard)?.observer.announced(term, isResigning);
    this.driver(0)?.hooks.reported();
  }

  /**
   * Gives back the read leases, transfers leadership of all shards, and waits for pending requests. The caller enforces
   * the timeout.
   */
  async drain(): Promise<void> {
    const drivers = [...this.#shards.values()].map(({ driver }) => driver);
    const over = () => this.#faulted || this.#stopping;
    const isBusy = ({ driver }: OpenedShard) =>
      driver.hasPending || driver.hooks.hasPending || this.#transfereeOf(driver) !== undefined;
    const busy = () => !over() && [...this.#shards.values()].some(isBusy);
    this.#guard(() => this.logDriver.takeRequests());
    this.backups.beginClose();
    this.endReadLeases();
    while (busy()) {
      for (const driver of drivers) this.#transferLeadership(driver);
      await delay(this.#platform.clock, DRAIN_POLL_MS);
    }
  }

  /** See `WorkerCalls.replaceDamage`. */
  replaceDamage(isFirst: boolean): Work[] {
    if (this.#faulted) return [];
    return advanceReplacements([...this.#shards.values()], {
      isFirst,
      isDiskHung: this.#diskWaits.own === 'hung',
      isAlone: this.#network.members?.members.length === 1,
      wake: () => this.alarm.maintainSoon(),
    });
  }

  /** After a fault: frees the keys for the snapshots of a rescue, or throws if they cannot be trusted (rule S11). */
  prepareRescue(): void {
    if (this.#whyKeysUntrusted !== undefined) throw new HoldfastError('FAULTED', this.#whyKeysUntrusted);
    for (const { snapshots } of this.#shards.values()) void snapshots.close();
  }

  /** Why the next start may refuse the directory. */
  get damage(): string | undefined {
    return [...this.#shards.values()].map(damageOf).find(Boolean);
  }

  /** Returns why the last snapshot transfer to a process has failed, if it still needs one. */
  transferFailure(to: MemberId): string | undefined {
    return [...this.#shards.values()]
      .map(({ snapshots }) => snapshots.refusals.get(to)?.reason)
      .find(Boolean);
  }

  /** Transfers the leadership of each shard that another member can lead. Gives up after `timeoutMs`. */
  async transferAll(timeoutMs: number): Promise<void> {
    const { clock } = this.#platform;
    const deadlineMs = clock.now() + timeoutMs;
    // A sole voter transfers nothing, and will see the next leader as a standby.
    for (const { driver } of this.#shards.values())
      if (driver.leads) driver.observer.announced(driver.raft.term, true);
    while (!this.#faulted && clock.now() < deadlineMs) {
      const led = [...this.#shards.values()].filter(({ driver }) => this.#transfereeOf(driver) !== undefined);
      if (led.length === 0) return;
      for (const { driver } of led) this.#transferLeadership(driver);
      await delay(clock, DRAIN_POLL_MS);
    }
  }

  /**
   * Returns the transfer target for a shard that this process leads. Skips voters that are also closing, because they
   * would hand the shard straight back. Peers that all get SIGTERM together would then hold hundreds of elections until
   * their timeouts expire. Also skips voters that could not store their own vote.
   */
  #transfereeOf(driver: ShardDriver): MemberId | undefined {
    if (!driver.leads) return undefined;
    return transfereeOf(driver.raft, (id) => {
      const { isClosing, diskWait } = this.#network.connected.get(id)?.report ?? {};
      return !isClosing && !diskStallOf(diskWait);
    });
  }

  #transferLeadership(driver: ShardDriver): void {
    const transferee = this.#transfereeOf(driver);
    if (transferee !== undefined)
      this.#guard(() => driver.transfer(transferee, 'it is closing or handing over'));
  }

  /**
   * Stops all shards between two entries, so that a new worker can continue with their in-memory state and pending
   * calls (rules W3, W4). The caller must have closed all connections. Resolves to undefined after a fault.
   */
  async suspend(): Promise<Suspended | undefined> {
    await this.#starting;
    await this.backups.close();
    const shards = [...this.#shards.values()];
    // An accepted snapshot keeps loading after its sender disconnects. Until it is done, the keys match no log index.
    while (!this.#faulted && shards.some(({ snapshots }) => snapshots.isReceiving))
      await delay(this.#platform.clock, DRAIN_POLL_MS);
    await Promise.all(shards.map(({ driver }) => driver.holdApply()));
    this.#guard(() => this.logDriver.handOver());
    if (this.#faulted) return undefined;
    // This also ends a running `drain`, which would wait forever for calls that are moving to the next worker.
    this.#stopping = true;
    this.alarm.stop();
    this.#pages.close();
    this.#diskWaits.endRefusals();
    const kept = shards.map(({ driver, replicated }) => ({
      replicated,
      term: driver.raft.term,
      calls: driver.suspend(),
    }));
    await Promise.all(shards.map((opened) => opened.close()));
    const { logs } = this.logDriver;
    const { knownRuns } = this.backups;
    const platform = { knownRuns, logs: () => logs, disk: () => this.disk };
    return this.#faulted ? undefined : { kept, platform };
  }

  /**
   * Gives back the read leases and stops requesting them, so that leaders do not wait for them to expire after this
   * worker stops.
   */
  endReadLeases(): void {
    for (const { driver } of this.#shards.values()) this.#guard(() => driver.endReadLeases());
  }

  /**
   * Stops all shards, including those that are being opened. Returns whether the logs contain everything that
   * was acknowledged.
   */
  async stop(): Promise<boolean> {
    this.#stopping = true;
    await this.backups.close();
    await this.#starting;
    this.alarm.stop();
    this.logDriver.stop();
    this.#pages.close();
    for (const { driver } of this.#shards.values()) driver.stop();
    await Promise.all([...this.#shards.values()].map((opened) => opened.close()));
    return !this.#faulted;
  }

  /**
   * Returns, per shard, the current term if this peer leads it and no other process's lease relies on it, or else null.
   * After a restart in that term, the peer can commit without waiting for leases to expire (rule E15). Only valid after
   * {@link stop}.
   */
  settledTerms(): SettledTerms {
    if (this.#faulted) return [];
    const now = this.#platform.clock.now();
    return this.#setup.shards.map(({ shard }) => this.driver(shard)?.raft.settledTerm(now) ?? null);
  }

  /** Faults the store, for example on a disk failure. Revokes the leases before notifying the application thread. */
  fault(failure: Fault): void {
    if (this.#faulted) return;
    this.#faulted = true;
    this.#platform.debug?.(`stops all shards: ${failure.code}: ${failure.message}`);
    if (!isDamage(failure)) this.#whyKeysUntrusted = failure.message;
    else if ([...this.#shards.values()].some(({ snapshots }) => snapshots.isReceiving))
      this.#whyKeysUntrusted = 'this process was still loading a snapshot';
    void this.backups.close();
    this.alarm.stop();
    this.logDriver.stop();
    this.#pages.close();
    // During a rescue, a local read that throws could end the process. The application's thread blocks them afterwards.
    for (const { driver } of this.#shards.values()) {
      if (this.#whyKeysUntrusted === undefined) driver.suspend();
      else driver.stop();
    }
    this.#onFault(failure);
    this.#post({ type: 'fault', failure });
  }

  /** Adds context to a call's error: the affected shard, and how to restore the majority. */
  #located(message: FromWorker): FromWorker {
    const isFailedRead = message.type === 'barriers' && message.failure !== undefined;
    if (message.type !== 'abandoned' && !isFailedRead) return message;
    const { driver, members } = this.#shards.get(message.shard) ?? {};
    const { standbyOf } = this.#setup;
    const hasNoPeers =
      standbyOf !== undefined && (this.#network.members ?? standbyOf.identity).members.length <= 1;
    const { reason, remedy } = hasNoPeers
      ? diagnoseSilentActive(standbyOf.dir, this.promotionFailure)
      : { reason: undefined, remedy: members?.remedy() };
    const stall = driver && this.#diskWaits.describe(driver);
    const context = { where: driver?.hooks.describe(), reason, remedy, stall };
    if (message.type === 'abandoned')
      return { ...message, abandoned: message.abandoned.map((one) => ({ ...one, ...context })) };
    const { failure } = message;
    const hasRemedy = failure?.code === 'NO_QUORUM' && Boolean(remedy);
    const cause = hasRemedy ? reason : undefined;
    const advice = hasRemedy ? remedy : stall;
    return failure && advice
      ? { ...message, failure: { ...failure, message: `${cause ?? failure.message}. ${advice}` } }
      : message;
  }

  #finishMaintenance(now: number): void {
    this.driver(0)?.hooks.maintained();
    if (this.#budget.takeFastGrowth()) this.alarm.resetBackoff();
    this.disk.recordSyncs();
    this.#pages.maintain();
    this.#diskWaits.checkOwn(now);
    for (const { driver } of this.#shards.values()) this.#diskWaits.checkSpace(driver);
  }

  get #isResting(): boolean {
    for (const { driver } of this.#shards.values()) if (!driver.raft.isResting) return false;
    return this.#shards.size > 0;
  }

  #tick(maintains: boolean): void {
    this.logDriver.reclaim('timer');
    const wasSuspended = this.#wasSuspended();
    const now = this.#platform.clock.now();
    for (const { driver, upkeep, logHealth, snapshots, members, versions } of this.#shards.values()) {
      if (wasSuspended) driver.stepDown('the machine was suspended (E10)');
      if (maintains) driver.hooks.maintain();
      if (maintains) for (const part of [upkeep, logHealth, snapshots, members, versions]) part.tick();
      if (maintains && driver.isSettling) this.alarm.resetBackoff();
      const { wakeAt } = driver;
      if (maintains || now >= wakeAt) driver.tick(driver.leads && this.#diskWaits.isQuorumBlocked(driver));
      else this.alarm.set(wakeAt);
    }
    if (maintains) this.#finishMaintenance(now);
    this.logDriver.advanceSoon();
  }

  /**
   * Whether the system was suspended since the last tick (rule E10). `Clock.now` keeps running during a suspension
   * while `Clock.awake` stops, so their difference grows by the time spent suspended.
   */
  #wasSuspended(): boolean {
    const { least, most } = this.#clockGap();
    const suspended = least - this.#clockGapMs > SUSPENDED_MS;
    this.#clockGapMs = most;
    return suspended;
  }

  /**
   * Returns bounds on `clock.now()` minus `clock.awake()`, which grows while the system is suspended. A starved thread
   * can be descheduled between the two readings. With a single pair of readings, that would look like a suspension, and
   * a healthy leader would resign.
   */
  #clockGap(): { readonly least: number; readonly most: number } {
    const { clock } = this.#platform;
    const before = clock.awake();
    const now = clock.now();
    const after = clock.awake();
    return { least: now - after, most: now - before };
  }

  /** Returns the driver of a shard, or undefined before it is open. */
  driver(shard: ShardId): ShardDriver | undefined {
    return this.#shards.get(shard)?.driver;
  }

  /** Returns the in-memory log of a shard, or undefined before the shard is open. */
  logOf(shard: ShardId): ReplicatedLog | undefined {
    return this.#shards.get(shard)?.replicated;
  }

  /** Returns the commit page of a shard, or undefined before the shard is open. */
  pageOf(shard: ShardId): ShardDriver['page'] | undefined {
    return this.#shards.get(shard)?.driver.page;
  }

  /** Runs `work`, and schedules a maintenance pass. Any exception other than `PROTOCOL` faults the store. */
  #guardAndMaintain(work: () => void): void {
    this.alarm.maintainSoon();
    this.#guard(work);
  }

  #guard(work: () => void): void {
    if (this.#faulted) return;
    try {
      work();
    } catch (error) {
      // A peer that sends malformed data loses its connection. Any other error is a failure of this process.
      if (error instanceof HoldfastError && error.code === 'PROTOCOL') throw error;
      this.fault(failureOf(error));
    }
  }
}

function unknownShard(shard: ShardId): never {
  throw protocolError(`a malformed frame for shard ${shard}, which does not exist`);
}
