import { TIMERS } from '../raft/limits.ts';
import type { Timers } from '../raft/types.ts';
import type { RowsOf } from './rows.ts';
import * as kind from './value-kinds.ts';

/** Configurable election and lease timers, in milliseconds. */
export interface TimerOptions
  extends Partial<Pick<Timers, 'heartbeatMs' | 'leaseMs' | 'electionTimeoutMs'>> {}

/** The Raft core has the defaults, because it also runs without `open()`. */
const timer = (name: keyof TimerOptions, help: string) =>
  ({ kind: kind.positiveNumber, default: TIMERS[name], flag: false, help }) as const;

/** The rows of the table of options for `timers`. */
export const TIMER_OPTIONS = {
  heartbeatMs: timer('heartbeatMs', "interval between the leader's heartbeats"),
  leaseMs: timer(
    'leaseMs',
    'lease duration; a new leader waits until earlier leases have expired. At least three times `heartbeatMs`',
  ),
  electionTimeoutMs: timer(
    'electionTimeoutMs',
    'a follower starts an election after a random time between this value and twice this value. At least `leaseMs`',
  ),
} satisfies RowsOf<TimerOptions>;
