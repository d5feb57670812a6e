/**
 * Requests about the members, on the thread with the sockets. The leader of shard 0 changes the members. The
 * leaders of all shards report their voters, so that each process knows which peer may stop.
 */
import { HoldfastError } from '../errors.js';
import type { RespPort } from '../events.js';
import { encodeFrame, FrameKind, noShard } from '../net/frame.js';
import { decodeJson, encodeJson } from '../net/json-body.js';
import { votersOf } from '../raft/configuration.js';
import { majority } from '../raft/quorum.js';
import type { MemberId, Milliseconds } from '../raft/types.js';
import { clearTimeout, setTimeout } from '../timers.js';
import type { MemberReply, MemberRequest } from './member-changes.js';
import type { HostStatus, PeerInfo, ShardId, ShardReport } from './protocol.js';
import { readRespPort } from './resp-ports.js';
import { failureOf } from './shard-worker.js';
import type { Network } from './transport.js';

/** A report that is older than this does not count. Leaders report twice a second. */
const REPORT_MS_MAX = 2_000;
/** The range of the time that the leader may take to reply. After it, the caller repeats its request. */
const REPLY_MS = { min: 1_000, max: 8_000 } as const;

/** Dependencies of {@link MemberService}. */
export interface MemberServiceDeps {
  readonly shardCount: number;
  readonly network: Pick<Network, 'send' | 'members'>;
  /** Returns the leader of shard 0. `'self'` is this process, 0 is none. */
  readonly leader: () => MemberId | 'self';
  /** Handles a request on the leader of shard 0. */
  readonly change: (request: MemberRequest) => MemberReply;
  /** Returns the known processes. */
  readonly peers: () => readonly PeerInfo[];
  readonly now: () => Milliseconds;
}

/** See the comment at the top of the file. */
export class MemberService {
  readonly #deps: MemberServiceDeps;
  readonly #reports = new Map<ShardId, ShardReport & { readonly atMs: Milliseconds }>();
  readonly #pending = new Map<number, (reply: unknown) => void>();
  #lastId = 0;
  #replyMs: Milliseconds = REPLY_MS.min;
  /** When the last request was sent. */
  #askedAtMs: Milliseconds = 0;

  constructor(deps: MemberServiceDeps) {
    this.#deps = deps;
  }

  /** Requests a change from the leader. Rejects with `ERR` if it can never be made. */
  async request(request: MemberRequest): Promise<MemberReply> {
    if (request.action === 'stop') return this.#canStop(request.name);
    const reply = await this.#ask(request);
    if (!reply.done || request.action === 'transfer') return reply;
    return reply.version === undefined ? this.#isComplete(reply.voters) : this.#hasVersion(reply.version);
  }

