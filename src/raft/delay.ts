import type { Core } from './core.ts';
import { DELAY } from './limits.ts';
import type { Milliseconds } from './types.ts';

/**
 * Measures the recent round-trip delay, and derives adaptive timeouts from it (rule E13).
 *
 * The configured timeouts suit a local network. On a slow network, or when processes are starved of CPU, every round
 * would time out before its replies arrive. So the Raft core takes its timeouts from this class, which keeps them at or
 * above a multiple of the measured delay.
 *
 * Only a message that arrives late raises the delay. Silence does not, so a partitioned peer still has short timeouts
 * when the partition heals. No safety rule depends on the delay.
 */
export class Delay {
  readonly #core: Core;
  #peakMs: Milliseconds = 0;
  #peakAt: Milliseconds = 0;
  /** Rate limit: the delay cannot rise above `#stepMs` before `#stepUntil`. */
  #stepMs: Milliseconds = 0;
  #stepUntil: Milliseconds = Number.NEGATIVE_INFINITY;

  constructor(core: Core) {
    this.#core = core;
  }

  /** The recent peak delay. Decays with a half-life of `DELAY.halfLifeMs`. */
  get ms(): Milliseconds {
    return this.#peakMs * 2 ** ((this.#peakAt - this.#core.now) / DELAY.halfLifeMs);
  }

  /**
   * Records that a round took `ms`.
   *
   * After a single long pause, every queued message is late although the network is healthy, and that must not slow
   * down the next failover. So the first increase is capped at half of `electionTimeoutMs`, the point at which the
   * timeouts start to grow. After that, the delay doubles at most once per `electionTimeoutMs`.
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

  /** The current election timeout, adapted to the measured delay. */
  get electionTimeoutMs(): Milliseconds {
    return this.timeoutFor(0);
  }

  /** Like {@link electionTimeoutMs}, for a single peer, which may be slower than a quorum. */
  timeoutFor(roundTripMs: Milliseconds): Milliseconds {
    const grownMs = Math.min(2 * Math.max(this.ms, roundTripMs), this.#limitMs);
    return Math.max(this.#core.timers.electionTimeoutMs, grownMs);
  }

  /** The current `stepDownMs` (rule E10), adapted to the measured delay. */
  get stepDownMs(): Milliseconds {
    return Math.max(this.#core.timers.stepDownMs, 4 * this.ms);
  }

  get #limitMs(): Milliseconds {
    return DELAY.growthMax * this.#core.timers.electionTimeoutMs;
  }
}
