/** The lines of `NODE_DEBUG=holdfast` about the native logs: loans, rejected appends and closed lanes. */

import type { NativeLogs } from '../../native/addon.ts';
import type { Debug, MemberId } from '../../raft/types.ts';

/** Why the worker takes its logs back. */
const RECLAIMS = {
  timer: "the shard worker's timer is due",
  heartbeat: 'a heartbeat or its reply has arrived',
  frame: 'a message has arrived outside the lanes',
  caller: 'a calling thread has sent a message',
  status: 'the status is being refreshed',
  wakeUp: 'the shard worker was woken just before the loan',
  stop: 'the shards stop',
  access: 'the shard worker reads or changes a log',
} as const;

/** Why the worker does not lend its logs, apart from the reasons of the native logs. */
const REFUSALS = {
  noLane: 'a connected process has no lane, or the disk thread is not running (G11)',
  congested: 'a bulk connection is full (G11)',
  timerOverdue: "the shard worker's timer is overdue (G12)",
  timerFar: 'the traffic has paused, or timeoutMs is short (G12)',
} as const;

export type ReclaimReason = keyof typeof RECLAIMS;
/** With `driverWork`, {@link NativeLogs.driverWork} has the reason. */
export type LoanRefusal = keyof typeof REFUSALS | 'driverWork';

/** Exists only while the output is on. Its calls would end a loan, so they are made while the worker has the logs. */
export class LogDebug {
  readonly #logs: NativeLogs;
  readonly #debug: Debug;
  readonly #nameOf: (peer: MemberId) => string | undefined;
  #hasLent = false;

  constructor(logs: NativeLogs, debug: Debug, nameOf: (peer: MemberId) => string | undefined) {
    this.#logs = logs;
    this.#debug = debug;
    this.#nameOf = nameOf;
  }

  /** If a borrower has handed the logs back, prints its reason instead of the worker's. */
  reclaimed(reason: ReclaimReason): void {
    this.#hasLent = true;
    this.#debug(`ends a loan: ${this.#logs.driverWork() ?? RECLAIMS[reason]} (G11)`);
  }

  /** Prints only the first refusal after a loan, because many stores never lend their logs. */
  refused(refusal: LoanRefusal): void {
    if (!this.#hasLent) return;
    this.#hasLent = false;
    const reason = refusal === 'driverWork' ? `${this.#logs.driverWork()} (G11)` : REFUSALS[refusal];
    this.#debug(`begins no new loan: ${reason}`);
  }

  /** Prints the rejected appends and closed lanes since the last call. */
  printIncidents(): void {
    for (const { shard, peer, text } of this.#logs.takeIncidents()) {
      const name = this.#nameOf(peer);
      const prefix = shard === undefined ? '' : `shard ${shard} `;
      this.#debug(`${prefix}${text}${name === undefined ? '' : `; the other process is ${name}`}`);
    }
  }
}
