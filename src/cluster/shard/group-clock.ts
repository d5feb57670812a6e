import type { NativeShardLog } from '../../native/addon-log.js';
import type { Clock } from '../clock.js';
import { type GroupTime, timeOf } from '../entry-payload.js';

/**
 * Reads the clock of a shard's log (rule D3), which `native/src/log/group_clock.rs` keeps. Only a leader may do that,
 * because a reading ends the wait for the time of another leader.
 */
export class GroupClock {
  readonly #log: NativeShardLog;
  readonly #clock: Clock;

  constructor(log: NativeShardLog, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Returns a payload with the present time and without requests. Peers that apply a comparison compare digests. */
  payload(kind: 'time' | 'comparison' = 'time'): Uint8Array {
    const clock = this.#clock;
    return this.#log.emptyPayload(clock.now(), clock.wall(), clock.isWallAccepted(), kind === 'comparison');
  }

  read(): GroupTime {
    return timeOf(this.payload()) as GroupTime;
  }
}
