import type { Core } from './core.js';
import { DELAY } from './limits.js';
import type { Milliseconds } from './types.js';

/**
 * E13: how long a round of messages has recently taken, and the timeouts that follow from it.
 *
 * The configured timeouts suit a local network. A round trip takes longer if the network is slow or the processes
 * get little processor time. Each round would then be given up before its replies arrive. So the timeouts
 * of the Raft core come from this class, and are at least a multiple of the measured delay.
 *
 * Only a message that arrives late raises the delay. Silence does not, so the timeouts of a peer that was cut
 * off are still short when the network returns. No safety rule uses the delay.
 */
export class Delay {
  readonly #core: Core;
  #peakMs: Milliseconds = 0;
  #peakAt: Milliseconds = 0;
  /** Until `#stepUntil`, the delay rises to `#stepMs` at most. */
  #stepMs: Milliseconds = 0;
  #stepUntil: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(core: Core) {
    this.#core = core;
  }

  /** The longest recent delay. It halves in each `DELAY.halfLifeMs` in which the rounds are faster. */
  get ms(): Milliseconds {
    return this.#peakMs * 2 ** ((this.#peakAt - this.#core.now) / DELAY.halfLifeMs);
  }

  /**
   * Records that a round took `ms`.
   *
   * After one long pause, all waiting messages are late, although the network is healthy again. They must not
   * slow down the next failover. So the first step ends at half of `electionTimeoutMs`, where the timeouts just
   * begin to grow. After that, the delay doubles at most once in each `electionTimeoutMs`.
   */
  observe(ms: Milliseconds): void {
    const current = this.ms;
    if (ms <= current) return;
    const { now, timers } = this.#core;
    if (now >= this.#stepUntil) {
      this.#stepMs = Math.max(2 * current, timers.electionTimeoutMs / 2);
      this.#stepUntil = now + timers.electionTimeoutMs;
    }
    this.#peakMs = Math.min(ms, this.#stepMs, this.#limitMs / 2);
    this.#peakAt = now;
  }

  /** The election timeout that applies now. */
  get electionTimeoutMs(): Milliseconds {
    return this.timeoutFor(0);
  }

  /** Like {@link electionTimeoutMs}, for a single peer, which may be slower than a quorum. */
  timeoutFor(roundTripMs: Milliseconds): Milliseconds {
    const grownMs = Math.min(2 * Math.max(this.ms, roundTripMs), this.#limitMs);
    return Math.max(this.#core.timers.electionTimeoutMs, grownMs);
  }

  /** E10: the value of `stepDownMs` that applies now. */
  get stepDownMs(): Milliseconds {
    return Math.max(this.#core.timers.stepDownMs, 4 * this.ms);
  }

  get #limitMs(): Milliseconds {
    return DELAY.growthMax * this.#core.timers.electionTimeoutMs;
  }
}
