/**
 * Event streams between a non-host (a process that does not host the shard) and its outlet (its sender on the
 * leader). Numbers are little-endian, and the items are parsed by native code.
 *
 *     eventsRequest, events:  u32 stream | u32 sequence | items
 *     eventsEnd:              u32 stream | u32 sender
 *
 * The non-host opens a stream by sending sequence number 0. If a frame is lost, the non-host opens a new stream.
 */

import { protocolError } from '../../../base/errors.ts';
import { beginFrame, endFrame, FrameKind } from '../../../net/codec/frame.ts';
import type { MemberId } from '../../../raft/types.ts';
import type { ShardId } from '../../../requests/route.ts';
import type { Network } from '../../transport.ts';

const HEADER_BYTES = 8;
export const NO_ITEMS = Buffer.alloc(0);

/** Which side sent an `eventsEnd`. During a shard move, two processes can have had streams in both directions. */
export const Side = { nonHost: 0, outlet: 1 } as const;
type Side = (typeof Side)[keyof typeof Side];

/** The body of an event stream frame. `eventsEnd` frames reuse `sequence` to say which {@link Side} sent them. */
export interface StreamFrame {
  readonly stream: number;
  readonly sequence: number;
  readonly items: Buffer;
}

/** The shard, and the connections of its worker. */
export interface Channel {
  readonly shard: ShardId;
  readonly network: Pick<Network, 'hasCapacity' | 'send' | 'isUp'>;
}

/** Decodes the body of a frame. Throws `PROTOCOL` if it is malformed. */
export function decodeStreamFrame(body: Buffer): StreamFrame {
  if (body.length < HEADER_BYTES) throw protocolError('a frame with events is too short');
  return { stream: body.readUInt32LE(0), sequence: body.readUInt32LE(4), items: body.subarray(HEADER_BYTES) };
}

function send({ shard, network }: Channel, to: MemberId, kind: FrameKind, body: StreamFrame): boolean {
  const writer = beginFrame(kind, shard, HEADER_BYTES + body.items.length);
  // Command replies use the bulk connection too, so a write's invalidations arrive before its reply.
  return network.send(to, 'bulk', endFrame(writer.u32(body.stream).u32(body.sequence).bytes(body.items)));
}

/** Tells the peer that the stream is unknown here. If this frame is lost, the peer's next one triggers it again. */
export function sendEnd(channel: Channel, to: MemberId, stream: number, side: Side): void {
  send(channel, to, FrameKind.eventsEnd, { stream, sequence: side, items: NO_ITEMS });
}

/** One end of the sequenced stream that carries subscriptions to a shard's leader, and matching events back. */
export class EventStream {
  readonly id: number;
  readonly peer: MemberId;
  readonly #channel: Channel;
  readonly #kind: FrameKind;
  #sent = 0;
  #received = 0;
  /** The payload of a frame that could not be sent. It is retried before any new payload. */
  #refused: Buffer | undefined;

  constructor(channel: Channel, side: Side, peer: MemberId, id: number) {
    this.id = id;
    this.peer = peer;
    this.#channel = channel;
    this.#kind = side === Side.nonHost ? FrameKind.eventsRequest : FrameKind.events;
  }

  /** Returns whether `frame` has the expected sequence number, and if so advances the sequence. */
  accepts({ sequence }: StreamFrame): boolean {
    if (sequence !== this.#received) return false;
    this.#received = (sequence + 1) >>> 0;
    return true;
  }

  /**
   * Sends at most one frame. Calls `take` only if the connection has room, so the backlog of a slow peer stays in
   * native code, where it is bounded.
   */
  sendNext(take: () => Buffer | null): 'sent' | 'nothing' | 'full' {
    if (!this.#channel.network.hasCapacity(this.peer, 'bulk')) return 'full';
    const items = this.#refused ?? take();
    if (items === null) return 'nothing';
    const isSent = send(this.#channel, this.peer, this.#kind, {
      stream: this.id,
      sequence: this.#sent,
      items,
    });
    this.#refused = isSent ? undefined : items;
    if (isSent) this.#sent = (this.#sent + 1) >>> 0;
    return isSent ? 'sent' : 'full';
  }

  /** Whether the next frame repeats one that the connection has refused. */
  get hasRefused(): boolean {
    return this.#refused !== undefined;
  }
}
