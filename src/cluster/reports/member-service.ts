/**
 * Handles membership requests on the shard worker, and routes them to the leader of shard 0. Also collects the voters
 * that the leader of each shard reports, so that any process can tell whether a peer is safe to stop.
 */

import { logBug } from '../../base/bugs.ts';
import { HoldfastError, toHoldfastError } from '../../base/errors.ts';
import { count, either, objectOf, string } from '../../base/json-shape.ts';
import { deferred, within } from '../../base/wait.ts';
import type { LeaderlessRequest, MemberReply, MemberRequest } from '../../engine/member-requests.ts';
import { FrameKind } from '../../net/codec/frame.ts';
import { decodeJson, encodeJson } from '../../net/codec/json-body.ts';
import { type Configuration, revisionOf, votersOf } from '../../raft/configuration.ts';
import { hasQuorum, majority } from '../../raft/quorum.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import { namesOf } from '../../status/peers.ts';
import type { Clock } from '../clock.ts';
import { LeaderReports } from '../leader-reports.ts';
import { waiting } from '../members/member-changes.ts';
import { describeSplit, type Mesh } from '../members/mesh.ts';
import type { Failure, PeerInfo, ShardReport, ShardVoteState } from '../protocol.ts';
import type { Network } from '../transport.ts';
import { MEMBER_REPLY, MEMBER_REQUEST } from './member-shapes.ts';

/** Leader reports expire after this time. Leaders report twice a second. */
const REPORT_MS_MAX = 2_000;
/** Bounds of the adaptive timeout for a forwarded request. After a timeout, the caller retries. */
const REPLY_MS = { min: 1_000, max: 8_000 } as const;

/** How long a peer that was cleared to stop counts as absent, even though it is still running. */
const RESERVED_MS = 10_000;

/** The reply of another process, or the error with which it refuses the request. */
type Answer = MemberReply | Failure;

export const REQUEST = objectOf<{ id: number; request: MemberRequest }>({
  id: count,
  request: MEMBER_REQUEST,
});
export const REPLY = objectOf<{ id: number; reply: Answer }>({
  id: count,
  reply: either(objectOf<Failure>({ code: string, message: string }), MEMBER_REPLY),
});

/** Dependencies of {@link MemberService}. */
export interface MemberServiceDeps {
  readonly shardCount: number;
  readonly network: Pick<Network, 'send' | 'members' | 'connected' | 'listed'>;
  readonly mesh: Pick<Mesh, 'splitAmong'>;
  /** Whether the peers are discovered and have no `dir`, so the last one must hand its data to a successor (C19). */
  readonly needsSuccessor: boolean;
  /** Returns the leader of shard 0. `'self'` is this process, 0 is none. */
  readonly leader: () => MemberId | 'self';
  /** Returns the state of this process in each shard. */
  readonly status: () => readonly ShardVoteState[];
  /** Handles a request on the leader of shard 0. */
  readonly change: (request: MemberRequest) => MemberReply;
  /** Handles the requests for manual recovery from quorum loss, which must work without a leader. */
  readonly recover: (request: LeaderlessRequest) => MemberReply | Promise<MemberReply>;
  /** Returns the known processes. */
  readonly peers: () => readonly PeerInfo[];
  readonly clock: Pick<Clock, 'now' | 'after'>;
}

/** Forwards membership requests to the leader of shard 0, and collects the reports of all shard leaders. */
export class MemberService {
  /** Whether this process has finished its work, and only keeps running while other processes need its vote. */
  isStopping = false;
  protected readonly deps: MemberServiceDeps;
  /** What the leaders have reported, including this process. */
  readonly reports: LeaderReports;
  readonly #pending = new Map<number, { readonly to: MemberId; readonly end: (reply: Answer) => void }>();
  /** On the leader of shard 0: the peers that were granted permission to stop, by name, and when each grant expires. */
  readonly #reservedUntilMs = new Map<string, Milliseconds>();
  #lastId = 0;
  #replyMs: Milliseconds = REPLY_MS.min;
  /** When the last request was sent. */
  #askedAtMs: Milliseconds = 0;

