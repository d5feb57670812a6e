/**
 * The events of one shard in a cluster with spread data: messages, invalidations, and news for blocked clients and feeds.
 * A process that holds the shard takes them from its own log, and any other one from the leader.
 * `native/src/keyspace/changes/spread/mod.rs` explains why none is lost or repeated when that changes.
 */
import { native } from '../../../native/addon.js';
import type { NativeForwarding } from '../../../native/addon-spread.js';
import type { WakeUps } from '../../../native/wake-up-socket.js';
import { FrameKind } from '../../../net/codec/frame.js';
import type { LogIndex, MemberId } from '../../../raft/types.js';
import type { Clock } from '../../clock.js';
import type { ShardHost } from '../../shard/shard-host.js';
import { type Channel, decodeStreamFrame, Side } from './event-stream.js';
import { GuestEvents } from './guest-events.js';
import { Outlets } from './outlets.js';

/** How soon frames are sent that wait for a connection or for the lock of a key. Neither causes an event. */
const RETRY_MS = 2;
/** How long `open()` waits for the first news of a lacked shard. A shard without a leader must not prevent the start. */
export const FIRST_NEWS_MS = 2_000;

/** Dependencies of {@link ShardEvents}. */
export interface ShardEventsDeps extends Channel {
  readonly shards: number;
  readonly self: MemberId;
  /** The id of the shard's keyspace. */
  readonly keyspace: number;
  readonly host: Pick<ShardHost, 'raft' | 'ready' | 'leads' | 'applying' | 'applied'>;
  readonly clock: Clock;
  readonly wakeUps: WakeUps;
  /** Runs a callback. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/** Both sides of one shard. */
export class ShardEvents {
  readonly #deps: ShardEventsDeps;
  readonly #native: NativeForwarding;
  readonly #guest: GuestEvents;
  readonly #outlets: Outlets;
  #startedAtMs: number | undefined;
  /** Whether the subscribers of this process receive the events of its own keyspace. */
  #isHolder = false;
  #knownIndex: LogIndex = 0;
  #cancelRetry: (() => void) | undefined;
  #isClosed = false;

  constructor(deps: ShardEventsDeps) {
    const { keyspace, shard, shards, clock, wakeUps, guard } = deps;
    this.#deps = deps;
    // If the wake-up socket fails, frames are only sent later, by `maintain`.
    this.#native = wakeUps.register((socket) => native.forwardingOpen(keyspace, shard, shards, socket), {
      ready: () => guard(() => this.update()),
      failed: () => {},
    });
    this.#guest = new GuestEvents(deps, this.#native, clock);
    this.#outlets = new Outlets(deps, this.#native);
  }

  /**
   * Whether `open()` has to wait. Without a log index, a subscription or a feed would not know where it begins.
   * The index of a heartbeat is not enough: a restarted leader reports that of its snapshot while it applies its log
   * again, and a subscription would receive all those old messages. An outlet replies only after that.
   */
  awaitsNews(): boolean {
    const now = this.#deps.clock.now();
    this.#startedAtMs ??= now;
    return !this.#isHolder && !this.#guest.hasReceived && now < this.#startedAtMs + FIRST_NEWS_MS;
  }

  /** A leader has applied the entry at `index`. */
  noteApplied(index: LogIndex): void {
    if (this.#isHolder || index <= this.#knownIndex) return;
    this.#knownIndex = index;
    this.#native.noteApplied(index);
  }

  /** This process has applied the entry at `index`. */
  entryApplied(index: LogIndex): void {
    this.noteApplied(index);
    this.update();
  }

  /** Sends new subscriptions ahead of requests, so that the events of a write arrive before its reply. */
  beforeRequests(): void {
    if (!this.#isHolder) this.update();
  }

  /** Handles a frame. Returns false if it has another kind. Throws `PROTOCOL` if it is malformed. */
  frame(from: MemberId, kind: FrameKind, body: Buffer): boolean {
    if (kind !== FrameKind.eventsRequest && kind !== FrameKind.events && kind !== FrameKind.eventsEnd)
      return false;
    const frame = decodeStreamFrame(body);
    if (kind === FrameKind.eventsRequest) this.#outlets.requested(from, frame, this.#hasShard);
    else if (kind === FrameKind.events) this.#guest.received(from, frame);
    else if (frame.sequence === Side.guest) this.#outlets.remove(from, frame.stream);
    else this.#guest.ended(from, frame.stream);
    this.update();
    return true;
  }

  /** Whether events for a guest have to wait. Its outcomes must not overtake them. */
  isLate(guest: MemberId): boolean {
    return this.#outlets.isLate(guest);
  }

  peerDown(peer: MemberId): void {
    this.#outlets.remove(peer);
    this.#guest.ended(peer);
  }

  /** Called with each maintenance, which follows each entry within a few milliseconds. */
  maintain(): void {
    this.update(true);
    this.#native.trim();
  }

  /** Sends what is new. Must also be called when the leader or the connection to it has changed. */
  update(reportsProgress = false): void {
    if (this.#isClosed) return;
    const { self, host, clock, guard } = this.#deps;
    this.#chooseSource();
    if (!this.#hasShard) this.#outlets.endAll();
    const { leader, term } = host.raft.status();
    const source = this.#isHolder || host.ready || leader === self ? 0 : leader;
    const isCurrent = host.raft.termAt(host.applied) === term;
    const waits = [this.#guest.follow(source), this.#outlets.send(reportsProgress, isCurrent)];
    if (!waits.includes(true)) return;
    this.#cancelRetry ??= clock.after(RETRY_MS, () => {
      this.#cancelRetry = undefined;
      guard(() => this.update());
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelRetry?.();
    this.#deps.wakeUps.close(this.#native);
  }

  get #hasShard(): boolean {
    return this.#deps.host.ready || this.#deps.host.leads;
  }

  /** The source changes only between two entries, because the guest and its outlet count whole entries. */
  #chooseSource(): void {
    const { host } = this.#deps;
    if (host.ready === this.#isHolder) return;
    if (host.applying) return;
    if (host.ready) {
      // The leader is always ahead. If its events continued, the log of this process might never reach them.
      this.#guest.close();
      this.#isHolder = this.#native.becomeHolder();
    } else {
      this.#native.becomeGuest();
      this.#isHolder = false;
    }
  }
}
