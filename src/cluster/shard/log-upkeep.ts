import { limits } from '../../base/limits.ts';
import type { LogStorage } from './log-storage.ts';
import type { ReplicatedLog } from './replicated-log.ts';
import type { StateMachine } from './state-machine.ts';

/** For how much of the log a shard remembers the changed keys while no feed needs more: the most that a small store has. */
const CHANGES_LOG_BYTES = 1.25 * limits.snapshotLogBytes;

/** Dependencies of a {@link LogUpkeep}. */
export interface LogUpkeepDeps {
  readonly replicated: ReplicatedLog;
  readonly log: LogStorage;
  readonly machine: Pick<StateMachine, 'compact'>;
  /** Whether change feeds must be able to resume anywhere in the log. */
  readonly keepsAllChanges: () => boolean;
}

/** The periodic work for a log whose older entries are only on disk (rule R11). */
export class LogUpkeep {
  readonly #deps: LogUpkeepDeps;

  constructor(deps: LogUpkeepDeps) {
    this.#deps = deps;
    // The last run may have retained entries behind its snapshot, but a recovered log begins at the snapshot.
    if (deps.log.base.index > 0) deps.log.compact(deps.log.base.index);
  }

  tick(): void {
    const { replicated, log, machine, keepsAllChanges } = this.#deps;
    if (log.queue === undefined || keepsAllChanges()) return;
    machine.compact(replicated.native.lowestIndexWithin(replicated.applied, CHANGES_LOG_BYTES));
  }
}
