import type { Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { ShardDriver } from '../shard/shard-driver.ts';
import type { StateMachine } from '../shard/state-machine.ts';

/** The longest a snapshot waits, in total, for multi-part requests to complete. */
export const RECEIVE_MS_MAX = 60_000;
/**
 * A large request spans several log entries. If its parts stay buffered this long, the snapshot stops waiting for it.
 */
const PERIOD_MS = 5_000;
/** Up to this size, including partly received requests in a snapshot is cheaper than waiting for them to complete. */
const COPIED_BYTES_MAX = 1024 * 1024;

/** What an {@link ApplyPause} needs of the shard. */
export interface ApplyPauseOptions {
  readonly driver: Pick<ShardDriver, 'applying' | 'holdApply' | 'releaseApply'>;
  readonly machine: Pick<StateMachine, 'receivedBytes'>;
  readonly clock: Clock;
}

/**
 * Finds a gap between two entries in which to start a snapshot, whose state must match exactly one index (rule S1).
 *
 * With slow entries, the next one starts as soon as the previous one finishes, so polling alone never finds a gap. This
 * class therefore holds the next entry back. It also delays the snapshot while the parts of a large request are
 * arriving (rule X6). The snapshot would have to include them, making this thread copy up to hundreds of megabytes.
 */
export class ApplyPause {
  readonly #options: ApplyPauseOptions;
  readonly #guardAndMaintain: (work: () => void) => void;
  readonly #beganAtMs: Milliseconds;
  #holding = false;
  /** The bytes buffered for large requests that span several log entries and are still incomplete. */
  #receivedBytes = 0;
  /** The minimum of `#receivedBytes` in the current `PERIOD_MS` sampling interval. */
  #lowestBytes = Number.POSITIVE_INFINITY;
  /** The estimated size of buffered requests that will never complete: the previous sampling interval's minimum. */
  #abandonedBytes = 0;
  #periodEndsAtMs: Milliseconds;

  constructor(options: ApplyPauseOptions, guardAndMaintain: (work: () => void) => void) {
    this.#options = options;
    this.#guardAndMaintain = guardAndMaintain;
    this.#beganAtMs = options.clock.now();
    this.#periodEndsAtMs = this.#beganAtMs + PERIOD_MS;
  }

  /**
   * Returns whether the snapshot can start. If an entry is being executed, no further one starts until the
   * next call.
   */
  tryPause(): boolean {
    const { driver, clock } = this.#options;
    if (!driver.applying) {
      // The caller starts the snapshot in this turn of the event loop, so applying can resume in the next turn.
      clock.defer(() => this.end());
      this.#noteReceived();
      return !this.#isReceiving;
    }
    // While waiting for multi-entry requests to complete, keep applying entries. Pause once per sampling interval to
    // measure how much is still buffered, which can be read only between entries.
    if (this.#holding || (this.#isReceiving && clock.now() < this.#periodEndsAtMs)) return false;
    void driver.holdApply();
    this.#holding = true;
    return false;
  }

  #noteReceived(): void {
    const { machine, clock } = this.#options;
    this.#receivedBytes = machine.receivedBytes;
    this.#lowestBytes = Math.min(this.#lowestBytes, this.#receivedBytes);
    if (clock.now() < this.#periodEndsAtMs) return;
    this.#abandonedBytes = this.#lowestBytes;
    this.#lowestBytes = this.#receivedBytes;
    this.#periodEndsAtMs = clock.now() + PERIOD_MS;
  }

  /**
   * Whether to keep waiting, because a later snapshot would probably contain fewer request parts.
   *
   * A process that dies before sending its last part leaves the earlier parts in its session for minutes. Other large
   * requests come and go meanwhile, so the total fluctuates but never falls below the abandoned parts. The overall wait
   * is also capped, because large requests can overlap indefinitely.
   */
  get #isReceiving(): boolean {
    const isLate = this.#options.clock.now() - this.#beganAtMs > RECEIVE_MS_MAX;
    return this.#receivedBytes > this.#abandonedBytes + COPIED_BYTES_MAX && !isLate;
  }

  /** Allows the next entry to start. */
  end(): void {
    if (this.#holding) this.#guardAndMaintain(() => this.#options.driver.releaseApply());
    this.#holding = false;
  }
}
