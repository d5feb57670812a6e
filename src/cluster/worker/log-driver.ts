/**
 * Drives the native logs of all shards (`native/src/log/`): feeds them received bytes, advances them, and sends their
 * frames. A shard's driver is called only when its log reports an event. An ordinary write causes no event unless the
 * driver has asked for one. With a disk thread and no frames to send, the logs are lent while this thread sleeps.
 */

import type { NativeLogs } from '../../native/addon.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { ShardId } from '../../requests/route.ts';
import type { Clock } from '../clock.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { Network } from '../transport.ts';
import { Loan, type LoanDeps } from './loan.ts';
import type { LogDebug, ReclaimReason } from './log-debug.ts';

/** The time budget per event loop iteration, so that a log replay does not delay heartbeats or votes (rule G4). */
const TURN_MS = 10;
/** A burst of more than this many bytes indicates load rather than a lone write, and enables batching for `BUSY_MS`. */
const BUSY_BYTES = 512;
const BUSY_MS = 5;
/** How long {@link LogDriver.afterRequests} waits if the logs stay busy, as during a replay. */
const WAITING_MS_MAX = 50;
/** Scratch buffer for one peer's outgoing frames, until they are written to the socket or copied. */
const FRAMES = Buffer.allocUnsafeSlow(1024 * 1024);

/** Dependencies of a {@link LogDriver}. */
export interface LogDriverDeps extends LoanDeps {
  readonly clock: Clock;
  readonly network: Pick<Network, 'isUp' | 'hasCapacity' | 'sendFrames'>;
  readonly driver: (shard: ShardId) => Pick<ShardDriver, 'awaitEntry' | 'flush'> | undefined;
  readonly debug?: LogDebug | undefined;
  /** Whether this process may have a lane (rule G13). */
  hasLanes(): boolean;
  /** Faults the store. */
  readonly fail: (error: unknown) => void;
}

/** Decides when the logs advance, and sends their frames. */
export class LogDriver {
  readonly loan: Loan;
  readonly #deps: LogDriverDeps;
  #isRunning = true;
  /** Requests stay in the mailbox until all shards are open. Shards that are already open replicate meanwhile. */
  #isStarted = false;
  #busyUntil = 0;
  /** Whether the logs may have work to do since they last advanced. */
  #isDue = false;
  #isAdvancing = false;
  #isDeferred = false;
  #isApproachingFences = false;
  /** Callbacks that wait until the queued client requests have had a chance to be sent. See {@link afterRequests}. */
  readonly #waiting: (() => void)[] = [];
  #waitingSince = 0;
  #congested: readonly MemberId[] = [];

  constructor(deps: LogDriverDeps) {
    this.loan = new Loan(deps);
    this.#deps = deps;
  }

  /** The native logs. Must not be kept, because this getter ends a loan. */
  get logs(): NativeLogs {
    this.reclaim();
    return this.#deps.logs;
  }

  /**
   * Ends the loan, if there is one. Everything that reads or changes a log calls this first (rule G11). To its caller, the
   * borrowers' work then looks like a part of the {@link advance} call that lent the logs.
   */
  reclaim(reason: ReclaimReason = 'access'): void {
    if (!this.loan.isActive) return;
    try {
      this.#endLoan();
      this.#deps.debug?.reclaimed(reason);
    } catch (error) {
      // The caller must not continue with these logs, but it might catch the error.
      this.#deps.fail(error);
      throw error;
    }
  }