  async #ask(request: MemberRequest): Promise<MemberReply> {
    const { leader, network } = this.#deps;
    const to = leader();
    if (to === 'self') return this.#deps.change(request);
    const id = ++this.#lastId;
    const frame = encodeJson(FrameKind.memberRequest, { id, request });
    if (to === 0 || !network.send(to, 'control', frame)) return noLeader;
    this.#askedAtMs = this.#deps.now();
    const reply = await new Promise<unknown>((resolve) => {
      const timer = setTimeout(() => resolve(noLeader), this.#replyMs);
      this.#pending.set(id, (received) => {
        clearTimeout(timer);
        resolve(received);
      });
    }).finally(() => this.#pending.delete(id));
    const { code, message } = reply as { code?: unknown; message?: unknown };
    if (code !== undefined) throw new HoldfastError(String(code), String(message));
    return reply as MemberReply;
  }

  /** Handles a request of another process. */
  requested(from: MemberId, body: Buffer): void {
    const { id, request } = decodeJson(body) as { id: number; request: MemberRequest };
    let reply: unknown;
    try {
      reply = this.#deps.leader() === 'self' ? this.#deps.change(request) : noLeader;
    } catch (error) {
      reply = failureOf(error);
    }
    this.#deps.network.send(from, 'control', encodeJson(FrameKind.memberReply, { id, reply }));
  }

  /** Handles the reply to {@link request}. */
  replied(body: Buffer): void {
    const { id, reply } = decodeJson(body) as { id: number; reply: unknown };
    const resolve = this.#pending.get(id);
    // A reply without a waiting request was too late, and the next one would be as well (rule E13).
    const tookMs = resolve === undefined ? this.#replyMs : this.#deps.now() - this.#askedAtMs;
    this.#replyMs = Math.min(Math.max(2 * tookMs, REPLY_MS.min), REPLY_MS.max);
    resolve?.(reply);
  }

  /** Handles the report of a leader. */
  reported(shards: readonly ShardReport[]): void {
    const atMs = this.#deps.now();
    for (const report of shards) {
      if ((this.#reports.get(report.shard)?.term ?? 0) <= report.term)
        this.#reports.set(report.shard, { ...report, atMs });
    }
  }

  /** Returns the voters of each shard, or the reason why they are unknown. */
  #voters(): readonly ShardReport[] | string {
    const { shardCount, now } = this.#deps;
    const shards = Array.from({ length: shardCount }, (_, shard) => this.#reports.get(shard));
    const missing = shards.findIndex((report) => report === undefined || now() - report.atMs > REPORT_MS_MAX);
    if (missing >= 0) return `shard ${missing} has no leader`;
    const changing = shards.findIndex((report) => report?.current.length === 0);
    return changing < 0
      ? shards.filter((report) => report !== undefined)
      : `shard ${changing} still changes its members`;
  }

  /** Whether all shards have a leader, and a majority of their voters is connected to this process. */
  isServing(): boolean {
    const shards = this.#voters();
    if (typeof shards === 'string') return false;
    const up = this.#deps.peers().filter((peer) => peer.up);
    const isUp = (id: MemberId) => up.some((peer) => peer.id === id);
    return shards.every(({ voters, current }) => current.filter(isUp).length >= majority(voters.length));
  }

  /** Whether this process and all shards have the voters that the leader of shard 0 has committed. */
  #isComplete(expected: readonly MemberId[] = []): MemberReply {
    const { members } = this.#deps.network;
    const shards = this.#voters();
    if (typeof shards === 'string') return waiting(shards);
    const differ = (voters: readonly MemberId[]) =>
      voters.length !== expected.length || !expected.every((id) => voters.includes(id));
    if (members === undefined || differ(votersOf(members))) return waiting('this peer has not caught up');
    const late = shards.find(({ voters }) => differ(voters));
    return late === undefined ? { done: true } : waiting(`shard ${late.shard} still changes its members`);
  }

  /** Whether all shards use this cluster version. */
  #hasVersion(version: number): MemberReply {
    const shards = this.#voters();
    if (typeof shards === 'string') return waiting(shards);
    const late = shards.find((report) => report.version.current < version);
    return late === undefined ? { done: true, version } : waiting(`shard ${late.shard} does not use it yet`);
  }

  /** Whether each shard keeps a majority if this peer stops. */
  #canStop(name: string): MemberReply {
    const peers = this.#deps.peers();
    if (peers.every((peer) => peer.name !== name)) throw new HoldfastError('ERR', `there is no peer ${name}`);
    const shards = this.#voters();
    if (typeof shards === 'string') return waiting(shards);
    // The report of a leader can be older than the end of another process.
    const isUp = (voter: MemberId) => peers.some((peer) => peer.id === voter && peer.up);
    // A starting process knows outdated ids, so an unknown voter may be the peer that stops.
    const isOther = (voter: MemberId) => peers.some((peer) => peer.id === voter && peer.name !== name);
    for (const { shard, voters, ...report } of shards) {
      const needed = majority(voters.length);
      const current = report.current.filter(isUp);
      if (voters.every(isOther) || current.filter(isOther).length >= needed) continue;
      const absent = peers.filter((peer) => voters.includes(peer.id) && !current.includes(peer.id));
      const names = absent.map((peer) => peer.name).join(', ');
      if (names === '') return waiting(`shard ${shard} needs ${needed} of its ${voters.length} members`);
      const steps = absent.every(({ up }) => up) ? 'catch up' : 'be connected and catch up';
      return waiting(`${names} must ${steps} with shard ${shard} first`);
    }
    return { done: true };
  }
}

const waiting = (reason: string): MemberReply => ({ done: false, reason });
const noLeader = waiting('shard 0 has no leader');

/** What a process reports: how many others it reaches, the shards that it leads, and its port for Redis clients. */
interface Report {
  readonly reach: number;
  readonly shards: readonly ShardReport[];
  readonly resp: RespPort | undefined;
}

/** Encodes a {@link Report}. */
export function encodeReport(reach: number, shards: readonly HostStatus[], resp: Report['resp']): Buffer {
  const led = shards.filter(({ role }) => role === 'leader');
  const reports = led.map(({ shard, term, voters, current, matches, version }): ShardReport => {
    return { shard, term, voters, current, matches, version: { current: version.current } };
  });
  const report: Report = { reach, shards: reports, resp };
  return encodeFrame(FrameKind.report, noShard, Buffer.from(JSON.stringify(report)));
}

/** Decodes a report. Throws `PROTOCOL` if it is malformed. */
export function decodeReport(body: Buffer): Report {
  const report = decodeJson(body) as Report;
  return { ...report, resp: readRespPort(report.resp) };
}
