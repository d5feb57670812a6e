/** Sends the messages of a shard to other peers. */

import type { BootstrapRecord } from '../disk/identity.js';
import type { ShardId } from '../engine/router.js';
import { encodeFrame, FrameKind } from '../net/codec/frame.js';
import { encodeMessage } from '../net/codec/message-codec.js';
import type { Hello, PeerKind } from '../net/handshake.js';
import type { PeerConnection } from '../net/peer-link.js';
import type { Configuration } from '../raft/configuration.js';
import type { Heartbeat, HeartbeatReply, MemberId, Message } from '../raft/types.js';
import type { DiskWait } from '../status/disk-stall.js';
import type { PeerStatus } from '../status/status.js';
import { type DigestReport, encodeDigestReport } from './comparison.js';

/** What a process reports about its peer list, the addresses that its `peers` option resolves to. */
export interface Listing {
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
}

/** A connection that a process reports having to a voter or potential voter. */
export interface ReportedLink {
  readonly id: MemberId;
  /** The remote IP address. Absent for the local socket of a shared directory. */
  readonly host?: string | undefined;
}

/** A connected process. */
export interface ConnectedPeer {
  readonly id: MemberId;
  /** Changes with every restart, whereas `id` stays with the data directory (rule I3). */
  readonly runId: string;
  readonly name: string;
  /** The peer's advertised address. Empty if the peer does not listen. */
  readonly address: string;
  /** The remote IP address of our connection. Absent for the local socket of a shared directory. */
  readonly host?: string | undefined;
  /** The peer's own connections. Absent until its first report. */
  readonly links?: readonly ReportedLink[] | undefined;
  readonly zone?: string;
  /** What the peer has reported about its `peers` option. Absent until its first report. */
  readonly listing?: Listing | undefined;
  /** The latest membership that the peer has reported. */
  readonly members?: Configuration | undefined;
  /**
   * Whether the peer's `peers` option or membership includes this process. Absent until the peer's first report, and
   * only meaningful while this process has not joined a cluster.
   */
  readonly listsUs?: boolean | undefined;
  /**
   * If the peer leads shard 0: the names of the members that have been absent long enough for a non-member to replace
   * them.
   */
  readonly givenUp?: readonly string[] | undefined;
  /** Set if the peer is a standby, waiting for the lock of a shared directory. */
  readonly waiting?: Hello['waiting'];
  /**
   * The processes that share the peer's directory. Absent unless the peer holds the lock and other processes wait for
   * it.
   */
  readonly processes?: PeerStatus['processes'];
  /** Whether the peer has reported that it has finished joining, so that its `open()` may resolve (rule C13). */
  readonly hasJoined?: boolean | undefined;
  /** Whether the peer has reported that it is closing or handing its directory over. */
  readonly isClosing?: boolean | undefined;
  /** What the peer has reported that its log writes are waiting for (rule C20). */
  readonly diskWait?: DiskWait | undefined;
  /** Determines whether the peer can become a voter. */
  readonly peerKind: PeerKind;
  /** Whether the peer fsyncs each entry before acknowledging it. */
  readonly syncsFirst?: boolean | undefined;
  /**
   * The newest cluster version that the peer's release supports. Frame and message types from later versions must not
   * be sent to this peer (rule V6).
   */
  readonly newest: number;
}

/** The connections to other peers. Messages can be lost. */
export interface Network {
  readonly connected: ReadonlyMap<MemberId, ConnectedPeer>;
  /** The cluster's bootstrap record. Undefined until this process belongs to a cluster. */
  readonly bootstrap?: BootstrapRecord | undefined;
  /**
   * What this process tells its peers about its `peers` option. If absent, that option does not restrict who can vote.
   */
  readonly listing?: Listing | undefined;
  /** Why the last attempt to resolve the peer list failed. Undefined after a success. */
  readonly listProblem?: string | undefined;
  /**
   * Whether `open()` must keep waiting because this process is not in the peer list yet, or because the process that
   * has locked its data directory has not finished joining (rule C13).
   */
  readonly awaitsListing?: boolean;
  /** Whether the startup check for a process running from a copy of this data directory is in progress (rule I6). */
  readonly isCheckingForClones?: boolean;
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
  /** Immediately sends the report on the shards that this process leads, because another process is waiting for it. */
  reportVoters?(): void;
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
