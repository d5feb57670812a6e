import type { Clock } from '../clock.ts';
import { type GroupTime, timeOf } from '../entry-payload.ts';
import type { ReplicatedLog } from './replicated-log.ts';

/**
 * Reads a shard's replicated clock, the time by which all peers expire keys (rule D3). Only the leader may read it.
 * After a restart, the first read treats this process's downtime as an outage of the whole shard, whereas a follower
 * must adopt the leader's time. `native/src/log/group_clock.rs` maintains the clock.
 */
export class GroupClock {
  readonly #log: Pick<ReplicatedLog, 'native'>;
  readonly #clock: Clock;

  constructor(log: Pick<ReplicatedLog, 'native'>, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** Returns an entry payload with the current time and no requests. A `comparison` makes peers compare digests. */
  payload(kind: 'time' | 'comparison' = 'time'): Uint8Array {
    const clock = this.#clock;
    return this.#log.native.emptyPayload(
      clock.now(),
      clock.wall(),
      clock.isWallAccepted(),
      kind === 'comparison',
    );
  }

  read(): GroupTime {
    return timeOf(this.payload()) as GroupTime;
  }
}
