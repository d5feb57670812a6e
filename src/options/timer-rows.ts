/** The part of the table of options for `timers`. */
import { TIMERS } from '../raft/limits.js';
import type { Timers } from '../raft/types.js';
import type { RowsOf } from './rows.js';
import * as kind from './value-kinds.js';

/** The Raft core has the defaults, because it also runs without `open()`. */
const timer = (name: keyof Timers, help: string) =>
  ({ kind: kind.positiveNumber, default: TIMERS[name], flag: false, help }) as const;

/** The rows of the option `timers`. */
export const TIMER_OPTIONS = {
  heartbeatMs: timer('heartbeatMs', "interval of the leader's heartbeats"),
  leaseMs: timer(
    'leaseMs',
    'duration of a lease; a new leader waits until earlier leases have ended. At least three times `heartbeatMs`',
  ),
  electionTimeoutMs: timer(
    'electionTimeoutMs',
    'a follower starts an election after a random time between this value and twice this value. At least `leaseMs`',
  ),
  stepDownMs: timer('stepDownMs', 'a leader steps down this long after its lease has ended'),
  drift: timer('drift', 'largest deviation of a clock from real time, as a fraction below 0.5'),
} satisfies RowsOf<Timers>;
