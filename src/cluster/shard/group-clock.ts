import type { NativeShardLog } from '../../native/addon-log.js';
import type { Clock } from '../clock.js';
import { type GroupTime, timeOf } from '../entry-payload.js';

/**
 * Reads a shard's replicated clock (rule D3), which `native/src/log/group_clock.rs` maintains. Only the leader may read
 * it, because after a read the clock no longer waits to adopt the time of another leader.
 */
export class GroupClock {
  readonly #log: NativeShardLog;
  readonly #clock: Clock;

  constructor(log: NativeShardLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Returns an entry payload with the current time and no requests. A `comparison` makes peers compare digests. */
  payload(kind: 'time' | 'comparison' = 'time'): Uint8Array {
    const clock = this.#clock;
    return this.#log.emptyPayload(clock.now(), clock.wall(), clock.isWallAccepted(), kind === 'comparison');
  }

  read(): GroupTime {
    return timeOf(this.payload()) as GroupTime;
  }
}
