import { protocolError } from '../../../base/errors.ts';
import type { NativeForwarding } from '../../../native/addon.ts';
import type { MemberId } from '../../../raft/types.ts';
import type { Clock } from '../../clock.ts';
import { type Channel, EventStream, NO_ITEMS, Side, type StreamFrame, sendEnd } from './event-stream.ts';

/** How often an unanswered stream is probed. A process that has not opened its shards yet ignores frames. */
const PROBE_EVERY_MS = 1_000;
/**
 * The delay before reopening a stream that the leader has ended. It may have dropped the shard without this process
 * knowing yet.
 */
const REOPEN_AFTER_MS = 20;

/**
 * The receiving side, on a process that does not host the shard: sends subscriptions to the shard's leader, and
 * delivers the events that come back.
 */
export class NonHostEvents {
  readonly #channel: Channel;
  readonly #native: NativeForwarding;
  readonly #clock: Clock;
  #stream: EventStream | undefined;
  /** When to send the next empty request as a probe. Infinity after the first reply. */
  #probeAtMs = 0;
  #openAtMs = 0;
  #hasReceived = false;

  constructor(channel: Channel, native: NativeForwarding, clock: Clock) {
    this.#channel = channel;
    this.#native = native;
    this.#clock = clock;
  }

  /** Whether any leader has ever replied. */
  get hasReceived(): boolean {
    return this.#hasReceived;
  }

  /**
   * Streams events from `leader`, or stops streaming if it is 0. Returns whether the caller must retry shortly.
   * `hasProxies`: whether the leader can copy entries for this process's blocked readers (rule Q6).
   */
  follow(leader: MemberId, hasProxies: boolean): boolean {
    if (this.#stream?.peer !== leader) this.close();
    if (leader === 0 || !this.#channel.network.isUp(leader)) return false;
    if (this.#stream === undefined) {
      if (this.#clock.now() < this.#openAtMs) return true;
      this.#stream = new EventStream(this.#channel, Side.nonHost, leader, this.#clock.random32());
      this.#probeAtMs = 0;
      this.#native.connect(hasProxies);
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
      sendEnd(this.#channel, from, frame.stream, Side.nonHost);
    } else if (!stream.accepts(frame)) this.close();
    else if (this.#native.receive(frame.items)) {
      this.#probeAtMs = Number.POSITIVE_INFINITY;
      this.#hasReceived = true;
    } else {
      this.close();
      throw protocolError('malformed events');
    }
  }

  /** Handles the peer ending a stream. `stream` is omitted if the connection has closed. */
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
    sendEnd(this.#channel, stream.peer, stream.id, Side.nonHost);
  }

  #probe(): Buffer | null {
    if (this.#probeAtMs === Number.POSITIVE_INFINITY || this.#clock.now() < this.#probeAtMs) return null;
    this.#probeAtMs = this.#clock.now() + PROBE_EVERY_MS;
    return NO_ITEMS;
  }
}
