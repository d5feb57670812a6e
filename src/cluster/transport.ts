/** Sends the messages of a shard to other peers. */

import type { ShardId } from '../engine/router.js';
import type { FoundingRecord } from '../log/identity.js';
import { encodeFrame, FrameKind } from '../net/codec/frame.js';
import { encodeMessage } from '../net/codec/message-codec.js';
import type { Hello, PeerRole } from '../net/handshake.js';
import type { PeerConnection } from '../net/peer-link.js';
import type { Configuration } from '../raft/configuration.js';
import type { Heartbeat, HeartbeatReply, MemberId, Message } from '../raft/types.js';
import type { PeerStatus } from '../status/status.js';
import { type DigestReport, encodeDigestReport } from './comparison.js';

/** What a process reports about its list of peers. */
export interface Listing {
  /** Where others reach the process. With discovery, it is empty until the process has found itself in the list. */
  readonly address: string;
  /** Whether the process relies on its list to have all voters. */
  readonly isTrusted: boolean;
  /** The addresses of a list that never changes. Missing for a DNS name or a function, and with `dir`. */
  readonly addresses?: readonly string[] | undefined;
  /** With discovery, its option `voters`. */
  readonly voters?: number | undefined;
}

/** Why a process cannot vote. */
export interface Unlisted {
  readonly reason: string;
  /**
   * Set if the voters list the process, but its own fixed list lacks one of them. That happens when an operator shortens the
   * lists before the members are removed. After further restarts, only the unlisted voters would be left, and the listed
   * processes could found a second cluster without them. So such a process must not open.
   */
  readonly lacksVoter?: true;
}

/** A connection of one process to another one that may vote, as the first one reports it. */
export interface ReportedLink {
  readonly id: MemberId;
  /** The IP address at the other end. Missing for the socket of a shared directory. */
  readonly host?: string | undefined;
}

/** A connected process. */
export interface ConnectedPeer {
  readonly id: MemberId;
  /** Differs for each start of a process, while `id` stays with the directory (rule I3). */
  readonly runId: string;
  readonly name: string;
  /** Where it can be reached. Empty if it accepts no connections. */
  readonly address: string;
  /** The IP address at its end of our connection. Missing for the socket of a shared directory. */
  readonly host?: string | undefined;
  /** The connections that it has reported. Missing until its first report. */
  readonly links?: readonly ReportedLink[] | undefined;
  readonly zone?: string;
  /** What it has reported about its list of peers. Missing until its first report. */
  readonly listing?: Listing | undefined;
  /** The newest members that it has reported. */
  readonly members?: Configuration | undefined;
  /**
   * Whether its option `peers` or its members contain this process. Missing until its first report, and meaningful only
   * while this process belongs to no cluster.
   */
  readonly listsUs?: boolean | undefined;
  /** If it leads shard 0: the names of the members that have been away for so long that a spare may replace them. */
  readonly givenUp?: readonly string[] | undefined;
  /** Set if it waits for the lock of a directory. */
  readonly waiting?: Hello['waiting'];
  /** The processes of its directory, as it has reported them. Missing unless it has the lock, and others wait. */
  readonly processes?: PeerStatus['processes'];
  /** Whether it has reported that it is ready in the sense of rule C13. */
  readonly hasJoined?: boolean | undefined;
  /** Whether it has reported that it is closing, or handing its directory over. */
  readonly isClosing?: boolean | undefined;
  /** Whether it may have a vote. */
  readonly role: PeerRole;
  /** Whether it syncs each entry before it acknowledges the entry. */
  readonly syncsFirst?: boolean | undefined;
  /**
   * The newest cluster version of its release. It must receive no kind of frame or message of a later version
   * (rule V6).
   */
  readonly newest: number;
}

/** The connections to other peers. Messages can be lost. */
export interface Network {
  readonly connected: ReadonlyMap<MemberId, ConnectedPeer>;
  /** The record of the cluster. Undefined until this process belongs to one. */
  readonly founding?: FoundingRecord | undefined;
  /** What this process reports about its list of peers. Without it, the list restricts no vote. */
  readonly listing?: Listing | undefined;
  /** Why the last attempt to read the list of peers has failed. Undefined after a success. */
  readonly listProblem?: string | undefined;
  /** Whether this process, or the one with the lock of its directory, may still get a vote after a wait (rule C13). */
  readonly awaitsListing?: boolean;
  /** Whether this process has just started, and may be about to meet a copy of its directory (rule I6). */
  readonly isCheckingForClones?: boolean;
  /** Whether any process of the cluster has recently had a change feed (rule S6). */
  readonly hasFeeds?: boolean;
  /** The committed members of shard 0, which the other shards follow (rule C7). Undefined if unknown. */
  readonly members: Configuration | undefined;
  /** Publishes the members that shard 0 has committed, for the connections and for the other shards. */
  setMembers(members: Configuration): void;
  /**
   * Called by shard 0 with its newest members, committed or not. New voters may need each other's votes to complete the
   * change, so they must connect before it is complete.
   */
  expectMembers?(members: Configuration): void;
  /** Sends the report of the shards that this process leads at once, because another process waits for it. */
  reportVoters?(): void;
  isUp(peer: MemberId): boolean;
  /** Returns whether fewer than `bytesMax` bytes are queued. Default: the limit of {@link send}. */
  hasCapacity(to: MemberId, connection: PeerConnection, bytesMax?: number): boolean;
  /** Returns false if the frame was refused, because the peer is not connected or the queue is full. */
  send(to: MemberId, connection: PeerConnection, frame: Uint8Array): boolean;
  /**
   * Sends the frames of the log in the first `length` of `bytes` on the bulk connection. The caller may reuse `bytes`
   * afterwards. Returns whether the system has taken all of them, so that none waits in this process.
   */
  sendFrames(to: MemberId, bytes: Buffer, length: number): boolean;
  sendHeartbeat(shard: ShardId, message: Heartbeat | HeartbeatReply): boolean;
}

/**
 * The messages that share the control connection with heartbeats. On the bulk connection they could wait for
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
 * Queued bytes above which no snapshot chunk is sent.
 * With room for a single chunk, a busy process would send only one in each turn of its event loop. The shards take
 * turns on the connection (rule G3), so only frames of the same shard wait for all queued chunks.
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

  /** Whether the peer never has a vote. */
  isReplica(peer: MemberId): boolean {
    return this.#network.connected.get(peer)?.role === 'replica';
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

  /** Sends a digest to the leader, or returns it to a peer that differs. */
  report(to: MemberId, report: DigestReport): void {
    this.#network.send(to, 'control', encodeFrame(FrameKind.digest, this.#shard, encodeDigestReport(report)));
  }

  /** Returns whether a snapshot may send its next chunk. Entries and requests are sent first (rule S4). */
  hasCapacityForChunk(to: MemberId): boolean {
    return this.#network.hasCapacity(to, 'bulk', CHUNKS_WAITING_BYTES_MAX);
  }

  /** Sends one frame of a snapshot transfer. */
  snapshot(to: MemberId, frame: Uint8Array): boolean {
    return this.#network.send(to, 'bulk', frame);
  }
}
