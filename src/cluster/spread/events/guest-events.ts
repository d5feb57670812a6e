import { protocolError } from '../../../errors.js';
import type { NativeForwarding } from '../../../native/addon-spread.js';
import type { MemberId } from '../../../raft/types.js';
import type { Clock } from '../../clock.js';
import { type Channel, EventStream, NO_ITEMS, Side, type StreamFrame, sendEnd } from './event-stream.js';

/** A process that has not opened its shards yet ignores frames. So a stream without a reply is tested this often. */
const PROBE_EVERY_MS = 1_000;
/** The pause after an outlet has ended its stream. Its process may have lost the shard before this one learns that. */
const REOPEN_AFTER_MS = 20;

/** The side of the guest: sends the subscriptions of this process to the leader of a shard, and delivers its events. */
export class GuestEvents {
  readonly #channel: Channel;
  readonly #native: NativeForwarding;
  readonly #clock: Clock;
  #stream: EventStream | undefined;
  /** When the stream sends an empty request. Infinite after the first reply. */
  #probeAtMs = 0;
  #openAtMs = 0;
  #hasReceived = false;

  constructor(channel: Channel, native: NativeForwarding, clock: Clock) {
    this.#channel = channel;
    this.#native = native;
    this.#clock = clock;
  }

  /** Whether any outlet has ever replied. */
  get hasReceived(): boolean {
    return this.#hasReceived;
  }

  /** Receives the events from `leader`, or from no process if it is 0. Returns whether something has to wait. */
  follow(leader: MemberId): boolean {
    if (this.#stream?.peer !== leader) this.close();
    if (leader === 0 || !this.#channel.network.isUp(leader)) return false;
    if (this.#stream === undefined) {
      if (this.#clock.now() < this.#openAtMs) return true;
      this.#stream = new EventStream(this.#channel, Side.guest, leader, this.#clock.random32());
      this.#probeAtMs = 0;
      this.#native.connect();
    }
    for (;;) {
      const result = this.#stream.sendNext(() => this.#native.takeRequest() ?? this.#probe());
      if (result !== 'sent') return result === 'full';
    }
  }

  /** Handles events. Throws `PROTOCOL` if they are malformed. */
  received(from: MemberId, frame: StreamFrame): void {
    const stream = this.#stream;
    if (stream?.peer !== from || stream.id !== frame.stream) {
      sendEnd(this.#channel, from, frame.stream, Side.guest);
    } else if (!stream.accepts(frame)) this.close();
    else if (this.#native.receive(frame.items)) {
      this.#probeAtMs = Number.POSITIVE_INFINITY;
      this.#hasReceived = true;
    } else {
      this.close();
      throw protocolError('malformed events');
    }
  }

  /** A process has ended a stream. Without `stream`, its connection has closed. */
  ended(from: MemberId, stream = this.#stream?.id): void {
    if (this.#stream?.peer !== from || this.#stream.id !== stream) return;
    this.close();
    this.#openAtMs = this.#clock.now() + REOPEN_AFTER_MS;
  }

  /** Ends the stream, if there is one. */
  close(): void {
    const stream = this.#stream;
    if (stream === undefined) return;
    this.#stream = undefined;
    this.#native.disconnect();
    sendEnd(this.#channel, stream.peer, stream.id, Side.guest);
  }

  #probe(): Buffer | null {
    if (this.#probeAtMs === Number.POSITIVE_INFINITY || this.#clock.now() < this.#probeAtMs) return null;
    this.#probeAtMs = this.#clock.now() + PROBE_EVERY_MS;
    return NO_ITEMS;
  }
}
