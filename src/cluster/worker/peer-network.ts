import type { BootstrapRecord } from '../../disk/identity.ts';
import type { MemberReply, MemberRequest } from '../../engine/member-requests.ts';
import type { NativePageRequest } from '../../native/addon.ts';
import type { PeerConnection } from '../../net/peer-link.ts';
import { type Configuration, type Member, versionOf } from '../../raft/configuration.ts';
import type { Debug, Heartbeat, HeartbeatReply, MemberId } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { type Work, workText } from '../../status/progress.ts';
import type { RespPort } from '../../status/status.ts';
import { repeat } from '../clock.ts';
import { KnownMembers } from '../members/known-members.ts';
import { Mesh } from '../members/mesh.ts';
import { PartialModeMemberService, PartialModeReports } from '../partial/worker/partial-reports.ts';
import type { DriverStatus } from '../protocol.ts';
import { LeaderBalancer } from '../reports/leader-balancer.ts';
import { MemberService } from '../reports/member-service.ts';
import { Reports } from '../reports/reports.ts';
import { Roster } from '../reports/roster.ts';
import { Siblings } from '../sharing/siblings.ts';
import { type ConnectedPeer, type Network, workOf } from '../transport.ts';
import { AccessHints } from './access-hints.ts';
import { CountChecks } from './count-checks.ts';
import { ListedPeers } from './listed-peers.ts';
import type { WorkerPlatform } from './platform.ts';
import type { Run } from './run.ts';
import { Sockets } from './sockets.ts';
import { Tickets } from './tickets.ts';

/** How often peers exchange reports, such as how many members they can reach, and rebalance leadership. */
const MAINTENANCE_EVERY_MS = 500;

/** Returns the name of the process that may have to copy the data before a request can complete. */
function awaitedName(request: MemberRequest): string | false {
  return request.action === 'replace' ? request.by : 'name' in request && request.name;
}

/** The table of connected processes, and the components that work from it. */
export class PeerNetwork implements Network {
  readonly connected = new Map<MemberId, ConnectedPeer>();
  readonly balancer = new LeaderBalancer(this.connected);
  readonly roster: Roster = new Roster(this);
  readonly run: Run;
  readonly sockets: Sockets;
  readonly listed: ListedPeers;
  readonly known: KnownMembers;
  readonly mesh: Mesh;
  readonly service: MemberService;
  readonly hints: AccessHints;
  readonly tickets: Tickets | undefined;
  readonly siblings: Siblings;
  readonly reports: Reports;
  readonly subscribers: ReturnType<WorkerPlatform['subscribers']>;
  readonly countChecks: CountChecks;
  /** The latest sample of this process's work, for its reports. */
  work: readonly Work[] = [];
  #hasEmittedWork = false;
  #isClosed = false;
  #cancelMaintenance: (() => void) | undefined;

  /** @param stored - The members recorded in the data directory. */
  constructor(run: Run, stored: readonly Member[]) {
    const { self, setup, platform } = run;
    const { copies, isDiscovered, dir, listen } = setup.settings;
    this.run = run;
    this.listed = new ListedPeers(run, this);
    this.known = new KnownMembers(self, this.listed.list, stored, listen);
    const sharesCluster = (id: MemberId) => run.membership.sharesCluster(id);
    this.mesh = new Mesh({ self: self.id, connected: this.connected, sharesCluster });
    const isPartialMode = copies !== undefined;
    this.service = new (isPartialMode ? PartialModeMemberService : MemberService)({
      shardCount: setup.settings.shards,
      network: this,
      mesh: this.mesh,
      needsSuccessor: isDiscovered && dir === undefined,
      leader: () => this.#leader(),
      status: () => run.shards.status(),
      change: (request) => this.#withWork(request, this.#change(request)),
      recover: run.recover,
      peers: () => this.roster.list(),
      clock: platform.clock,
    });
    this.reports = new (isPartialMode ? PartialModeReports : Reports)(this);
    this.subscribers = run.processState.subscribers;
    this.subscribers.attach({ network: this, self: self.id, logs: () => run.shards.status() });
    const { wakeUps, clock } = platform;
    const isReplica = setup.settings.peerKind === 'replica';
    const sendCounts = () => this.subscribers.send();
    this.countChecks = new CountChecks({ isReplica, network: this, clock, sendCounts });
    this.siblings = new Siblings({
      self: self.id,
      isReplica,
      network: this,
      clock,
      sharesCluster,
      isAnyUnreached: () => this.roster.list().some((peer) => peer.isReachedByOthers),
      active: () => this.sockets.active,
      countOpenStandbys: () => this.sockets.standbys?.countOpenOthers() ?? 0,
      answer: run.processState.answerSibling,
    });
    this.hints = new AccessHints(setup.shards, this, run.processState.hasJoined);
    this.tickets =
      wakeUps &&
      new Tickets({ self: self.id, isReplica, shards: setup.shards, network: this, clock, wakeUps });
    this.sockets = new Sockets(this);
  }

