/**
 * One shard's events under partial replication: pub/sub messages, cache invalidations, and notifications for blocked
 * clients and change feeds. A process that hosts the shard derives them from its own log; any other process (a
 * non-host) receives them from the leader. `native/src/keyspace/changes/partial/mod.rs` explains why no event is lost
 * or duplicated when the source changes.
 */
import { type NativeForwarding, native } from '../../../native/addon.ts';
import type { WakeUps } from '../../../native/wake-up-socket.ts';
import { FrameKind } from '../../../net/codec/frame.ts';
import type { LogIndex, MemberId } from '../../../raft/types.ts';
import type { Clock } from '../../clock.ts';
import type { ShardDriver } from '../../shard/shard-driver.ts';
import type { Network } from '../../transport.ts';
import { type Channel, decodeStreamFrame, Side } from './event-stream.ts';
import { NonHostEvents } from './non-host-events.ts';
import { Outlets } from './outlets.ts';

/** The retry interval for frames blocked by a full connection or a key's lock. Neither signals when it becomes free. */
const RETRY_MS = 2;
/**
 * How long `open()` waits for the leader's first event frame for a shard hosted elsewhere. The wait is bounded so that
 * a leaderless shard cannot block startup.
 */
export const FIRST_NEWS_MS = 2_000;

/** Dependencies of {@link ShardEvents}. */
export interface ShardEventsDeps extends Channel {
  readonly network: Channel['network'] & Pick<Network, 'connected'>;
  readonly shards: number;
  readonly self: MemberId;
  /** The id of the shard's keyspace. */
  readonly keyspace: number;
  readonly driver: Pick<ShardDriver, 'raft' | 'isReady' | 'leads' | 'applying' | 'applied'>;
  readonly clock: Clock;
  readonly wakeUps: WakeUps;
  /** Runs a callback. An exception faults the store. */
  readonly guardAndMaintain: (work: () => void) => void;
}

/**
 * Forwards one shard's events in both directions: from the leader if this process does not host the shard, and to such
 * processes if it leads.
 */
export class ShardEvents {
  readonly #deps: ShardEventsDeps;
  readonly #native: NativeForwarding;
  readonly #nonHost: NonHostEvents;
  readonly #outlets: Outlets;
  #startedAtMs: number | undefined;
  /** Whether this process's subscribers get their events from the local copy of the shard rather than the leader. */
  #isHost = false;
  #knownIndex: LogIndex = 0;
  #cancelRetry: (() => void) | undefined;
  #isClosed = false;

  constructor(deps: ShardEventsDeps) {
    const { keyspace, shard, shards, clock, wakeUps, guardAndMaintain } = deps;
    this.#deps = deps;
    // If the wake-up socket fails, frames are only sent later, by `maintain`.
    this.#native = wakeUps.register((socket) => native.forwardingOpen(keyspace, shard, shards, socket), {
      ready: () => guardAndMaintain(() => this.update()),
      failed: () => {},
    });
    this.#nonHost = new NonHostEvents(deps, this.#native, clock);
    this.#outlets = new Outlets(deps, this.#native);
  }

  /**
   * Whether `open()` must still wait for the leader's first event frame. Without its log index, a subscription or feed
   * would not know where to start. A heartbeat's index is not enough: a restarted leader reports its snapshot's index
   * while replaying its log, so a subscription would receive all those old messages. The leader sends its first event
   * frame only after the replay.
   */
  awaitsNews(): boolean {
    const now = this.#deps.clock.now();
    this.#startedAtMs ??= now;
    return !this.#isHost && !this.#nonHost.hasReceived && now < this.#startedAtMs + FIRST_NEWS_MS;
  }

  /** Records that a leader has applied the entry at `index`. */
  noteApplied(index: LogIndex): void {
    if (this.#isHost || index <= this.#knownIndex) return;
    this.#knownIndex = index;
    this.#native.noteApplied(index);
  }

  /** Called after this process has applied the entry at `index`. */
  entryApplied(index: LogIndex): void {
    this.noteApplied(index);
    this.update();
  }

  /** Sends new subscriptions ahead of requests, so that the events of a write arrive before its reply. */
  beforeRequests(): void {
    if (!this.#isHost) this.update();
  }

  /** Handles a frame. Returns false if it is not an event frame. Throws `PROTOCOL` if it is malformed. */
  frame(from: MemberId, kind: FrameKind, body: Buffer): boolean {
    if (kind !== FrameKind.eventsRequest && kind !== FrameKind.events && kind !== FrameKind.eventsEnd)
      return false;
    const frame = decodeStreamFrame(body);
    if (kind === FrameKind.eventsRequest) this.#outlets.requested(from, frame, this.#hasShard);
    else if (kind === FrameKind.events) this.#nonHost.received(from, frame);
    else if (frame.sequence === Side.nonHost) this.#outlets.remove(from, frame.stream);
    else this.#nonHost.ended(from, frame.stream);
    this.update();
    return true;
  }

  /**
   * Whether events for a process that does not host the shard are still waiting to be sent. Its command replies must
   * not overtake them.
   */
  isLate(nonHost: MemberId): boolean {
    return this.#outlets.isLate(nonHost);
  }

  peerDown(peer: MemberId): void {
    this.#outlets.remove(peer);
    this.#nonHost.ended(peer);
  }

  /** Called on each maintenance pass of the shard. */
  maintain(): void {
    this.update(true);
    this.#native.trim();
  }

  /** Sends pending subscriptions and events. Must also be called when the leader or the connection to it changes. */
  update(reportsProgress = false): void {
    if (this.#isClosed) return;
    const { self, driver, network, clock, guardAndMaintain } = this.#deps;
    this.#chooseSource();
    if (!this.#hasShard) this.#outlets.endAll();
    const { leader, term } = driver.raft.status();
    const source = this.#isHost || driver.isReady || leader === self ? 0 : leader;
    const isCurrent = driver.raft.termAt(driver.applied) === term;
    const hasProxies = network.connected.get(source)?.takesTurns === true;
    const waits = [this.#nonHost.follow(source, hasProxies), this.#outlets.send(reportsProgress, isCurrent)];
    if (!waits.includes(true)) return;
    this.#cancelRetry ??= clock.after(RETRY_MS, () => {
      this.#cancelRetry = undefined;
      guardAndMaintain(() => this.update());
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelRetry?.();
    this.#deps.wakeUps.close(this.#native);
  }

  get #hasShard(): boolean {
    return this.#deps.driver.isReady || this.#deps.driver.leads;
  }

  /**
   * Switches between the local log and the leader as the event source. This happens only between entries, because both
   * ends of a stream count whole entries.
   */
  #chooseSource(): void {
    const { driver } = this.#deps;
    if (driver.isReady === this.#isHost) return;
    if (driver.applying) return;
    if (driver.isReady) {
      // Close the stream first: the leader is always ahead, so the local log might never catch up with its events.
      this.#nonHost.close();
      this.#isHost = this.#native.becomeHost();
    } else {
      this.#native.becomeNonHost();
      this.#isHost = false;
    }
  }
}
