import { protocolError } from '../../../base/errors.ts';
import type { NativeForwarding } from '../../../native/addon.ts';
import type { MemberId } from '../../../raft/types.ts';
import { type Channel, EventStream, Side, type StreamFrame, sendEnd } from './event-stream.ts';

interface Outlet {
  /** Identifies this receiver's subscriptions and queued events in native code. */
  readonly number: number;
  readonly stream: EventStream;
  /** Whether the receiving process has ever subscribed to anything. If not, it gets no frames after the first. */
  isUsed: boolean;
  /** Whether the first frame has been sent to the receiving process. */
  isConfirmed: boolean;
  /** Whether events for the receiving process are still waiting to be sent. */
  isLate: boolean;
}

/**
 * The leader's side: sends one shard's events to non-hosts (processes that do not host the shard). An outlet is the
 * state kept for one non-host.
 */
export class Outlets {
  readonly #channel: Channel;
  readonly #native: NativeForwarding;
  readonly #outlets = new Map<MemberId, Outlet>();
  #lastNumber = 0;

  constructor(channel: Channel, native: NativeForwarding) {
    this.#channel = channel;
    this.#native = native;
  }

  /**
   * Handles a subscription request from a process that does not host the shard. Opens a new stream only if this
   * process `hasShard`. Throws `PROTOCOL` if the request is malformed.
   */
  requested(from: MemberId, frame: StreamFrame, hasShard: boolean): void {
    if (hasShard && frame.sequence === 0 && this.#outlets.get(from)?.stream.id !== frame.stream) {
      this.remove(from);
      const stream = new EventStream(this.#channel, Side.outlet, from, frame.stream);
      this.#outlets.set(from, {
        number: ++this.#lastNumber,
        stream,
        isLate: false,
        isUsed: false,
        isConfirmed: false,
      });
    }
    const outlet = this.#outlets.get(from);
    if (outlet?.stream.id !== frame.stream || !outlet.stream.accepts(frame)) {
      this.remove(from, frame.stream);
      sendEnd(this.#channel, from, frame.stream, Side.outlet);
      return;
    }
    outlet.isUsed ||= frame.items.length > 0;
    if (this.#native.request(outlet.number, frame.items)) return;
    this.remove(from);
    throw protocolError('a malformed request for events');
  }

  /** Stops sending events to `nonHost`. If `stream` is given, only stops the stream with that id. */
  remove(nonHost: MemberId, stream?: number): void {
    const outlet = this.#outlets.get(nonHost);
    if (outlet === undefined || outlet.stream.id !== (stream ?? outlet.stream.id)) return;
    this.#outlets.delete(nonHost);
    this.#native.removeOutlet(outlet.number);
  }

  /** Ends all streams, because this process no longer follows the log. */
  endAll(): void {
    for (const [nonHost, { stream }] of this.#outlets) {
      this.remove(nonHost);
      sendEnd(this.#channel, nonHost, stream.id, Side.outlet);
    }
  }

  /**
   * Sends new events, and with `reportsProgress` also a new log index. Returns whether any events are still waiting.
   *
   * A new stream stays silent until this process `isCurrent`, meaning it has applied an entry of the current term.
   * Until then, the receiver may have received later entries from the previous leader. It would consider its new
   * subscriptions served up to those entries, and lose their messages if the leader changed again.
   */
  send(reportsProgress: boolean, isCurrent: boolean): boolean {
    let isWaiting = false;
    for (const outlet of this.#outlets.values()) {
      if (!outlet.isConfirmed && !isCurrent) {
        outlet.isLate = true;
        continue;
      }
      // Skip a receiver that never subscribed, unless it is flagged as having unsent events (`isLate`). That flag holds
      // back its command replies, and is cleared below.
      if (outlet.isConfirmed && !outlet.isUsed && !outlet.isLate) continue;
      // A frame that the connection refused is resent unchanged, so it does not include the events of later entries.
      // Keep `isLate` set for one more round, or a write's reply could overtake the invalidation of its key.
      const isRepeated = outlet.stream.hasRefused;
      const result = outlet.stream.sendNext(() => this.#native.takeEvents(outlet.number, reportsProgress));
      outlet.isConfirmed ||= result === 'sent';
      outlet.isLate = this.#native.takeHasMore() || result === 'full' || isRepeated;
      isWaiting ||= outlet.isLate;
    }
    return isWaiting;
  }

  /** Whether the last {@link send} has left events for `nonHost` unsent. */
  isLate(nonHost: MemberId): boolean {
    return this.#outlets.get(nonHost)?.isLate ?? false;
  }
}