  /** Listens and connects to the peers. Rejects with `IO` if the process cannot listen on its address. */
  async start(): Promise<void> {
    await this.sockets.start();
    this.listed.list.start();
    this.sockets.maintainDirectory();
    this.changed('none');
    const { clock } = this.run.platform;
    this.#cancelMaintenance = repeat(clock, MAINTENANCE_EVERY_MS, () => this.#maintain(), { isShared: true });
    this.run.guard(() => this.listed.rollCall.start());
    this.listed.report();
  }

  /** Closes all connections. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelMaintenance?.();
    this.hints.close();
    this.tickets?.close();
    this.listed.stop();
    this.subscribers.detach(this.sockets.active);
    await Promise.all([this.listed.list.close(), this.sockets.close()]);
  }

  #maintain(): void {
    const { self, shards, membership, platform } = this.run;
    this.sockets.maintainDirectory();
    this.roster.liveStandbys = this.sockets.standbys?.countLiveOthers() ?? 0;
    const statuses = shards.status();
    this.hints.tick(statuses);
    this.#sampleWork(statuses);
    const moves = this.balancer.moves(self.id, statuses, platform.clock.now());
    // The report announces the transfers, so it must leave before they start. This call also polls the last connection
    // error of each unreachable member, which changes without an event.
    this.changed('brief', statuses);
    // If only our own connection to a member failed, no new report will bring its address.
    if (!this.known.members?.every(({ id }) => id === self.id || this.isUp(id))) this.sockets.dial();
    if (!this.balancer.isClosing) this.reports.tick();
    for (const { shard, to, reason } of moves) shards.transfer(shard, to, reason);
    membership.admit();
    this.listed.join();
    this.listed.declineOffers();
    this.subscribers.send();
    this.tickets?.send();
    this.listed.report();
    if (platform.debug !== undefined) this.#debugWaits(platform.debug);
  }

  /** Prints what keeps this process out of elections. Without open shards, it has no Raft core that could say so. */
  #debugWaits(debug: Debug): void {
    const { membership, shards } = this.run;
    const { wait, rollCall } = this.listed;
    const [work] = this.work;
    if (!membership.hasCluster) {
      const missing =
        rollCall.wait?.for === 'answers' ? `; missing: ${rollCall.wait.addresses.join(', ')}` : '';
      const reason = membership.whyNotBootstrap() ?? `a new one needs every process in peers (L7)${missing}`;
      debug(`belongs to no cluster yet, so it neither votes nor campaigns: ${reason}`);
    } else if (shards.rollCallShard(0) === undefined)
      debug(`neither votes nor campaigns until its shards have started${work ? `: ${workText(work)}` : ''}`);
    if (wait !== undefined) debug(`waits: ${wait.reason}`);
  }

  /** Tells a pending `open()` how far this process, the members and its directory's active process have come (rule S7). */
  #sampleWork(statuses: readonly DriverStatus[]): void {
    const { shards, processState } = this.run;
    this.work = shards.work(statuses, !processState.hasJoined);
    if (processState.hasJoined) return;
    this.work = [...this.work, ...this.hints.work];
    const isAwaited = ({ id, name, cluster }: ConnectedPeer) =>
      id === this.sockets.active || cluster?.isVoter || this.known.members?.some((one) => one.name === name);
    const work = [...this.work, ...[...this.connected.values()].filter(isAwaited).flatMap(workOf)];
    if (work.length > 0 || this.#hasEmittedWork) this.run.emit({ event: 'work', work });
    this.#hasEmittedWork = work.length > 0;
  }

  /**
   * Publishes a change: to the peers in a report, and to the application if the roster differs. Nothing is deferred,
   * because callers rely on the report leaving before their next frame.
   *
   * @param report - A `complete` report includes `members` and `listing`. With `none`, peers wait for the periodic one.
   */
  changed(report: 'none' | 'brief' | 'complete' = 'brief', statuses?: readonly DriverStatus[]): void {
    const { run } = this;
    if (report !== 'none') this.reports.send(statuses ?? run.shards.status(), report === 'complete');
    const peers = this.roster.list();
    if (JSON.stringify(peers) === JSON.stringify(run.peers)) return;
    run.peers = peers;
    run.processState.post({ type: 'peers', peers });
  }

  up(peer: ConnectedPeer): void {
    const { run } = this;
    run.debug?.(`is connected to ${peer.name}`);
    this.connected.set(peer.id, peer);
    // With the old count, a new standby would mask an absent one.
    if (peer.waiting !== undefined) this.roster.liveStandbys = this.sockets.standbys?.countLiveOthers() ?? 0;
    // The application must know the process before it gets an event about it.
    this.changed('none');
    run.shards.up(peer.id);
    run.emit({ event: 'peer', name: peer.name, isConnected: true });
    this.subscribers.up(peer);
    this.hints.checkReaders(run.shards.status());
    // The first report must say whether a probe may still find the new peer in our list.
    this.listed.identify();
    // The new peer needs the membership to find the leaders, and our RESP address before it serves a Redis client.
    this.changed('complete');
    run.guard(() => run.membership.up(peer));
    // Last, because a process that is still connecting keeps only its first frames.
    this.tickets?.up(peer);
    this.listed.tick();
  }

  /** Deletes the row of a process, and ends the work that was in progress with it. */
  down(id: MemberId): void {
    const peer = this.connected.get(id);
    if (peer === undefined) return;
    this.connected.delete(id);
    for (const part of [
      this.subscribers,
      this.countChecks,
      this.known,
      this.service,
      this.siblings,
      this.tickets,
      this.run.shards,
    ])
      part?.down(id);
    this.run.membership.down(peer);
    const isPlanned = peer.report?.isClosing === true || (this.#isClosed && this.balancer.isClosing);
    this.run.emit({ event: 'peer', name: peer.name, isConnected: false, isPlanned });
    // Report a lost connection to a member immediately. Otherwise another voter may stop in the belief that the
    // remaining majority is still connected (rule C17). Other disconnects wait for the periodic report, or scaling down
    // by 50 non-members would make each process broadcast 50 reports.
    this.changed(this.known.members?.some((member) => member.id === id) ? 'brief' : 'none');
  }

  get bootstrap(): BootstrapRecord | undefined {
    return this.run.membership.bootstrap;
  }

  get active(): MemberId | undefined {
    return this.sockets.active;
  }

  requestPages(): NativePageRequest | undefined {
    return this.sockets.requestPages();
  }

  get hasAbsentStandby(): boolean {
    return this.roster.hasAbsentStandby;
  }

  get hasFeeds(): boolean {
    return this.run.processState.feedReadAtMs !== undefined;
  }

  /** Announces the address of this process's RESP server to the peers. */
  setResp(resp: RespPort | undefined): void {
    this.roster.resp = resp;
    this.changed('complete');
  }

  isUp(peer: MemberId): boolean {
    return this.connected.has(peer);
  }

  get members(): Configuration | undefined {
    return this.known.committed;
  }

  /** Persists the membership that shard 0 has committed, and connects to those members. */
  setMembers(members: Configuration): void {
    if (members === this.known.committed) return;
    this.known.committed = members;
    this.run.membership.setVersion(versionOf(members));
    this.run.storeConfiguration(members);
    this.membersChanged();
  }

  expectMembers(members: Configuration): void {
    if (members === this.known.expected) return;
    this.known.expected = members;
    this.sockets.dial();
  }

  /** Switches to a recovered cluster in which this process is the sole voter. The caller informs the shards. */
  recovered(bootstrap: BootstrapRecord, members: Configuration): void {
    this.run.membership.rebootstrap(bootstrap);
    this.service.reports.clear();
    this.known.bootstrapped(members.members);
    this.setMembers(members);
  }

  /** Dials the known members and reports them. Peers accept a new member's messages only after this report. */
  membersChanged(): void {
    this.sockets.dial();
    this.changed('complete');
  }

  /** Handles a request of the application or the command line. */
  async request(request: MemberRequest): Promise<MemberReply> {
    return this.#withWork(request, await this.service.request(request));
  }

  /** Executes a request on the leader. If it waits for a process whose transfers fail, the reply says why. */
  #change(request: MemberRequest): MemberReply {
    const reply = this.run.shards.change(request);
    // Moves carry their own failures.
    if (reply.done || reply.moves !== undefined) return reply;
    const peer = [...this.connected.values()].find(({ name }) => name === awaitedName(request));
    const failure = peer && this.run.shards.transferFailure(peer.id);
    return failure
      ? { ...reply, reason: `${reply.reason} (the last transfer has failed: ${failure})` }
      : reply;
  }

  /**
   * Adds the work that a request is waiting for, so that its caller keeps waiting while that is progressing (rule S7). A new
   * member needs a copy of the data, and a recovery needs all survivors to load and save theirs.
   *
   * The leader of shard 0 adds its view first, because the caller's process may not be connected to a new member. That
   * process adds its own if there is no such leader, or if only other shards are late.
   */
  #withWork(request: MemberRequest, reply: MemberReply): MemberReply {
    if (reply.done || reply.work !== undefined || request.action === 'stop') return reply;
    const isRecovery = request.action === 'recover' || request.action === 'recoverShards';
    if (!isRecovery && !('name' in request)) return reply;
    const name = awaitedName(request);
    const isAwaited = ({ peer, step }: Work) => isRecovery || peer === name || step === 'save';
    const own = this.work.map((work) => ({ ...work, peer: this.run.self.name }));
    const work = [...own, ...[...this.connected.values()].flatMap(workOf).filter(isAwaited)];
    return work.length === 0 ? reply : { ...reply, work };
  }

  /** Returns the leader of shard 0. */
  #leader(): MemberId | 'self' {
    const leader = this.run.shards.status().find(({ shard }) => shard === 0)?.leader ?? 0;
    return leader === this.run.self.id ? 'self' : leader;
  }

  hasCapacity(to: MemberId, connection: PeerConnection, bytesMax?: number): boolean {
    return this.sockets.link?.hasCapacity(to, connection, bytesMax) ?? false;
  }

  send(to: MemberId, connection: PeerConnection, frame: Uint8Array): boolean {
    return this.sockets.link?.send(to, connection, frame) ?? false;
  }

  sendFrames(to: MemberId, bytes: Buffer, length: number): boolean {
    return this.sockets.link?.sendFrames(to, bytes, length) ?? false;
  }

  fence(to: MemberId): void {
    this.run.shards.fenceLane(to);
  }

  sendHeartbeat(shard: ShardId, message: Heartbeat | HeartbeatReply): boolean {
    return this.sockets.link?.sendHeartbeat(shard, message) ?? false;
  }

  /** Announces that this process is about to close, so that peers expect the disconnect and do not transfer leadership to it. */
  announceClosing(): void {
    this.balancer.isClosing = true;
    this.changed();
  }
}
