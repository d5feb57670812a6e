/** The shard worker's side of the loan (rules G11 and G12). `native/src/log/loan.rs` is the other side. */

import type { NativeLogs } from '../../native/addon.ts';
import type { Milliseconds } from '../../raft/types.ts';
import type { Clock } from '../clock.ts';
import type { Alarm } from '../shard/alarm.ts';
import type { LoanRefusal } from './log-debug.ts';

/** The longest loan. It equals the interval of maintenance under traffic, so a loan needs no timer of its own. */
const LOAN_MS_MAX = 100;
/** On a hung disk, a call times out up to one loan late. That may be this share of `timeoutMs`. */
const TIMEOUT_SHARE = 0.25;

/** Dependencies of a {@link Loan}. */
export interface LoanDeps {
  readonly logs: NativeLogs;
  readonly clock: Pick<Clock, 'now' | 'isWallAccepted'>;
  readonly alarm: Pick<Alarm, 'atMs' | 'set' | 'maintainAfterTraffic'>;
  readonly timeoutMs: Milliseconds;
  /** Whether the disk thread runs, and no frame needs this thread. */
  hasBorrower(): boolean;
}

/** Lends the logs to native threads while the worker sleeps, so that an ordinary write does not wake it. */
export class Loan {
  /** Whether the worker has yet to reclaim the logs. A borrower may already have handed them back. */
  isActive = false;
  readonly #deps: LoanDeps;
  readonly #lengthMsMax: Milliseconds;

  constructor(deps: LoanDeps) {
    this.#deps = deps;
    this.#lengthMsMax = Math.min(LOAN_MS_MAX, TIMEOUT_SHARE * deps.timeoutMs);
  }

  /**
   * Lends the logs if possible, or returns why not. The disk thread can hang, and nothing tells the worker about
   * the writes during a loan. So a loan requires that the worker wakes soon anyway, which it does after any traffic.
   */
  begin(): LoanRefusal | undefined {
    const { logs, clock, alarm, hasBorrower } = this.#deps;
    if (!hasBorrower()) return 'noLane';
    const lengthMs = alarm.atMs - clock.now();
    // An overdue timer may have a call to time out. Until it fires, a borrower would hand the logs straight back.
    if (lengthMs <= 0) return 'timerOverdue';
    if (lengthMs > this.#lengthMsMax) return 'timerFar';
    const timeoutAtMs = logs.lend(clock.isWallAccepted());
    if (timeoutAtMs === null) return 'driverWork';
    this.isActive = true;
    alarm.set(timeoutAtMs);
    return undefined;
  }

  /** Takes the logs back, and refreshes their fields. Throws the fault of a borrower. */
  end(): void {
    const { logs, alarm } = this.#deps;
    this.isActive = false;
    if (logs.reclaim()) alarm.maintainAfterTraffic();
  }
}