  constructor(deps: MemberServiceDeps) {
    this.deps = deps;
    this.reports = new LeaderReports(deps.clock);
  }

  /** Requests a change from the leader. Rejects with `NOT_ALLOWED` or `NOT_FOUND` if the change is impossible. */
  async request(request: MemberRequest): Promise<MemberReply> {
    if (request.action === 'stop') return this.#mayStop(request);
    if (request.action === 'recover') return this.deps.recover(request);
    const reply = await this.ask(request);
    // The reply only covers shard 0. The caller may stop a peer next, so it must wait until all shards have
    // the change.
    if (!reply.done || request.action === 'transfer' || request.action === 'leave') return reply;
    if (reply.version !== undefined) return this.#hasVersion(reply.version);
    const ofAllShards = this.#isComplete(reply.revision, request);
    return ofAllShards.done ? ofAllShards : { ...ofAllShards, hasBegun: true };
  }

  protected async ask(request: MemberRequest): Promise<MemberReply> {
    const to = this.deps.leader();
    return to === 'self' ? this.deps.change(request) : this.askProcess(to, request);
  }

  /** Sends a request to another process. The reply is not `done` if that process is gone or too slow. */
  async askProcess(to: MemberId, request: MemberRequest): Promise<MemberReply> {
    const { network, clock } = this.deps;
    const id = ++this.#lastId;
    const frame = encodeJson(FrameKind.memberRequest, { id, request });
    if (to === 0 || !network.send(to, 'control', frame)) return noLeader;
    this.#askedAtMs = clock.now();
    const { promise, resolve: end } = deferred<Answer>();
    this.#pending.set(id, { to, end });
    const reply = await within(promise, this.#replyMs, { clock, onLate: () => noLeader });
    this.#pending.delete(id);
    if ('code' in reply) throw new HoldfastError(reply.code, reply.message);
    return reply;
  }

  /** Handles a request of another process. */
  requested(from: MemberId, body: Buffer): void {
    const { id, request } = decodeJson(body, REQUEST, 'member request');
    let reply: unknown;
    try {
      reply = request.action === 'stop' ? this.#reserve(request.name) : this.replyTo(request);
    } catch (error) {
      // The reply has no stack, so a bug is also reported here.
      logBug(error);
      const { code, message } = toHoldfastError(error);
      reply = { code, message };
    }
    this.deps.network.send(from, 'control', encodeJson(FrameKind.memberReply, { id, reply }));
  }

  protected replyTo(request: MemberRequest): unknown {
    return this.deps.leader() === 'self' ? this.deps.change(request) : noLeader;
  }

  /** Handles the reply to {@link request}. */
  replied(body: Buffer): void {
    const { id, reply } = decodeJson(body, REPLY, 'member reply');
    const pending = this.#pending.get(id);
    // No pending request means that the reply arrived after the timeout. Every retry would time out as well, so double
    // the timeout (rule E13).
    const tookMs = pending === undefined ? this.#replyMs : this.deps.clock.now() - this.#askedAtMs;
    this.#replyMs = Math.min(Math.max(2 * tookMs, REPLY_MS.min), REPLY_MS.max);
    pending?.end(reply);
  }

  /**
   * Called when a process disconnects. Releases any permission to stop that it was granted, and resolves requests to it
   * as not `done`.
   */
  down(peer: MemberId): void {
    for (const { id, name } of this.deps.peers()) if (id === peer) this.#reservedUntilMs.delete(name);
    for (const { to, end } of this.#pending.values()) if (to === peer) end(noLeader);
  }

  /** Returns the leader reports of the shards that `matters` selects, or the reason why their voters are unknown. */
  #voters(matters: (shard: ShardId) => boolean = () => true): readonly ShardReport[] | string {
    const shards = [...Array(this.deps.shardCount).keys()].filter(matters);
    const missing = shards.find((shard) => !this.#hasLeader(shard));
    if (missing !== undefined) return `shard ${missing} has no leader`;
    const reports = shards.flatMap((shard) => this.reports.get(shard) ?? []);
    const changing = reports.find(({ current }) => current.length === 0);
    return changing === undefined ? reports : `shard ${changing.shard} has a membership change in progress`;
  }

  #hasLeader(shard: ShardId): boolean {
    return (
      this.deps.clock.now() - (this.reports.get(shard)?.atMs ?? Number.NEGATIVE_INFINITY) <= REPORT_MS_MAX
    );
  }

  /** Returns the voters that a shard will have once it has adopted `decided`, a configuration of shard 0. */
  protected dueVoters(decided: Configuration, _shard: ShardId): readonly MemberId[] {
    return votersOf(decided);
  }

  /** Whether a request about these members depends on the leader of a shard. */
  protected concerns(_shard: ShardId, _names: readonly string[]): boolean {
    return true;
  }

  /**
   * Whether the shards that `matters` selects have a leader, and a majority of their voters is connected to this
   * process.
   */
  isServing(matters?: (shard: ShardId) => boolean): boolean {
    const shards = this.#voters(matters);
    if (typeof shards === 'string') return false;
    const up = this.deps.peers().filter((peer) => peer.isConnected);
    const isUp = (id: MemberId) => up.some((peer) => peer.id === id);
    return shards.every((report) => hasQuorum(report, (id) => report.current.includes(id) && isUp(id)));
  }

  /** Whether this process and all shards have the members that the leader of shard 0 has committed, or newer ones. */
  #isComplete(revision = 0, request: MemberRequest): MemberReply {
    const { members } = this.deps.network;
    const names = ['name' in request ? request.name : [], 'by' in request ? request.by : []].flat();
    const shards = this.#voters((shard) => this.#hasLeader(shard) || this.concerns(shard, names));
    if (typeof shards === 'string') return waiting(shards);
    if (members === undefined || revisionOf(members) < revision)
      return waiting('this peer has not caught up');
    const late = shards.find((report) => {
      const voters = this.dueVoters(members, report.shard);
      return report.revision < revision || voters.some((id) => !report.voters.includes(id));
    });
    return late === undefined
      ? { done: true }
      : waiting(`shard ${late.shard} has a membership change in progress`);
  }

