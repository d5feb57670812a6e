import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { ShardHost } from '../shard/shard-host.js';
import type { StateMachine } from '../shard/state-machine.js';

/** How long a snapshot waits for long requests in total. */
const RECEIVE_MS_MAX = 60_000;
/** Parts that stay for a whole period of this length count as abandoned. */
const PERIOD_MS = 5_000;
/** Up to this total size, copying the parts is cheaper than waiting. */
const COPIED_BYTES_MAX = 1024 * 1024;

/** What an {@link ApplyPause} needs of the shard. */
export interface ApplyPauseOptions {
  readonly host: Pick<ShardHost, 'applying' | 'holdApply' | 'releaseApply'>;
  readonly machine: Pick<StateMachine, 'receivedBytes'>;
  readonly clock: Clock;
}

/**
 * Finds a moment between two entries to start a snapshot, because the state must belong to exactly one index
 * (rule S1).
 *
 * If each entry takes long, the next one starts as soon as one ends, and a caller that polls never finds such
 * a moment. So this class holds the next entry back. The snapshot also waits while parts of a long request
 * arrive (rule X6). It would otherwise contain them, and this thread would have to copy up to hundreds of
 * megabytes.
 */
export class ApplyPause {
  readonly #options: ApplyPauseOptions;
  readonly #guard: (work: () => void) => void;
  readonly #beganAtMs: Milliseconds;
  #holding = false;
  /** Size of the incomplete requests of all processes. */
  #receivedBytes = 0;
  /** The lowest such size in this period. */
  #lowestBytes = Number.POSITIVE_INFINITY;
  /** The lowest such size in the previous period. No wait is expected to get below it. */
  #abandonedBytes = 0;
  #periodEndsAtMs: Milliseconds;

  constructor(options: ApplyPauseOptions, guard: (work: () => void) => void) {
    this.#options = options;
    this.#guard = guard;
    this.#beganAtMs = options.clock.now();
    this.#periodEndsAtMs = this.#beganAtMs + PERIOD_MS;
  }

  /**
   * Returns whether the snapshot can start. If an entry is being executed, no further one starts until the
   * next call.
   */
  reached(): boolean {
    const { host, clock } = this.#options;
    if (!host.applying) {
      // The caller starts the snapshot in this turn of the event loop, so entries can continue in the next
      // one.
      clock.defer(() => this.end());
      this.#noteReceived();
      return !this.#isReceiving;
    }
    // The size of the parts can be read only between entries, so each period ends with a pause.
    if (this.#holding || (this.#isReceiving && clock.now() < this.#periodEndsAtMs)) return false;
    void host.holdApply();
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
   * Whether a later snapshot would probably contain fewer parts.
   *
   * A process that has died before its last part leaves its earlier parts in its session for minutes. Meanwhile the long
   * requests of other processes come and go, so the sum keeps changing, but never falls below those parts. The total
   * wait is limited too, because long requests can overlap without a break.
   */
  get #isReceiving(): boolean {
    const isLate = this.#options.clock.now() - this.#beganAtMs > RECEIVE_MS_MAX;
    return this.#receivedBytes > this.#abandonedBytes + COPIED_BYTES_MAX && !isLate;
  }

  /** Allows the next entry to start. */
  end(): void {
    if (this.#holding) this.#guard(() => this.#options.host.releaseApply());
    this.#holding = false;
  }
}
