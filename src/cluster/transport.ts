/** What the shards know about other peers, and how they send messages to them. */

import type { BootstrapRecord } from '../disk/identity.ts';
import type { NativePageRequest } from '../native/addon.ts';
import { encodeFrame, FrameKind } from '../net/codec/frame.ts';
import { encodeMessage } from '../net/codec/message-codec.ts';
import type { Hello } from '../net/handshake.ts';
import type { PeerConnection } from '../net/peer-link.ts';
import { type Configuration, memberIdOf, memberOf } from '../raft/configuration.ts';
import type { Heartbeat, HeartbeatReply, MemberId, Message, Milliseconds } from '../raft/types.ts';
import type { ShardId } from '../requests/route.ts';
import type { DiskWait } from '../status/disk-stall.ts';
import type { Work } from '../status/progress.ts';
import type { PeerStatus, RespPort } from '../status/status.ts';
import { type DigestReport, encodeDigestReport } from './comparison.ts';
import type { PartialModeReport } from './partial-protocol.ts';
import type { BackupReport, ShardReport } from './protocol.ts';

/** What a process reports about its peer list, the addresses that its `peers` option resolves to. */
export interface Listing {
  /** Set while a probe may still add another spelling of a listed address to `addresses`. */
  readonly isProbing?: boolean;
  /**
   * The advertised address. With discovery, it is empty until the process finds itself among the addresses in `peers`.
   */
  readonly address: string;
  /** Whether the process assumes that its `peers` option lists every voter, as `autoHeal` requires. */
  readonly isTrusted: boolean;
  /** The addresses in a static `peers` option. Absent if `peers` is a DNS name or a function, or if `dir` is set. */
  readonly addresses?: readonly string[] | undefined;
  /** With discovery: the value of the process's `voters` option. */
  readonly voters?: number | undefined;
}

/** Why the peer list prevents a process from becoming a voter. */
export interface Unlisted {
  readonly reason: string;
  /**
   * Set if the voters' `peers` options include the process, but its own static `peers` list omits a voter. That happens
   * when an operator shortens the lists before removing the members. After more restarts, only the omitted voters would
   * be left, and the listed processes could bootstrap a second cluster without them. So `open()` must fail in such a
   * process.
   */
  readonly lacksVoter?: true;
  /** Set while a probe may still show that the missing address is another spelling of a listed one. */
  readonly isPending?: true;
}

/** A connection that a process reports having to a voter or potential voter. */
export interface ReportedLink {
  readonly id: MemberId;
  /** The remote IP address. Absent for the local socket of a shared directory. */
  readonly host?: string | undefined;
}

/** What a process reports about itself to all connected ones. */
export interface Report extends PartialModeReport {
  /** The sender's current cluster. It may have joined or bootstrapped one since the handshake. */
  readonly clusterId: string;
  readonly historyId?: string | undefined;
  /** C13: whether the sender has finished joining, so that its `open()` may resolve. */
  readonly hasJoined?: boolean;
  /** How many other members the sender is connected to. A closing process reports 0. */
  readonly reach: number;
  /** Set while the sender closes or hands its directory over. `reach` cannot tell: a sole member always reports 0. */
  readonly isClosing?: boolean;
  /** The sender's connections to non-replica processes (rules C17 and C18). */
  readonly links?: readonly ReportedLink[];
  /** The shards that the sender leads. */
  readonly shards: readonly ShardReport[];
  /** The address of the sender's RESP server. */
  readonly resp: RespPort | undefined;
  /** See `MemberService.isStopping`. */
  readonly isStopping?: boolean;
  /** The newest members known to the sender. Only in the first report of a connection, and after a change. */
  readonly members?: Configuration | undefined;
  /** The sender's address and peer list. Sent together with `members`. */
  readonly listing?: Listing | undefined;
  /** I5: connected processes outside the sender's cluster that appear in its `peers` option or among its members. */
  readonly listedEmpty?: readonly MemberId[] | undefined;
  /** C8: from the leader of shard 0, the members that have been disconnected for long enough to be replaced. */
  readonly givenUp?: readonly string[] | undefined;
  /** Undefined if the sender does not have the `backup` option. */
  readonly backup?: BackupReport | undefined;
  /** See `Roster.processes`. */
  readonly processes?: PeerStatus['processes'];
  /** See `Roster.liveStandbys`. */
  readonly liveStandbys?: number | undefined;
  /** C20: what the sender's log writes are waiting for. */
  readonly diskWait?: DiskWait | undefined;
  /** S7: the sender's work that other processes may have to wait for. */
  readonly work?: readonly Work[] | undefined;
  /** S6: the last wall-clock time at which any process had a change feed, if recent. Every process gossips it. */
  readonly feedReadAtMs?: number | undefined;
}

