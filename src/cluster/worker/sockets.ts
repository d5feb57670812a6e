/** The connections of the shard worker to the other peers, and the reports that the processes exchange on them. */
import type { LeaderlessRequest, MemberReply, MemberRequest } from '../../engine/member-requests.js';
import type { ShardId } from '../../engine/router.js';
import { HoldfastError, protocolError } from '../../errors.js';
import type { RespPort } from '../../events.js';
import { limits } from '../../limits.js';
import type { FoundingRecord } from '../../log/identity.js';
import { type Frame, FrameKind } from '../../net/codec/frame.js';
import { decodeJson, encodeJson } from '../../net/codec/json-body.js';
import { decodeHeartbeatReplies, decodeHeartbeats, decodeMessage } from '../../net/codec/message-codec.js';
import { zeroId } from '../../net/handshake.js';
import type { LinkTarget } from '../../net/link-targets.js';
import type { PeerConnection } from '../../net/peer-link.js';
import type { TlsMaterial } from '../../net/tls.js';
import { type Configuration, type Member, memberOf, versionOf } from '../../raft/configuration.js';
import type { Heartbeat, HeartbeatReply, MemberId, Message } from '../../raft/types.js';
import type { Backups } from '../backup/backups.js';
import { repeat } from '../clock.js';
import { readFounding } from '../members/founding.js';
import { KnownMembers } from '../members/known-members.js';
import type { Membership } from '../members/membership.js';
import type { HostEvent, HostStatus, PeerInfo, ShardReport, WorkerSetup } from '../protocol.js';
import { decodeRollCall, type RollCallMessage } from '../roll-call/messages.js';
import type { RollCallShard } from '../roll-call/roll-call.js';
import { type DirectorySocket, directorySocketOf } from '../sharing/directory-socket.js';
import type { ConnectedPeer, Listing, Network } from '../transport.js';
import { ListedPeers } from './listed-peers.js';
import { decodeReport, MemberService, type Report, shardReportOf } from './member-service.js';
import { type Move, Placement } from './placement.js';
import { RespPorts } from './resp-ports.js';
import { type PeerLinks, processSockets, type SocketsPlatform } from './sockets-platform.js';

/** Handles the messages and events of the connections. */
export interface SocketsOwner {
  /** See `LinkOptions.onBytes`. */
  offer(from: MemberId, bytes: Buffer, start: number, end: number): number;
  message(shard: ShardId, message: Message): void;
  /** Another frame of a shard. */
  frame(from: MemberId, kind: FrameKind, shard: ShardId, body: Buffer): void;
  up(peer: ConnectedPeer): void;
  down(peer: ConnectedPeer): void;
  refused(name: string | undefined, error: HoldfastError): void;
  /** The known processes have changed. */
  peers(peers: readonly PeerInfo[]): void;
  /** The members or the cluster version have changed. Stores them for the next start. */
  members(configuration: Configuration): void;
  /** Changes the members. Called if this process leads shard 0. */
  change(request: MemberRequest): MemberReply;
  /** Handles the requests of a recovery that need no leader. */
  recover(request: LeaderlessRequest): MemberReply | Promise<MemberReply>;
  /** Returns the state of all shards. */
  status(): readonly HostStatus[];
  /** Another peer has reported the shards that it leads. */
  reported(shards: readonly ShardReport[]): void;
  /** Transfers the leadership of a shard. */
  transfer(move: Move): void;
  /** Returns a shard for a roll call, or undefined until the shards are open. */
  rollCallShard(shard: ShardId): RollCallShard | undefined;
  backups(): Pick<Backups, 'rollCall' | 'report' | 'heard'>;
  emit(event: HostEvent): void;
  /** The founding record could not be stored. */
  failed(error: unknown): void;
}

/** How often members exchange the number of members that they reach, and shards are transferred. */
const PLACEMENT_EVERY_MS = 500;

