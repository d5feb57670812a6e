import { HoldfastError, protocolError } from '../../base/errors.js';
import { objectOf, optional } from '../../base/json-shape.js';
import { limits } from '../../base/limits.js';
import type { BootstrapRecord } from '../../disk/identity.js';
import type { LeaderlessRequest, MemberReply, MemberRequest } from '../../engine/member-requests.js';
import type { ShardId } from '../../engine/router.js';
import { splitAddress } from '../../net/address.js';
import { type Frame, FrameKind } from '../../net/codec/frame.js';
import { checkJson, encodeJson } from '../../net/codec/json-body.js';
import { decodeHeartbeatReplies, decodeHeartbeats, decodeMessage } from '../../net/codec/message-codec.js';
import type { LinkTarget } from '../../net/link-targets.js';
import type { PeerConnection } from '../../net/peer-link.js';
import type { TlsMaterial } from '../../net/tls.js';
import { type Configuration, type Member, memberOf, versionOf } from '../../raft/configuration.js';
import type { Heartbeat, HeartbeatReply, MemberId, Message } from '../../raft/types.js';
import type { RespPort } from '../../status/status.js';
import { repeat } from '../clock.js';
import { decodeBootstrap } from '../members/bootstrap.js';
import { CLONED } from '../members/cloned-directory.js';
import { KnownMembers } from '../members/known-members.js';
import type { Membership } from '../members/membership.js';
import { Mesh } from '../members/mesh.js';
import { PartialModeMemberService, PartialModeReports } from '../partial/worker/partial-reports.js';
import type { PeerInfo, WorkerSetup } from '../protocol.js';
import { MemberService } from '../reports/member-service.js';
import { MEMBER_REQUEST } from '../reports/member-shapes.js';
import { type Move, Placement } from '../reports/placement.js';
import { Reports, type ReportsOwner } from '../reports/reports.js';
import { Roster } from '../reports/roster.js';
import { decodeRollCall } from '../roll-call/messages.js';
import { type DirectorySocket, directorySocketOf } from '../sharing/directory-socket.js';
import { Siblings } from '../sharing/siblings.js';
import { storeStatusOf } from '../store-status.js';
import type { ConnectedPeer, Listing, Network } from '../transport.js';
import { ListedPeers } from './listed-peers.js';
import type { ShardWorker } from './shard-worker.js';
import { type PeerLinks, processSockets, type SocketsPlatform } from './sockets-platform.js';

/** Handles the messages and events of the connections. */
export interface SocketsOwner
  extends ReportsOwner,
    Pick<ShardWorker, 'message' | 'frame' | 'change' | 'openedStatus' | 'rollCallShard'> {
  /** Offers received bytes to the native logs. Returns the offset of the first frame that they did not handle. */
  offer(from: MemberId, bytes: Buffer, start: number, end: number): number;
  up(peer: ConnectedPeer): void;
  /** `isPlanned`: the side that closed the connection had announced that. */
  down(peer: ConnectedPeer, isPlanned: boolean): void;
  refused(name: string | undefined, error: HoldfastError): void;
  /** Called when the set of known processes changes. */
  peers(peers: readonly PeerInfo[]): void;
  /** Called when the membership or the cluster version changes. Persists them for the next start. */
  members(configuration: Configuration): void;
  /** Handles recovery requests, which need no leader. */
  recover(request: LeaderlessRequest): MemberReply | Promise<MemberReply>;
  /** Transfers the leadership of a shard. */
  transfer(move: Move): void;
  /** Returns the metrics of this process, for another process that shares its directory. */
  metrics?(): Promise<unknown>;
  /** Faults the store, for example because the bootstrap record could not be persisted. */
  failed(error: unknown): void;
}

/** How often peers exchange reports, such as how many members they can reach, and rebalance leadership. */
const MAINTENANCE_EVERY_MS = 500;
/**
 * How long `open()` waits for a silent peer while it checks whether another process runs on a copy of this directory
 * (rule I6).
 */
const CLONE_CHECK_MS = 1_000;
const STATUS_REQUEST = objectOf<{ members?: MemberRequest }>({ members: optional(MEMBER_REQUEST) });