/**
 * A row in the table of connected processes: the hello of a process, and what it has sent since. Its reports update
 * `clusterId`, `historyId` and `address`.
 */
export interface ConnectedPeer extends Hello {
  readonly id: MemberId;
  readonly zone?: string;
  clusterId: string;
  historyId?: string | undefined;
  address: string;
  /** The remote IP address of our connection. Absent for the local socket of a shared directory. */
  readonly host: string | undefined;
  /** When the process connected, on the lease clock. */
  readonly sinceMs: Milliseconds;
  /** The latest report. Absent until the first one arrives. */
  report?: Report | undefined;
  /** From the latest complete report, as is `members`. */
  listing?: Listing | undefined;
  members?: Configuration | undefined;
  /** The bootstrap record that the process has offered us, kept until this process joins a cluster. */
  offer?: BootstrapRecord | undefined;
  /** Whether we have sent our bootstrap record to the process. */
  isAdmitted: boolean;
}

/** Returns the row for a process that has just connected. */
export function connectedPeerOf(
  { zone, ...hello }: Hello,
  sinceMs: Milliseconds,
  host?: string,
): ConnectedPeer {
  // A hello may have fields that this release does not know. They must not pass for ours.
  const unset = { report: undefined, listing: undefined, members: undefined, offer: undefined };
  const member = memberOf({ ...hello, zone, id: memberIdOf(hello.incarnation) });
  return { ...hello, ...member, ...unset, isAdmitted: false, sinceMs, host };
}

/** Returns the work that a process has reported, under its name. */
export function workOf({ name, report }: ConnectedPeer): Work[] {
  return report?.work?.map((work) => ({ ...work, peer: name })) ?? [];
}

/** The connections to other peers. Messages can be lost. */
export interface Network {
  /** On a standby: the process that has the directory lock. */
  readonly active?: MemberId | undefined;
  /** On a standby: asks the active process for its commit pages (rule F9). Throws `IO`. */
  requestPages?(): NativePageRequest | undefined;
  readonly connected: ReadonlyMap<MemberId, ConnectedPeer>;
  /** What this process has last reported about its own disk. */
  readonly roster?: Pick<Report, 'diskWait'>;
  /** Whether a standby of any member is alive, but not connected to this process (rule S5). */
  readonly hasAbsentStandby?: boolean;
  /** The cluster's bootstrap record. Undefined until this process belongs to a cluster. */
  readonly bootstrap?: BootstrapRecord | undefined;
  /** The state of the peer list: see `ListedPeers`. If absent, the `peers` option does not restrict who can vote. */
  readonly listed?: {
    readonly listing: Listing;
    readonly list: { readonly problem: string | undefined };
    readonly awaitsListing: boolean;
    readonly isCheckingForClones: boolean;
  };
  /** Whether any process of the cluster has recently had a change feed (rule S6). */
  readonly hasFeeds?: boolean;
  /** The committed membership of shard 0, which the other shards follow (rule C7). Undefined if unknown. */
  readonly members: Configuration | undefined;
  /** Publishes the membership that shard 0 has committed to the connection layer and the other shards. */
  setMembers(members: Configuration): void;
  /**
   * Called by shard 0 with its latest membership, committed or not. New voters may need each other's votes to complete
   * the membership change, so they must connect before it commits.
   */
  expectMembers?(members: Configuration): void;
  /** Immediately sends this process's report, because another process is waiting for it. */
  changed?(): void;
  isUp(peer: MemberId): boolean;
  /** Returns whether fewer than `bytesMax` bytes are queued. Default: the limit of {@link send}. */
  hasCapacity(to: MemberId, connection: PeerConnection, bytesMax?: number): boolean;
  /** Returns false if the frame was refused, because the peer is not connected or the queue is full. */
  send(to: MemberId, connection: PeerConnection, frame: Uint8Array): boolean;
  /**
   * Sends the replication frames in the first `length` bytes of `bytes` on the bulk connection. The caller may reuse
   * `bytes` afterwards. Returns true if the kernel accepted everything, so that nothing is queued in this process.
   */
  sendFrames(to: MemberId, bytes: Buffer, length: number): boolean;
  /** Keeps later writes from overtaking, on a lane, what was sent on the bulk connection (rule G13). */
  fence?(to: MemberId): void;
  sendHeartbeat(shard: ShardId, message: Heartbeat | HeartbeatReply): boolean;
}