/** The connections to other peers. */
export class Sockets implements Network {
  readonly #membership: Membership;
  readonly #owner: SocketsOwner;
  /** Undefined while this process has nobody to connect to, and nobody can connect to it. */
  #link: PeerLinks | undefined;
  readonly #setup: WorkerSetup;
  readonly #directory: DirectorySocket | undefined;
  readonly #platform: SocketsPlatform;
  readonly connected = new Map<MemberId, ConnectedPeer>();
  /** The connected processes that have reported `isStopping`. */
  readonly #stopping = new Set<MemberId>();
  readonly #placement = new Placement();
  readonly #respPorts = new RespPorts();
  readonly #subscribers: ReturnType<SocketsPlatform['subscribers']>;
  #self: Member;
  readonly listed: ListedPeers;
  readonly #list: ReturnType<SocketsPlatform['list']>;
  #tls: TlsMaterial | undefined;
  readonly known: KnownMembers;
  readonly service: MemberService;
  #announced = '';
  #leaving = false;
  #isCutOff = false;
  /** With spread data: what each connected process has reported as {@link Report.voters}. */
  readonly #votersOf = new Map<MemberId, number>();
  /** What all connected processes have received. */
  #reportedState: string | undefined;
  readonly #isReplica: boolean;
  #cancelPlacement: (() => void) | undefined;
  #cancelFounding: (() => void) | undefined;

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
      isUp: (id) => this.isUp(id),
      isUrgent: () => this.listed.isUrgent,
      onChange: () => this.listChanged(),
      onRefused: (error) => owner.refused(undefined, error),
    });
    this.#list = list;
    this.known = new KnownMembers(this.#self, list, members);
    this.listed = new ListedPeers({
      self: self.id,
      settings: setup.settings,
      list,
      clock: platform.clock,
      network: this,
      founding: membership,
      shard: (shard) => owner.rollCallShard(shard),
      archive: () => owner.backups().rollCall,
      keepOnly: (ids) =>
        this.#link?.keepOnly(ids, new HoldfastError('IO', 'an election has reset the connections')),
      guard: (work) => this.#guardFounding(work),
      emit: (event) => owner.emit(event),
    });
    this.#isReplica = setup.settings.role === 'replica';
    this.#membership = membership;
    this.service = new MemberService({
      shardCount: setup.settings.shards,
      isSpread: setup.settings.copies !== undefined,
      network: this,
      leader: () => this.#leader(),
      change: (request) => owner.change(request),
      recover: (request) => owner.recover(request),
      peers: () => this.#infos(),
      areOthersStopping: () => [...this.connected.keys()].every((peer) => this.#stopping.has(peer)),
      clock: platform.clock,
    });
    this.#owner = owner;
    this.#subscribers = platform.subscribers(
      setup.shards.map(({ replica }) => replica),
      this,
    );
    const isAlone =
      !setup.settings.isDiscovered &&
      setup.settings.listen === undefined &&
      this.#targets().every(({ address }) => address === '');
    this.#setup = setup;
    this.#directory = directorySocketOf(setup);
    this.#link = isAlone && !this.#directory?.dials ? undefined : this.#newLink(setup);
  }

  /** Listens and connects to the peers. Rejects with `IO` if the process cannot listen on its address. */
  async start(): Promise<void> {
    await this.#link?.start();
    this.#list.start();
    this.#maintainDirectory();
    this.announce();
    this.#cancelPlacement = repeat(this.#platform.clock, PLACEMENT_EVERY_MS, () => {
      this.#maintainDirectory();
      this.#transferShards();
      this.#membership.admit();
      this.#subscribers.send();
      this.listed.report();
    });
    this.#guardFounding(() => this.listed.rollCall.start());
    this.listed.report();
  }

  /** W2: accepts the processes that share the directory. A store without peers needs its link only for them. */
  #maintainDirectory(): void {
    this.#directory?.maintain((socket) => {
      if (this.#link === undefined) {
        this.#link = this.#newLink(this.#setup);
        this.#link.start().catch((error) => this.#owner.failed(error));
      }
      this.#link.admitLocal?.(socket);
    });
  }

  /** Allows this process to found a cluster after `delayMs`. */
  foundAfter(delayMs: number): void {
    this.#cancelFounding = this.#platform.clock.after(delayMs, () => {
      this.#membership.start();
      this.#tickRollCall();
    });
  }

  #tickRollCall(): void {
    this.#guardFounding(() => this.listed.rollCall.tick());
  }

  get founding(): FoundingRecord | undefined {
    return this.#membership.founding;
  }

  get listing(): Listing {
    return this.listed.listing;
  }

  get listProblem(): string | undefined {
    return this.#list.problem;
  }

  get awaitsListing(): boolean {
    return this.listed.listedByMs !== undefined;
  }

  /** This process and the connected ones, as they would appear in a configuration. */
  get running(): Member[] {
    return [this.#self, ...this.connected.values()].map(memberOf);
  }

  #targets(): LinkTarget[] {
    return this.known.targets(this.listed.needsList);
  }

  /** The list has other addresses, or other processes were found at them. One of them can be this process. */
  listChanged(): void {
    const { ownAddress: address } = this.listed.list;
    if (address !== this.#self.address) {
      this.#self = { ...this.#self, address };
      this.membersChanged();
    } else this.#link?.setPeers(this.#targets());
    this.#tickRollCall();
    this.listed.report();
  }

  /** Closes all connections. */
  async close(): Promise<void> {
    this.#cancelPlacement?.();
    this.#cancelFounding?.();
    this.listed.rollCall.stop();
    this.#subscribers.close();
    const closed = Promise.all([this.#list.close(), this.#link?.close()]);
    this.#directory?.close();
    await closed;
  }

  setTls(tls: TlsMaterial): void {
    this.#tls = tls;
    this.#link?.setTls(tls);
  }

  /** Reports the port of this process for Redis clients. */
  setResp(resp: RespPort | undefined): void {
    this.#respPorts.set(this.#self, resp);
    this.#reportNews();
    this.announce();
  }

  isUp(peer: MemberId): boolean {
    return this.connected.has(peer);
  }

  get members(): Configuration | undefined {
    return this.known.committed;
  }

  /** Shard 0 has committed these members, so this process stores them and connects to them. */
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
    this.#link?.setPeers(this.#targets());
  }

  /** This process continues as the only voter of a new cluster. The caller informs the shards. */
  recovered(founding: FoundingRecord, members: Configuration): void {
    this.#membership.refound(founding);
    this.service.clearReports();
    this.known.founded(members.members);
    this.setMembers(members);
  }

  /** Connects to the known members, and reports them. The others accept messages of a new member only after this report. */
  membersChanged(): void {
    this.#link?.setPeers(this.#targets());
    this.#reportNews();
    this.announce();
  }

  /** Reports the known processes if something has changed. */
  announce(): void {
    const peers = this.#infos();
    const text = JSON.stringify(peers);
    if (text !== this.#announced) this.#owner.peers(peers);
    this.#announced = text;
  }

  /** Returns the members and the other running processes. */
  #infos(): PeerInfo[] {
    const marked = (process: Member, isReplica: boolean, clusterId: string | undefined) => ({
      ...process,
      ...(clusterId === zeroId && { isEmpty: true as const }),
      ...(isReplica && { isReplica }),
    });
    const others = [...this.connected.values()].map((peer) => {
      return marked(memberOf(peer), peer.role === 'replica', this.#membership.helloOf(peer.id)?.clusterId);
    });
    const processes = [marked(this.#self, this.#isReplica, this.#membership.clusterId), ...others];
    const errorOf = (name: string) => this.#link?.statistics().get(name)?.lastError;
    return this.#respPorts.addTo(this.known.describe(processes, errorOf));
  }

  /** Returns the leader of shard 0. */
  #leader(): MemberId | 'self' {
    const leader = this.#owner.status().find(({ shard }) => shard === 0)?.leader ?? 0;
    return leader === this.#self.id ? 'self' : leader;
  }

  /** The bytes that wait to be sent to all peers. */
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

  /**
   * Reports that this process reaches no member, because it will close soon. It has handed over its shards,
   * and would otherwise look like the best target for the next transfer.
   */
  leave(): void {
    this.#leaving = true;
    this.#report();
  }

  reportVoters(): void {
    this.#report();
  }

  /** Sends a complete report to all connected processes. */
  #reportNews(): void {
    this.#reportedState = undefined;
    this.#report();
  }

  /**
   * Sends this process's report to all connected ones. A leader sends it regularly, because receivers discard
   * an old one. Any other process sends it only after a change, or if a connection was too full for the last
   * one.
   */
  #report(statuses = this.#owner.status()): void {
    const reach = this.#leaving ? 0 : this.#placement.reach;
    const led = statuses.filter(({ role }) => role === 'leader').map(shardReportOf);
    const { isStopping } = this.service;
    const voters = this.#voters;
    const backup = this.#owner.backups().report;
    const state = JSON.stringify([reach, isStopping, voters, backup]);
    if (led.length === 0 && state === this.#reportedState) return;
    const frame = encodeJson(FrameKind.report, {
      clusterId: this.#membership.clusterId,
      reach,
      voters,
      shards: led,
      isStopping,
      backup,
      resp: this.#respPorts.of(this.#self.id),
      ...(this.#reportedState === undefined && { members: this.known.newest, listing: this.listing }),
    } satisfies Report);
    this.#reportedState = state;
    for (const peer of this.connected.keys())
      if (!this.send(peer, 'control', frame)) this.#reportedState = undefined;
    this.service.reported(led);
    // The leader of shard 0 also needs the voters of the shards that its own process leads (rule H5).
    if (this.known.committed?.placement !== undefined) this.#owner.reported(led);
  }

  #transferShards(): void {
    const statuses = this.#owner.status();
    this.#report(statuses);
    // While a member is missing, the error of its last connection attempt changes without an event, so it is
    // polled here.
    if (!this.known.members?.every(({ id }) => id === this.#self.id || this.isUp(id))) this.announce();
    if (this.#leaving) return;
    const isCutOff = [...this.#votersOf.values()].some((count) => count > (this.#voters ?? count));
    if (isCutOff !== this.#isCutOff) this.#owner.emit({ event: 'cutOff', isCutOff });
    this.#isCutOff = isCutOff;
    for (const move of this.#placement.moves(this.#self.id, statuses, this.#platform.clock.now()))
      this.#owner.transfer(move);
  }

  /** Sends the founding record. */
  sendFounding(to: MemberId, founding: FoundingRecord): void {
    const terms = this.#owner.status().map(({ term }) => term);
    this.listed.rollCall.admit(to, terms);
    this.#link?.send(to, 'control', encodeJson(FrameKind.founding, founding));
    // The receiver drops the members that it has heard before, because they could be those of another cluster.
    this.#reportNews();
  }

  /** Closes the connections to a process, with this reason. */
  disconnect(id: MemberId, error: HoldfastError): void {
    this.#link?.disconnect(id, error);
  }

  #newLink(setup: WorkerSetup): PeerLinks {
    return this.#platform.link({
      peers: this.#targets(),
      route: (targets) => this.#directory?.route(targets) ?? targets,
      localSecret: () => this.#directory?.secret,
      listen: setup.settings.listen,
      isDiscovered: setup.settings.isDiscovered,
      tls: setup.tls,
      ...(setup.secret === undefined ? {} : { secret: setup.secret }),
      limits: {
        linkStallMs: Math.max(limits.linkStallMs, 3 * setup.settings.timers.heartbeatMs),
      },
      random: Math.random,
      hello: () => this.#membership.hello(),
      checkPeer: (hello) => this.#membership.checkPeer(hello),
      onBytes: (from, bytes, start, end) =>
        this.#membership.sharesCluster(from) ? this.#owner.offer(from, bytes, start, end) : start,
      onFrame: (from, frame) => this.#receive(from, frame),
      onUp: (id, { name, address, role, ...hello }) => {
        const { runId, zone, versions, syncsFirst } = hello;
        this.#connect({
          id,
          runId,
          name,
          address,
          ...(zone !== undefined && { zone }),
          role,
          syncsFirst,
          newest: versions.newest,
        });
        this.#guardFounding(() => this.#membership.up({ name, address, role, ...hello }));
        this.announce();
        this.#tickRollCall();
      },
      onDown: (peer) => this.#disconnect(peer),
      onRefused: (name, error) => {
        this.listed.refused(name, error.message);
        this.#owner.refused(name, error);
      },
      status: (request) => this.#reply(request, setup),
    });
  }

  #connect(peer: ConnectedPeer): void {
    this.connected.set(peer.id, peer);
    if (peer.role !== 'replica') this.#placement.up(peer.id, this.#platform.clock.now());
    this.announce();
    this.#owner.up(peer);
    this.#subscribers.up(peer);
    // The new process needs the members to find the leaders, and the port before it replies to its first Redis client.
    this.#reportNews();
  }

  #disconnect(id: MemberId): void {
    const peer = this.connected.get(id);
    if (peer === undefined) return;
    this.connected.delete(id);
    this.#stopping.delete(id);
    this.#placement.down(id);
    this.#votersOf.delete(id);
    this.#subscribers.down(id);
    this.#respPorts.down(id);
    this.known.down(id);
    this.service.down(id);
    this.#owner.down(peer);
    this.#membership.down(id);
    this.announce();
  }

  /** Replies to the command-line tool. */
  #reply(request: unknown, { settings }: WorkerSetup): unknown {
    const { members } = (request ?? {}) as { members?: MemberRequest };
    if (members !== undefined) return this.service.request(members);
    const shards = this.#owner.status();
    const { shards: shardCount, isDiscovered } = settings;
    const waitsFor = shards.length === 0 ? this.listed.wait?.reason : undefined;
    return { name: this.#self.name, peers: this.#infos(), shardCount, shards, isDiscovered, waitsFor };
  }

  #receive(from: MemberId, frame: Frame): void {
    if (frame.kind === FrameKind.report) this.#reported(from, decodeReport(frame.body));
    else if (frame.kind === FrameKind.subscribers) this.#subscribers.received(from, frame.body);
    else if (frame.kind === FrameKind.founding) this.#founding(from, readFounding(decodeJson(frame.body)));
    else if (frame.kind === FrameKind.rollCall) this.#rollCall(from, decodeRollCall(frame.body));
    else if (this.#membership.sharesCluster(from)) this.#receiveWithinCluster(from, frame);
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
      case FrameKind.message:
        this.#owner.message(frame.shard, sentBy(from, decodeMessage(frame.body)));
        break;
      default:
        this.#owner.frame(from, frame.kind, frame.shard, frame.body);
    }
  }

  /** See {@link Report.voters}. */
  get #voters(): number | undefined {
    const { members, placement } = this.members ?? {};
    return placement && members?.filter(({ id }) => id === this.#self.id || this.isUp(id)).length;
  }

  #reported(from: MemberId, report: Report): void {
    const { clusterId, reach, shards, resp, isStopping, members, listing } = report;
    const membership = this.#membership;
    const before = membership.helloOf(from)?.clusterId;
    membership.stated(from, clusterId);
    const sender = this.connected.get(from);
    if (sender === undefined) return;
    if (listing !== undefined) this.connected.set(from, { ...sender, address: listing.address, listing });
    this.#owner.backups().heard(from, report.backup);
    const hasNewPort = this.#respPorts.set(sender, resp);
    this.#placement.reported(from, reach);
    if (report.voters !== undefined) this.#votersOf.set(from, report.voters);
    if (isStopping === true) this.#stopping.add(from);
    // A process without a cluster uses the members of a voter or of a working cluster. If only a replica is
    // left of a cluster that has ended, its members are outdated, and are ignored.
    const { isVoter, isServing } = membership.helloOf(from)?.cluster ?? {};
    const isRelevant = membership.sharesCluster(from) || (!membership.founding && (isVoter || isServing));
    if (members !== undefined && isRelevant) {
      this.known.heard(from, members);
      this.#link?.setPeers(this.#targets());
    }
    if (hasNewPort || listing !== undefined || before !== clusterId) this.announce();
    // A process can ignore the members in a report until it belongs to the cluster, so the next report repeats them.
    if (before !== clusterId) this.#reportedState = undefined;
    if (!membership.sharesCluster(from)) return;
    this.service.reported(shards);
    this.#owner.reported(shards);
    membership.admit();
  }

  #rollCall(from: MemberId, message: RollCallMessage): void {
    this.#guardFounding(() => this.listed.rollCall.receive(from, message));
  }

  #founding(from: MemberId, founding: FoundingRecord): void {
    this.#guardFounding(() => this.#membership.received(from, founding));
  }

  /**
   * Runs a step that may store a founding record. If that fails, for example on a full disk, the store is
   * faulted.
   */
  #guardFounding(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#owner.failed(error);
    }
  }
}

/** Returns the message if `from`, the connected member, is its sender (rule I3). Throws a `PROTOCOL` error otherwise. */
function sentBy<T extends Message>(from: MemberId, message: T): T {
  if (message.from === from) return message;
  throw protocolError(`member ${from} sent a message of member ${message.from}`);
}