/** The shard worker's connections to its peers. Dispatches each frame and connection event to the right component. */
export class Sockets implements Network {
  readonly connected = new Map<MemberId, ConnectedPeer>();
  readonly listed: ListedPeers;
  readonly known: KnownMembers;
  readonly mesh: Mesh;
  readonly service: MemberService;
  readonly siblings: Siblings;
  readonly #roster: Roster;
  readonly #reports: Reports;
  readonly #placement = new Placement();
  readonly #subscribers: ReturnType<SocketsPlatform['subscribers']>;
  readonly #membership: Membership;
  readonly #owner: SocketsOwner;
  readonly #setup: WorkerSetup;
  readonly #platform: SocketsPlatform;
  readonly #directory: DirectorySocket | undefined;
  /** Undefined while this process has no peers to dial and accepts no connections. */
  #link: PeerLinks | undefined;
  #self: Member;
  #tls: TlsMaterial | undefined;
  #listensSinceMs = Number.POSITIVE_INFINITY;
  /** With discovery: when the peer list was first resolved. */
  #listKnownAtMs: number | undefined;
  #isClosed = false;
  #cancelMaintenance: (() => void) | undefined;

  // biome-ignore lint/complexity/noExcessiveLinesPerFunction: it only wires up readonly fields, which a method cannot assign.
  constructor(
    setup: WorkerSetup,
    { self, membership, members }: { self: Member; membership: Membership; members: readonly Member[] },
    owner: SocketsOwner,
    platform: SocketsPlatform = processSockets,
  ) {
    this.#platform = platform;
    this.#self = memberOf(self);
    this.#tls = setup.tls;
    const list = platform.list(setup, {
      runId: setup.runId,
      credentials: () => ({ secret: setup.secret, tls: this.#tls }),
      refusesForwarding: refusesForwarding(setup),
      isUp: (id) => this.isUp(id),
      isUrgent: () => this.listed.isUrgent,
      onChange: () => this.#listChanged(),
      onRefused: (error) => owner.refused(undefined, error),
    });
    this.known = new KnownMembers(this.#self, list, members, setup.settings.listen);
    this.listed = new ListedPeers({
      self: self.id,
      settings: setup.settings,
      list,
      clock: platform.clock,
      network: this,
      bootstrap: membership,
      shard: (shard) => owner.rollCallShard(shard),
      archive: () => owner.backups().rollCall,
      keepOnly: (ids) =>
        this.#link?.keepOnly(ids, new HoldfastError('IO', 'an election has reset the connections')),
      guard: (work) => this.#guardBootstrap(work),
      emit: (event) => owner.emit(event),
      refuse: ({ id, name }, error) => {
        this.disconnect(id, error);
        owner.refused(name, error);
      },
    });
    this.#membership = membership;
    this.#setup = setup;
    const sharesCluster = (id: MemberId) => membership.sharesCluster(id);
    this.mesh = new Mesh({ self: self.id, connected: this.connected, sharesCluster });
    const { copies, isDiscovered, dir } = setup.settings;
    const isPartialMode = copies !== undefined;
    this.service = new (isPartialMode ? PartialModeMemberService : MemberService)({
      shardCount: setup.settings.shards,
      network: this,
      mesh: this.mesh,
      needsSuccessor: isDiscovered && dir === undefined,
      leader: () => this.#leader(),
      status: () => owner.status(),
      change: (request) => owner.change(request),
      recover: (request) => owner.recover(request),
      peers: () => this.#roster.list(),
      clock: platform.clock,
    });
    this.#owner = owner;
    const parts = { connected: this.connected, membership, known: this.known, mesh: this.mesh };
    this.#roster = new Roster({
      ...parts,
      self: () => this.#self,
      isReplica: setup.settings.peerKind === 'replica',
      isStandby: setup.joined !== undefined,
      errorOf: (name) => this.#link?.lastErrors().get(name),
      onChange: (peers) => owner.peers(peers),
    });
    this.#reports = new (isPartialMode ? PartialModeReports : Reports)({
      ...parts,
      self: self.id,
      network: this,
      owner,
      service: this.service,
      placement: this.#placement,
      roster: this.#roster,
      dialMembers: () => this.#dialMembers(),
    });
    this.#subscribers = platform.subscribers(
      setup.shards.map(({ keyspace }) => keyspace),
      this,
    );
    const isAlone =
      !setup.settings.isDiscovered &&
      setup.settings.listen === undefined &&
      this.#targets().every(({ address }) => address === '');
    this.#directory = directorySocketOf(setup);
    this.siblings = new Siblings({
      self: self.id,
      network: this,
      clock: platform.clock,
      active: () => this.#directory?.active,
      ownMetrics: async () => owner.metrics?.(),
    });
    this.#link = isAlone && !this.#directory?.dials ? undefined : this.#newLink();
  }

  /** Listens and connects to the peers. Rejects with `IO` if the process cannot listen on its address. */
  async start(): Promise<void> {
    await this.#link?.start();
    this.#listensSinceMs = this.#platform.clock.now();
    this.listed.list.start();
    this.#maintainDirectory();
    this.#roster.announce();
    this.#cancelMaintenance = repeat(this.#platform.clock, MAINTENANCE_EVERY_MS, () => this.#maintain());
    this.#guardBootstrap(() => this.listed.rollCall.start());
    this.listed.report();
  }

  #maintain(): void {
    this.#maintainDirectory();
    const statuses = this.#owner.status();
    const { isLeaving } = this.#placement;
    const moves = isLeaving ? [] : this.#placement.moves(this.#self.id, statuses, this.#platform.clock.now());
    // The report announces the transfers, so it must leave before they start.
    this.#reports.send(statuses);
    // While a member is unreachable, its last connection error changes without an event, so poll it here. Also refresh
    // the dial targets: if only our own connection to the member failed, no new report will bring its address.
    if (!this.known.members?.every(({ id }) => id === this.#self.id || this.isUp(id))) {
      this.#dialMembers();
      this.#roster.announce();
    }
    if (!isLeaving) this.#reports.tick();
    for (const move of moves) this.#owner.transfer(move);
    this.#membership.admit();
    this.#join();
    this.listed.declineOffers();
    this.#subscribers.send();
    this.listed.report();
  }

  /**
   * Accepts connections from other processes that share the data directory (rule W2). A store without peers creates its
   * link only for them.
   */
  #maintainDirectory(): void {
    this.#directory?.maintain((socket) => {
      if (this.#link === undefined) {
        this.#link = this.#newLink();
        this.#link.start().catch((error) => this.#owner.failed(error));
      }
      this.#link.admitLocal?.(socket);
    });
  }

  get bootstrap(): BootstrapRecord | undefined {
    return this.#membership.bootstrap;
  }

  get listing(): Listing {
    return this.listed.listing;
  }

  /** Set while this process waits for its directory's lock: the process that has the lock. */
  get active(): MemberId | undefined {
    return this.#directory?.active;
  }

  get listProblem(): string | undefined {
    return this.listed.list.problem;
  }

  get hasFeeds(): boolean {
    return this.#reports.feedReadAtMs !== undefined;
  }

  get awaitsListing(): boolean {
    return this.listed.awaitsOwnAddress || this.listed.awaitsActive;
  }

  /**
   * Whether the startup check for clones, processes running from a copy of this directory, is in progress (rule I6).
   * True until the peer list is resolved and each address has been tried. Unresponsive addresses are skipped after
   * `CLONE_CHECK_MS`, unless a clone was found: its handshake is about to decide which copy may continue.
   */
  get isCheckingForClones(): boolean {
    const { list } = this.listed;
    if (list.answer === undefined) return list.problem === undefined;
    const hasFoundClone = list.targets().some(({ id }) => id === this.#self.id);
    const waitedMs = this.#platform.clock.now() - (this.#listKnownAtMs ?? this.#listensSinceMs);
    if (waitedMs >= CLONE_CHECK_MS && !hasFoundClone) return false;
    const names = new Set([...this.connected.values()].map(({ name }) => name));
    const attempts = [...(this.#link?.lastErrors() ?? [])];
    return !list.isProbed || attempts.some(([name, error]) => error === undefined && !names.has(name));
  }

  get #listeningMs(): number {
    return Math.max(0, Math.floor(this.#platform.clock.now() - this.#listensSinceMs));
  }

  /** This process and the connected ones, as they would appear in a configuration. */
  get running(): Member[] {
    return [this.#self, ...this.connected.values()].map(memberOf);
  }

  /**
   * Returns the addresses to dial, including those learned from other peers (rule C18). The learned addresses must stay
   * out of `known.targets`, which also tells a joining process whether this cluster expects it (rule I5).
   */
  #targets(): LinkTarget[] {
    const { isDiscovered, listen } = this.#setup.settings;
    const members = [...(this.known.members ?? []), ...(this.known.expected?.members ?? [])];
    const sharedPort = isDiscovered && listen !== undefined ? splitAddress(listen).port : undefined;
    return [...this.known.targets(this.listed.needsList), ...this.mesh.learnedTargets(members, sharedPort)];
  }

  #dialMembers(): void {
    this.#link?.setPeers(this.#targets());
  }

  /**
   * Called when the addresses that `peers` resolves to, or the processes found at them, change. One of them may be this
   * process.
   */
  #listChanged(): void {
    const { ownAddress: address, answer } = this.listed.list;
    if (answer !== undefined) this.#listKnownAtMs ??= this.#platform.clock.now();
    if (address === this.#self.address) this.#dialMembers();
    else {
      this.#self = { ...this.#self, address };
      this.membersChanged();
    }
    // A connected process that has not joined yet may be waiting to hear that our `peers` option now includes it.
    if (this.listed.hasEmptyPeer) this.#reports.send();
    this.#join();
    this.listed.tick();
    this.listed.report();
  }

  /**
   * Accepts a peer's invitation to join its cluster, once it is clear that our `peers` option means that cluster (rule
   * I5).
   */
  #join(): void {
    this.#guardBootstrap(() => {
      const from = this.#membership.join();
      // The bootstrap record names only the initial members. Also dial the current members, as reported by the peer
      // that invited us, because the leader may have joined later.
      const members = from && this.connected.get(from)?.members;
      if (!members) return;
      this.known.heard(from, members);
      this.#dialMembers();
    });
  }

  /** Closes all connections. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#cancelMaintenance?.();
    this.listed.stop();
    this.#subscribers.close();
    const closed = Promise.all([this.listed.list.close(), this.#link?.close()]);
    this.#directory?.close();
    await closed;
  }

  setTls(tls: TlsMaterial): void {
    this.#tls = tls;
    this.#link?.setTls(tls);
  }

  /** Announces the address of this process's RESP server to the peers. */
  setResp(resp: RespPort | undefined): void {
    this.#roster.respPorts.set(this.#self, resp);
    this.#reports.sendComplete();
    this.#roster.announce();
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
    this.#membership.setVersion(versionOf(members));
    this.#owner.members(members);
    this.membersChanged();
  }

  expectMembers(members: Configuration): void {
    if (members === this.known.expected) return;
    this.known.expected = members;
    this.#dialMembers();
  }

  /** Switches to a recovered cluster in which this process is the sole voter. The caller informs the shards. */
  recovered(bootstrap: BootstrapRecord, members: Configuration): void {
    this.#membership.rebootstrap(bootstrap);
    this.service.reports.clear();
    this.known.bootstrapped(members.members);
    this.setMembers(members);
  }

  /** Dials the known members and reports them. Peers accept a new member's messages only after this report. */
  membersChanged(): void {
    this.#dialMembers();
    this.#reports.sendComplete();
    this.#roster.announce();
  }

  /** Returns the leader of shard 0. */
  #leader(): MemberId | 'self' {
    const leader = this.#owner.status().find(({ shard }) => shard === 0)?.leader ?? 0;
    return leader === this.#self.id ? 'self' : leader;
  }

  /** The total bytes queued for sending to all peers. */
  get queuedBytes(): number {
    return this.#link?.queuedBytes ?? 0;
  }

  hasCapacity(to: MemberId, connection: PeerConnection, bytesMax?: number): boolean {
    return this.#link?.hasCapacity(to, connection, bytesMax) ?? false;
  }

  send(to: MemberId, connection: PeerConnection, frame: Uint8Array): boolean {
    return this.#link?.send(to, connection, frame) ?? false;
  }

  sendFrames(to: MemberId, bytes: Buffer, length: number): boolean {
    return this.#link?.sendFrames(to, bytes, length) ?? false;
  }

  sendHeartbeat(shard: ShardId, message: Heartbeat | HeartbeatReply): boolean {
    return this.#link?.sendHeartbeat(shard, message) ?? false;
  }

  /** Announces that this process is about to close, so that peers expect the disconnect and do not transfer leadership to it. */
  leave(): void {
    this.#placement.isLeaving = true;
    this.#reports.send();
  }

  /** Withdraws {@link leave} with the next report. */
  stay(): void {
    this.#placement.isLeaving = false;
  }

  reportVoters(): void {
    this.#reports.send();
  }

  /** Offers the cluster's bootstrap record to a process, which invites it to join. */
  sendBootstrap(to: MemberId, bootstrap: BootstrapRecord): void {
    const terms = this.#owner.status().map(({ term }) => term);
    this.listed.rollCall.admit(to, terms);
    this.#link?.send(to, 'control', encodeJson(FrameKind.bootstrap, bootstrap));
    // Resend our member list. On joining, the recipient discards the members that it heard of earlier, because they
    // could have belonged to another cluster.
    this.#reports.sendComplete();
  }

  /** Closes the connections to a process, with this reason. */
  disconnect(id: MemberId, error: HoldfastError): void {
    this.#link?.disconnect(id, error);
  }

  #newLink(): PeerLinks {
    const setup = this.#setup;
    return this.#platform.link({
      peers: this.#targets(),
      route: (targets) => this.#directory?.route(targets) ?? targets,
      localSecret: () => this.#directory?.secret,
      listen: setup.settings.listen,
      isDiscovered: setup.settings.isDiscovered,
      refusesForwarding: refusesForwarding(setup),
      tls: setup.tls,
      secret: setup.secret,
      limits: {
        linkStallMs: Math.max(limits.linkStallMs, 3 * setup.settings.timers.heartbeatMs),
      },
      random: Math.random,
      hello: () => {
        const { active } = this;
        const waiting = active === undefined ? undefined : { active, pid: process.pid };
        return { ...this.#membership.hello(), listeningMs: this.#listeningMs, waiting };
      },
      checkPeer: (hello) => this.#membership.checkPeer(hello),
      onBytes: (from, bytes, start, end) =>
        this.#membership.sharesCluster(from) ? this.#owner.offer(from, bytes, start, end) : start,
      onFrame: (from, frame) => this.#receive(from, frame),
      onUp: (id, hello) => {
        const { runId, name, address, zone, peerKind, versions, syncsFirst, waiting } = hello;
        const member = { id, name, address, ...(zone !== undefined && { zone }) };
        const host = this.#link?.hostOf(id);
        this.#connect({ ...member, host, runId, peerKind, syncsFirst, waiting, newest: versions.newest });
        this.#guardBootstrap(() => this.#membership.up(hello));
        this.#roster.announce();
        this.listed.tick();
      },
      onDown: (peer, reason) => {
        this.#disconnect(peer);
        if (reason?.code === CLONED && !this.#membership.hasYielded)
          this.#owner.failed(new HoldfastError('FOREIGN', reason.message));
      },
      onRefused: (name, error) => {
        this.listed.refused(name, error.message);
        this.#owner.refused(name, error);
      },
      status: (request) => this.#reply(request, setup),
    });
  }

  #connect(peer: ConnectedPeer): void {
    this.connected.set(peer.id, peer);
    if (peer.peerKind !== 'replica') this.#placement.up(peer.id, this.#platform.clock.now());
    this.#roster.announce();
    this.#owner.up(peer);
    this.#subscribers.up(peer);
    // The new peer needs the membership to find the leaders, and our RESP address before it serves a Redis client.
    this.#reports.sendComplete();
  }

  #disconnect(id: MemberId): void {
    const peer = this.connected.get(id);
    if (peer === undefined) return;
    this.connected.delete(id);
    this.#placement.down(id);
    this.#reports.down(id);
    this.#subscribers.down(id);
    this.#roster.respPorts.down(id);
    this.known.down(id);
    this.service.down(id);
    this.siblings.down(id);
    this.#owner.down(peer, peer.isClosing === true || (this.#isClosed && this.#placement.isLeaving));
    this.#membership.down(id);
    this.#roster.announce();
    // Report a lost connection to a member immediately. Otherwise another voter may stop in the belief that the
    // remaining majority is still connected (rule C17). Other disconnects wait for the periodic report, or scaling down
    // by 50 non-members would make each process broadcast 50 reports.
    if (this.known.members?.some((member) => member.id === id)) this.#reports.send();
  }

  /** Replies to the command-line tool. */
  #reply(request: unknown, { settings }: WorkerSetup): unknown {
    const { members } = checkJson(request ?? {}, STATUS_REQUEST, 'status request');
    if (members !== undefined) return this.service.request(members);
    const peers = this.#roster.list();
    const opened = this.#owner.openedStatus(peers);
    const status = storeStatusOf({ ...settings, name: this.#self.name }, peers, opened);
    return opened ? status : { ...status, waitsFor: this.listed.wait?.reason };
  }

  #receive(from: MemberId, frame: Frame): void {
    if (frame.kind === FrameKind.report) {
      this.#reports.received(from, frame.body);
      this.#join();
    } else if (frame.kind === FrameKind.subscribers) this.#subscribers.received(from, frame.body);
    else if (frame.kind === FrameKind.bootstrap) {
      // Decode outside `#guardBootstrap`, so that a malformed frame closes its connection instead of faulting the store.
      const bootstrap = decodeBootstrap(frame.body);
      this.#membership.received(from, bootstrap);
      this.#join();
    } else if (frame.kind === FrameKind.rollCall) {
      const message = decodeRollCall(frame.body);
      this.#guardBootstrap(() => this.listed.rollCall.receive(from, message));
    } else if (this.#membership.sharesCluster(from)) this.#receiveWithinCluster(from, frame);
  }

  #receiveWithinCluster(from: MemberId, frame: Frame): void {
    switch (frame.kind) {
      case FrameKind.heartbeats:
        for (const { shard, message } of decodeHeartbeats(frame.body))
          this.#owner.message(shard, sentBy(from, message));
        break;
      case FrameKind.heartbeatReplies:
        for (const { shard, message } of decodeHeartbeatReplies(frame.body))
          this.#owner.message(shard, sentBy(from, message));
        break;
      case FrameKind.memberRequest:
        this.service.requested(from, frame.body);
        break;
      case FrameKind.memberReply:
        this.service.replied(frame.body);
        break;
      case FrameKind.metrics:
        this.siblings.received(from, frame.body);
        break;
      case FrameKind.message:
        this.#owner.message(frame.shard, sentBy(from, decodeMessage(frame.body)));
        break;
      default:
        this.#owner.frame(from, frame.kind, frame.shard, frame.body);
    }
  }

  /** Runs a step that may persist a bootstrap record. A failure, such as a full disk, faults the store. */
  #guardBootstrap(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#owner.failed(error);
    }
  }
}

/**
 * Whether to reject relayed connections (rule I10). A named process is configured with its address, but a discovered
 * process learns its address from the peer list, and a relay could make it adopt the wrong one.
 */
function refusesForwarding({ settings, secret, tls }: WorkerSetup): boolean {
  return settings.isDiscovered && (secret ?? tls) !== undefined;
}

/** Returns `message` if its sender is `from`, the connected peer (rule I3). Throws `PROTOCOL` otherwise. */
function sentBy<T extends Message>(from: MemberId, message: T): T {
  if (message.from === from) return message;
  throw protocolError(`member ${from} sent a message of member ${message.from}`);
}