  #endLoan(): void {
    try {
      this.loan.end();
    } finally {
      // Even after a fault, the shutdown must wait for an entry that is still executing.
      this.#awaitEntries();
    }
    this.advanceSoon();
  }

  start(): void {
    this.#isStarted = true;
    this.advanceSoon();
  }

  stop(): void {
    this.#isRunning = false;
    try {
      this.reclaim('stop');
    } catch {
      // Catch-all: `reclaim` has faulted the store.
    }
  }

  /** Stops, and leaves the logs clean for the next driver: no queued callbacks, unsent frames or congested peers. */
  handOver(): void {
    this.takeRequests();
    for (const work of this.#waiting.splice(0)) work();
    this.advance();
    this.#setCongested([]);
    this.stop();
  }

  /** Feeds received bytes to the logs. Returns the offset of the first frame that the caller must handle itself. */
  receive(peer: MemberId, bytes: Uint8Array, start: number, end: number): number {
    if (!this.#isRunning) return start;
    try {
      this.reclaim('frame');
      const { logs } = this.#deps;
      const now = this.#deps.clock.now();
      const position = logs.receive(now, peer, bytes, start, end);
      if (position - start > BUSY_BYTES) this.#busyUntil = now + BUSY_MS;
      if (position > start) this.wake();
      return position;
    } catch (error) {
      this.#deps.fail(error);
      return start;
    }
  }

  /**
   * Called when frames, requests or disk completions arrive. A lone write is processed immediately. Under load, the
   * events of one event loop iteration are batched. A process with lanes always batches, or a write would leave ahead of
   * the subscriber counts that this iteration is about to send.
   */
  wake(): void {
    const { alarm, clock, hasLanes } = this.#deps;
    alarm.maintainAfterTraffic();
    if (this.#isDeferred || hasLanes() || clock.now() < this.#busyUntil) this.advanceSoon();
    else this.advance();
  }

  /** Runs `work` after the requests now in the mailbox have had a chance to be sent. */
  afterRequests(work: () => void): void {
    if (this.#waiting.push(work) === 1) this.#waitingSince = this.#deps.clock.now();
    this.takeRequests();
  }

  /** Moves requests from the mailbox into their sessions, so that they count as pending. */
  takeRequests(): void {
    if (!this.#isStarted) return;
    this.logs.takeRequests(this.#deps.clock.now());
    this.advanceSoon();
  }

  /**
   * Runs the native logs after the I/O phase, so that one event loop iteration's events share entries and system calls.
   */
  advanceSoon(): void {
    this.#isDue = true;
    if (this.#isDeferred || this.#isAdvancing) return;
    this.#isDeferred = true;
    this.#deps.clock.defer(this.#advanceIfDue);
  }

  readonly #advanceIfDue = (): void => {
    this.#isDeferred = false;
    if (this.#isDue) this.advance();
  };

  /** Lets the native logs append, replicate and apply entries until they have no more work, or `TURN_MS` is used up. */
  advance(): void {
    const { clock, alarm, fail } = this.#deps;
    this.#isAdvancing = true;
    // Only the first step takes new requests. Otherwise a busy caller could keep this loop from yielding to I/O.
    let leavesRequests = !this.#isStarted;
    let wakeAt = Number.POSITIVE_INFINITY;
    try {
      this.reclaim('wakeUp');
      const startedAt = clock.now();
      for (let now = startedAt; this.#isRunning && now < startedAt + TURN_MS; now = clock.now()) {
        wakeAt = this.#step(now, leavesRequests);
        if (!this.#isDue) break;
        leavesRequests = true;
      }
      if (this.#waiting.length > 0 && (!this.#isDue || startedAt > this.#waitingSince + WAITING_MS_MAX))
        for (const work of this.#waiting.splice(0)) work();
      this.#approachFencesSoon();
      if (this.#isRunning) this.#deps.debug?.printIncidents();
      if (!this.#isDue && !this.#lend()) alarm.set(wakeAt);
    } catch (error) {
      fail(error);
    }
    this.#isAdvancing = false;
    if (this.#isDue && this.#isRunning) this.advanceSoon();
  }

  /** A lane waits at a fence until this thread has read the bulk connection (rule G13). */
  #approachFencesSoon(): void {
    const { logs, clock, hasLanes, fail } = this.#deps;
    if (this.#isApproachingFences || !this.#isRunning || !hasLanes() || !logs.hasFences()) return;
    this.#isApproachingFences = true;
    clock.defer(() => {
      this.#isApproachingFences = false;
      if (!this.#isRunning) return;
      try {
        this.logs.approachFences();
      } catch (error) {
        fail(error);
      }
      this.advance();
    });
  }

  #lend(): boolean {
    if (!this.#isStarted || !this.#isRunning) return false;
    const refusal = this.#congested.length > 0 ? 'congested' : this.loan.begin();
    if (refusal !== undefined) this.#deps.debug?.refused(refusal);
    return refusal === undefined;
  }

  /** Returns when the logs need the next step. */
  #step(now: Milliseconds, leavesRequests: boolean): Milliseconds {
    const { logs, clock, driver } = this.#deps;
    if (this.#congested.length > 0)
      this.#setCongested(this.#congested.filter((peer) => this.#isCongested(peer)));
    const wakeAt = logs.advance(now, clock.wall(), clock.isWallAccepted(), leavesRequests);
    this.#isDue = wakeAt === Number.NEGATIVE_INFINITY;
    // Send the frames before calling any shard driver, so that followers write an entry in parallel with the leader
    // (rule R4).
    for (let peer = logs.nextReceiver(); peer !== 0; peer = logs.nextReceiver()) this.#send(now, peer);
    this.#awaitEntries();
    for (let shard = logs.nextReport(); shard >= 0; shard = logs.nextReport()) driver(shard)?.flush();
    return wakeAt;
  }

  #awaitEntries(): void {
    const { logs, driver } = this.#deps;
    for (let shard = logs.nextExecuting(); shard >= 0; shard = logs.nextExecuting())
      driver(shard)?.awaitEntry();
  }

  #send(now: Milliseconds, peer: MemberId): void {
    const { logs, network } = this.#deps;
    const taken = logs.takeFrames(FRAMES);
    const length = typeof taken === 'number' ? taken : taken.length;
    if (length > BUSY_BYTES) this.#busyUntil = now + BUSY_MS;
    const hasLeft = network.sendFrames(peer, typeof taken === 'number' ? FRAMES : taken, length);
    if (!hasLeft && !this.#congested.includes(peer) && this.#isCongested(peer))
      this.#setCongested([...this.#congested, peer]);
  }

  #isCongested(peer: MemberId): boolean {
    const { network } = this.#deps;
    return network.isUp(peer) && !network.hasCapacity(peer, 'bulk');
  }

  #setCongested(peers: readonly MemberId[]): void {
    if (peers.length !== this.#congested.length) this.logs.setCongested(peers);
    this.#congested = peers;
  }
}