  /** Whether all shards use this cluster version. */
  #hasVersion(version: number): MemberReply {
    const shards = this.#voters();
    if (typeof shards === 'string') return waiting(shards);
    const late = shards.find((report) => report.version.current < version);
    return late === undefined ? { done: true, version } : waiting(`shard ${late.shard} has not upgraded yet`);
  }

  /**
   * Replies whether the named peer may stop. A stopping process may always stop if all its peers are stopping too.
   * Suppose that all three members are stopped together. The first closes, because the other two are a majority.
   * Without that shortcut, the other two would each wait for the other until they timed out, although neither has work
   * left.
   */
  async #mayStop(request: MemberRequest & { action: 'stop' }): Promise<MemberReply> {
    const { name, isStopping = false, reserves } = request;
    this.isStopping ||= isStopping;
    const others = [...this.deps.network.connected.values()];
    if (isStopping && others.every(({ report }) => report?.isStopping)) return { done: true };
    const reply = this.#canStop(name);
    const voters = this.deps.peers().filter(({ hasVote }) => hasVote);
    if (!reply.done || !reserves || voters.length < 2 || voters.every((peer) => peer.name !== name))
      return reply;
    const leader = this.deps.leader();
    return leader === 'self' ? this.#reserve(name) : this.askProcess(leader, request);
  }

  /**
   * C17: serializes stops by granting reservations on the leader of shard 0. When a StatefulSet rollout is undone, two
   * pods run their `preStop` hooks at the same time, and each sees the other still running. Closing peers count as
   * reserved too, because one may be a previous leader that granted its own reservation.
   */
  #reserve(name: string): MemberReply {
    const { clock, network, peers, leader } = this.deps;
    if (leader() !== 'self') return noLeader;
    const isLeaving = (peer: PeerInfo) =>
      (this.#reservedUntilMs.get(peer.name) ?? 0) > clock.now() ||
      network.connected.get(peer.id)?.report?.isClosing;
    const leaving = peers().filter((peer) => peer.isConnected && peer.name !== name && isLeaving(peer));
    const alone = this.#canStop(name);
    if (!alone.done) return alone;
    if (!this.#canStop(name, leaving).done) return waiting(`${namesOf(leaving)} must stop and return first`);
    this.#reservedUntilMs.set(name, clock.now() + RESERVED_MS);
    return alone;
  }

  /** C17: whether each shard keeps a connected majority if this peer stops, together with those in `leaving`. */
  #canStop(name: string, leaving: readonly PeerInfo[] = []): MemberReply {
    const isLeaving = ({ id }: PeerInfo) => leaving.some((peer) => peer.id === id);
    const peers = this.deps.peers().map((peer) => (isLeaving(peer) ? { ...peer, isConnected: false } : peer));
    if (peers.every((peer) => peer.name !== name))
      throw new HoldfastError('NOT_FOUND', `there is no peer ${name}`);
    // A store without peers has nobody to wait for. Its replicas share its directory, and one of them gets the lock
    // next.
    const isAlone = peers[0]?.address === '' && peers.slice(1).every(({ isReplica }) => isReplica);
    if (peers.length === 1 && this.deps.needsSuccessor)
      return waiting(`${name} has the only copy of the data`);
    if (peers.length === 1 || isAlone) return { done: true };
    const shards = this.#voters((shard) => this.concerns(shard, [name]));
    if (typeof shards === 'string') return waiting(shards);
    if (this.#isBecomingVoter(name, shards, peers)) return waiting(`${name} is being handed a vote`);
    const reason = shards.map((report) => this.#whyNeeded(name, report, peers)).find(Boolean);
    return reason === undefined ? { done: true } : waiting(reason);
  }

  /**
   * Whether `name` is this process, and has or is due a vote that the leaders' reports do not show yet. A closing voter may
   * be relying on it as its successor.
   */
  #isBecomingVoter(name: string, reports: readonly ShardReport[], peers: readonly PeerInfo[]): boolean {
    return this.deps.status().some(({ id, shard, voters, voteState, isReady }) => {
      const self = peers.find((peer) => peer.id === id && peer.name === name);
      const report = reports.find((other) => other.shard === shard);
      if (!isReady || self === undefined || report === undefined || report.voters.includes(id)) return false;
      const isEligible = !self.diskStall && !this.deps.network.listed?.awaitsListing;
      return voters.includes(id) || (voteState === 'joining' && isEligible);
    });
  }

  /** Returns why a shard still needs the peer `name`, or undefined if it does not. */
  #whyNeeded(name: string, report: ShardReport, peers: readonly PeerInfo[]): string | undefined {
    // A report can be up to two seconds old. A voter that it lists as caught up may have exited since, so only
    // connected voters count.
    const isUp = (voter: MemberId) => peers.some((peer) => peer.id === voter && peer.isConnected);
    // A process that has just started may only know outdated member ids. A voter with an unknown id could be the very
    // peer that is about to stop, so it does not count as remaining.
    const isOther = (voter: MemberId) => peers.some((peer) => peer.id === voter && peer.name !== name);
    const { shard, voters } = report;
    if (voters.every(isOther)) return undefined;
    // C20: a voter with a bad disk can still have every committed entry, if this shard is idle or nothing commits.
    const stalled = peers.filter(({ id, diskStall }) => diskStall && voters.includes(id) && isOther(id));
    const current = report.current.filter((voter) => isUp(voter) && stalled.every(({ id }) => id !== voter));
    const remaining = current.filter(isOther);
    if (hasQuorum(report, (id) => remaining.includes(id)))
      return describeSplit(this.deps.mesh.splitAmong(report, remaining), peers);
    if (stalled.length > 0) return `the log of ${namesOf(stalled)} cannot be written`;
    const absent = peers.filter((peer) => voters.includes(peer.id) && !current.includes(peer.id));
    if (absent.length === 0)
      return `shard ${shard} needs ${majority(voters.length)} of its ${voters.length} members`;
    const steps = absent.every(({ isConnected }) => isConnected) ? 'catch up' : 'be connected and catch up';
    return `${absent.map((peer) => peer.name).join(', ')} must ${steps} with shard ${shard} first`;
  }
}

const noLeader = waiting('shard 0 has no leader');
