import type { Milliseconds } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { ShardHost } from '../shard/shard-host.js';
import type { Replica } from '../shard/state-machine.js';

/** How long a snapshot waits for long requests in total, and for their next part. */
const RECEIVE_MS_MAX = 60_000;
const PART_MS_MAX = 5_000;

/** What an {@link ApplyPause} needs of the shard. */
export interface ApplyPauseOptions {
  readonly host: Pick<ShardHost, 'applying' | 'holdApply' | 'releaseApply'>;
  readonly machine: Pick<Replica, 'receivedBytes'>;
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
  /** Size of the incomplete requests, and when it last changed. */
  #receivedBytes = 0;
  #receivedAtMs: Milliseconds = 0;

  constructor(options: ApplyPauseOptions, guard: (work: () => void) => void) {
    this.#options = options;
    this.#guard = guard;
    this.#beganAtMs = options.clock.now();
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
    if (this.#holding || this.#isReceiving) return false;
    void host.holdApply();
    this.#holding = true;
    return false;
  }

  #noteReceived(): void {
    const { machine, clock } = this.#options;
    const { receivedBytes } = machine;
    if (receivedBytes !== this.#receivedBytes) this.#receivedAtMs = clock.now();
    this.#receivedBytes = receivedBytes;
  }

  /**
   * Whether parts of a long request are still expected. The wait is limited, because the sender can end
   * before its last part, and long requests can follow each other without a break.
   */
  get #isReceiving(): boolean {
    const now = this.#options.clock.now();
    const isLate = now - this.#beganAtMs > RECEIVE_MS_MAX || now - this.#receivedAtMs > PART_MS_MAX;
    return this.#receivedBytes > 0 && !isLate;
  }

  /** Allows the next entry to start. */
  end(): void {
    if (this.#holding) this.#guard(() => this.#options.host.releaseApply());
    this.#holding = false;
  }
}
