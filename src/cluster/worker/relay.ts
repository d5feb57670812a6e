/**
 * Connects the threads without sockets to the thread with the sockets. Frames are passed on in their encoded
 * form. Heartbeats are passed on as messages, because those of all shards share a frame.
 */
import { isArrayBuffer } from 'node:util/types';
import type { MessagePort } from 'node:worker_threads';
import type { ShardId } from '../../engine/router.js';
import { isProtocolError } from '../../errors.js';
import { limits } from '../../limits.js';
import { Backlog } from '../../net/backlog.js';
import type { FrameKind } from '../../net/codec/frame.js';
import type { PeerConnection } from '../../net/peer-link.js';
import type { Configuration } from '../../raft/configuration.js';
import type { Heartbeat, HeartbeatReply, MemberId } from '../../raft/types.js';
import type { HostStatus, ShardReport } from '../protocol.js';
import type { ConnectedPeer, Network } from '../transport.js';

/** From the thread with the sockets. */
export type ToRelay =
  | { readonly type: 'up'; readonly peer: ConnectedPeer }
  | { readonly type: 'down'; readonly peer: MemberId }
  | { readonly type: 'members'; readonly members: Configuration }
  | { readonly type: 'recover'; readonly members: Configuration }
  | { readonly type: 'reports'; readonly shards: readonly ShardReport[] }
  | { readonly type: 'transfer'; readonly shard: ShardId; readonly to: MemberId }
  | { readonly type: 'heartbeat'; readonly shard: ShardId; readonly message: Heartbeat | HeartbeatReply }
  | {
      readonly type: 'frame';
      readonly from: MemberId;
      readonly kind: FrameKind;
      readonly shard: ShardId;
      readonly body: Uint8Array;
    };

/** To the thread with the sockets. */
export type FromRelay =
  | {
      readonly type: 'send';
      readonly to: MemberId;
      readonly connection: PeerConnection;
      readonly slot: number;
      readonly frame: Uint8Array;
    }
  | { readonly type: 'heartbeat'; readonly shard: ShardId; readonly message: Heartbeat | HeartbeatReply }
  | { readonly type: 'malformed'; readonly from: MemberId; readonly reason: string }
  | { readonly type: 'status'; readonly shards: readonly HostStatus[] };

/** The network of a thread without sockets. */
export class RelayNetwork implements Network {
  readonly #port: MessagePort;
  readonly #backlog: Backlog;
  readonly connected = new Map<MemberId, ConnectedPeer>();
  /** The entries of {@link connected} that have sent malformed data. A new connection has a new entry. */
  readonly #refused = new WeakSet<ConnectedPeer>();
  members: Configuration | undefined;

  constructor(port: MessagePort, backlog: Int32Array) {
    this.#port = port;
    this.#backlog = new Backlog(backlog, limits.linkQueueBytesMax);
  }

  setMembers(members: Configuration): void {
    this.members = members;
  }

  isUp(peer: MemberId): boolean {
    return this.connected.has(peer);
  }

  hasCapacity(to: MemberId, connection: PeerConnection, bytesMax?: number): boolean {
    const slot = this.connected.get(to)?.slot;
    return slot !== undefined && this.#backlog.hasCapacity(slot, connection, bytesMax);
  }

  send(to: MemberId, connection: PeerConnection, frame: Uint8Array): boolean {
    const slot = this.connected.get(to)?.slot;
    if (slot === undefined || !this.#backlog.hasCapacity(slot, connection)) return false;
    const own = ownBytes(frame);
    this.#backlog.add(slot, connection, own.length);
    const message: FromRelay = { type: 'send', to, connection, slot, frame: own };
    this.#port.postMessage(message, [own.buffer]);
    return true;
  }

  sendHeartbeat(shard: ShardId, message: Heartbeat | HeartbeatReply): boolean {
    if (!this.isUp(message.to)) return false;
    this.#post({ type: 'heartbeat', shard, message });
    return true;
  }

  /**
   * Runs `handle` for a frame of the process `from`. If it throws `PROTOCOL`, the thread with the sockets closes the
   * connection. That thread may already have passed on further frames of the connection, and those are dropped.
   */
  receive(from: MemberId, handle: () => void): void {
    const sender = this.connected.get(from);
    if (sender === undefined || this.#refused.has(sender)) return;
    try {
      handle();
    } catch (error) {
      if (!isProtocolError(error)) throw error;
      this.#refused.add(sender);
      this.#post({ type: 'malformed', from, reason: error.message });
    }
  }

  /** Sends the state of this thread's shards to the thread with the sockets. */
  sendStatus(shards: readonly HostStatus[]): void {
    this.#post({ type: 'status', shards });
  }

  #post(message: FromRelay): void {
    this.#port.postMessage(message);
  }
}

/**
 * Returns the bytes in memory of their own, which can be transferred to another thread. A view would transfer
 * all of its memory. Bytes that already have their own memory are not copied, so the caller must not use them
 * after the transfer.
 */
export function ownBytes(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const { buffer, byteOffset, byteLength } = bytes;
  if (isArrayBuffer(buffer) && buffer.byteLength === byteLength) {
    return new Uint8Array(buffer, byteOffset, byteLength);
  }
  return new Uint8Array(bytes);
}
