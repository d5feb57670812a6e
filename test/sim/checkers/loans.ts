import type { ShardDriver } from '../../../src/cluster/shard/shard-driver.ts';
import type { NativeLogs } from '../../../src/native/addon.ts';
import type { Process } from '../process.ts';
import type { Random } from '../random.ts';
import { check } from './violation.ts';

/** The next maintenance pass closes a lane that has no commit page. Without traffic that takes 400 ms, on a clock that may be slow. */
const MAINTENANCE_MS = 550;

/** Each way in which the worker reaches a log. Returns undefined if it does not apply to the shard now. */
const ACCESSORS: Readonly<Record<string, (driver: ShardDriver, process: Process) => unknown>> = {
  'a field': (driver) => driver.applied,
  'a field of a follower': ({ raft }) => raft.followers()[0]?.match,
  'whether an entry is executing': (driver) => driver.applying,
  'the native log': ({ shard }, { machines }) => machines[shard]?.log?.native,
  'the native logs': (_, { worker }) => worker.logDriver.logs,
};

/**
 * The invariants of one process's loans and lanes (rules G11 and G13). A caller would rarely notice a violation: simulated
 * threads do not run in parallel, and the next maintenance pass makes up for a lost wake-up.
 */
export class LoanChecker {
  readonly #process: Process;
  #logs: NativeLogs | undefined;
  #isHandedBack = false;
  /** Whether the worker has ended a loan, and not advanced the logs since. */
  #owesAdvance = false;
  #advances = 0;
  /** Counts the times at which no lane was missing a commit page. */
  #cleanChecks = 0;
  #awaitsMaintenance = false;

  constructor(process: Process) {
    this.#process = process;
  }

  watch(logs: NativeLogs): void {
    this.#logs = logs;
    const [advance, reclaim] = [logs.advance.bind(logs), logs.reclaim.bind(logs)];
    logs.advance = (...args) => {
      this.#owesAdvance = false;
      this.#advances++;
      return advance(...args);
    };
    logs.reclaim = () => {
      this.#isHandedBack = false;
      this.#owesAdvance = true;
      return reclaim();
    };
  }

  handedBack(): void {
    this.#isHandedBack = true;
  }

  /** Called if an apply thread has not finished the entry that it has executed. */
  leftEntry(): void {
    this.#require(!this.#logs?.isLent(), 'wake-up', 'leaves a finished entry in its lent logs');
  }

  /** Reads one random thing as the worker, which has to end the loan. */
  access(random: Random): void {
    const process = this.#process;
    const driver = process.worker.driver(random.int(0, process.machines.length - 1));
    const [what, read] = random.pick(Object.entries(ACCESSORS));
    if (driver === undefined || read(driver, process) === undefined) return;
    this.#require(!this.#logs?.isLent(), 'end of a loan', `reads ${what} while its logs are lent`);
  }

  /** Called between two events. */
  check(mayHaveLanes: boolean): void {
    const { run, isTicking } = this.#process;
    if (run === undefined || this.#logs === undefined) return;
    const isLent = this.#logs.isLent();
    this.#require(isTicking || !isLent, 'end of a loan', 'has stopped, but its logs are still lent');
    // A call on a kept native object ends the loan, but nobody then advances the logs or waits for their entries.
    const isKnown = run.shards.logDriver.loan.isActive === (isLent || this.#isHandedBack);
    this.#require(isKnown, 'end of a loan', 'has bypassed LogDriver.reclaim');
    // After a promotion or a handover, the next run owes the advance, and only once it has started.
    if (this.#owesAdvance && isTicking) this.#requireAdvance();
    if (mayHaveLanes && isTicking) this.#checkLanes();
  }

  /** The last wake-ups and the deadline of a loan have gone to the disk thread, which ignores them afterwards. */
  #requireAdvance(): void {
    const process = this.#process;
    const advances = this.#advances;
    this.#owesAdvance = false;
    process.after(0, 'check', () => {
      const isDone = this.#advances > advances || !process.isTicking;
      this.#require(isDone, 'wake-up', 'does not advance its logs after a loan');
    });
  }

  #checkLanes(): void {
    const process = this.#process;
    const lanes = process.world.peek(() => this.#logs?.laneCount() ?? 0);
    const connected = process.run?.network.connected.size ?? 0;
    this.#require(lanes <= connected, 'end of a lane', 'keeps the lane of a disconnected process');
    if (lanes === 0 || process.machines.every((_, shard) => process.hasCommitPage(shard)))
      this.#cleanChecks++;
    else if (!this.#awaitsMaintenance) this.#requireMaintenance();
  }

  #requireMaintenance(): void {
    const process = this.#process;
    const cleanChecks = this.#cleanChecks;
    const verify = () => {
      this.#awaitsMaintenance = false;
      const isDone = this.#cleanChecks > cleanChecks || !process.isTicking;
      this.#require(isDone, 'end of a lane', 'keeps a lane without a commit page');
    };
    this.#awaitsMaintenance = true;
    // After a pause, the first timer is due together with the alarm, whose tick is deferred.
    process.after(MAINTENANCE_MS, 'check', () => process.after(1, 'check', verify));
  }

  #require(holds: boolean, rule: string, what: string): void {
    check(holds, rule, () => `${this.#process.peer.id} ${what}`);
  }
}