/**
 * The messages that share the control connection with heartbeats. On the bulk connection they could queue behind
 * megabytes of entries or snapshot chunks, and an election or a read could time out (rule G3).
 */
const URGENT: ReadonlySet<Message['type']> = new Set([
  'preVote',
  'preVoteReply',
  'vote',
  'voteReply',
  'timeoutNow',
  'readIndex',
  'readIndexReply',
  'leaseGrant',
  'leaseRecall',
  'leaseReturn',
]);

/**
 * Snapshot transfers pause while this many bytes are queued on the connection. With room for only one chunk, a busy
 * process would send just one chunk per event loop iteration. Shards share the connection round-robin (rule G3), so
 * only frames of the same shard wait behind all the queued chunks.
 */
const CHUNKS_WAITING_BYTES_MAX = 1024 * 1024;

/** The connections to other peers, for one shard. */
export class ShardTransport {
  readonly #shard: ShardId;
  readonly #network: Network;

  constructor(shard: ShardId, network: Network) {
    this.#shard = shard;
    this.#network = network;
  }

  /** Whether the peer is connected. */
  isUp(peer: MemberId): boolean {
    return this.#network.isUp(peer);
  }

  /** Whether the peer is a replica, which never votes. */
  isReplica(peer: MemberId): boolean {
    return this.#network.connected.get(peer)?.peerKind === 'replica';
  }

  /** Whether the peer is a replica that waits for the lock of a member's directory. */
  isStandby(peer: MemberId): boolean {
    return this.#network.connected.get(peer)?.waiting !== undefined;
  }

  /** See {@link Network.hasAbsentStandby}. */
  get hasAbsentStandby(): boolean {
    return this.#network.hasAbsentStandby === true;
  }

  /** Sends a Raft message to `message.to`. */
  message(message: Message): void {
    if (message.type === 'heartbeat' || message.type === 'heartbeatReply') {
      this.#network.sendHeartbeat(this.#shard, message);
      return;
    }
    const connection = URGENT.has(message.type) ? 'control' : 'bulk';
    this.#network.send(message.to, connection, encodeMessage(this.#shard, message));
  }

  /** Sends a digest to the leader, or the leader's verdict to a peer that has diverged or lost entries. */
  report(to: MemberId, report: DigestReport): void {
    this.#network.send(to, 'control', encodeFrame(FrameKind.digest, this.#shard, encodeDigestReport(report)));
  }

  /** Whether a snapshot transfer may send its next chunk. Entries and requests take priority (rule S4). */
  hasCapacityForChunk(to: MemberId): boolean {
    return this.#network.hasCapacity(to, 'bulk', CHUNKS_WAITING_BYTES_MAX);
  }

  /** Sends one frame of a snapshot transfer. */
  snapshot(to: MemberId, frame: Uint8Array): boolean {
    return this.#network.send(to, 'bulk', frame);
  }
}
