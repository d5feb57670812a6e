/**
 * What the disk thread and the apply threads of one process do with lent logs (rules G11 and G13), in virtual time.
 * They wake only when `native/src/log/loan.rs` would wake them, so that a lost wake-up is not hidden.
 */
import type { NativeLaneSocket, NativeLogs } from '../../src/native/addon-log.ts';
import { Field } from '../../src/raft/native-log.ts';
import { LoanChecker } from './checkers/loans.ts';
import type { Loans } from './loans.ts';
import type { Process } from './process.ts';

/** An entry that a borrower has started. */
interface Execution {
  isDone: boolean;
  /** Set once the worker has reclaimed the logs, and waits for this entry. */
  onEnd?: () => void;
}

/** The borrowers of one process. */
export class Borrowers {
  /** Whether this process lends its logs. Otherwise its disk thread only waits for lanes. */
  readonly lends: boolean;
  /** This process's ends of connections. Only those that have become lanes are polled. */
  readonly sockets = new Map<NativeLaneSocket, { readonly isPolled: boolean }>();
  readonly #loans: Loans;
  readonly #process: Process;
  readonly #checker: LoanChecker;
  /** By shard. */
  readonly #executions = new Map<number, Execution>();
  #logs: NativeLogs | undefined;
  /** When the disk thread wakes by itself, on the lease clock. */
  #deadline = Number.POSITIVE_INFINITY;
  #cancelTimer = (): void => {};
  #isWaking = false;
  #hasLaneEvent = false;

  constructor(loans: Loans, process: Process) {
    this.#loans = loans;
    this.#process = process;
    this.#checker = new LoanChecker(process);
    this.lends = loans.random.chance(loans.swarm.share);
  }

  get isLent(): boolean {
    return this.#logs?.isLent() === true;
  }

  /** Called with the logs of the process, which all its runs share. */
  watch(logs: NativeLogs): void {
    this.#logs = logs;
    const [lend, reclaim] = [logs.lend.bind(logs), logs.reclaim.bind(logs)];
    logs.lend = (isWallAccepted) => {
      if (lend(isWallAccepted) === null) return null;
      // Only `advanceLent` reveals the new deadline. It would also advance the logs, unless the loan is interrupted.
      reclaim();
      this.#wakeBy(logs.advanceLent(0, 0, true));
      this.#planAccess();
      return lend(isWallAccepted);
    };
    this.#checker.watch(logs);
  }

  #planAccess(): void {
    const { random, swarm } = this.#loans;
    if (this.#loans.disturbs(swarm.accessChance))
      this.#process.after(random.around(10), 'io', () => this.#checker.access(random));
  }

  /** Lets reads leave the logs lent until {@link endPeek}. Returns false if they would not end a loan anyway. */
  beginPeek(): boolean {
    const loan = this.#process.run?.shards.logDriver.loan;
    if (!loan?.isActive) return false;
    loan.isActive = false;
    this.#logs?.setPeeking(true);
    return true;
  }

  endPeek(): void {
    this.#logs?.setPeeking(false);
    this.#process.worker.logDriver.loan.isActive = true;
  }

  /** Delivers the events of the lanes, and checks the invariants. */
  poll(): void {
    this.#checker.check(this.sockets.size > 0);
    const events = [...this.sockets].filter(([socket, { isPolled }]) => isPolled && socket.takeEvent());
    if (events.length === 0) return;
    this.#loans.counts.laneEvents++;
    if (this.#loans.disturbs(this.#loans.swarm.cutChance)) this.cutLanes();
    if (this.#loans.disturbs(this.#loans.swarm.fenceChance)) this.#fenceLanes();
    this.#hasLaneEvent = true;
    this.wakeDisk();
  }

  #fenceLanes(): void {
    const process = this.#process;
    process.after(0, 'io', () => {
      process.world.trace(() => `${process.peer.id} sends fences`);
      for (const peer of process.run?.network.connected.keys() ?? []) process.worker.fenceLane(peer);
    });
  }

  /** Closes all lanes of this process, as after a failed read. The frames in them are lost. */
  cutLanes(): void {
    const process = this.#process;
    process.after(0, 'io', () => {
      process.world.trace(() => `the lanes of ${process.peer.id} are cut`);
      process.worker.logDriver.logs.closeLanes(process.now);
      process.worker.logDriver.advanceSoon();
    });
  }

  /** Wakes the disk thread. If it is in a round of writes, it advances the logs after that round anyway. */
  wakeDisk(): void {
    if (this.#isWaking) return;
    this.#isWaking = true;
    const { random, swarm } = this.#loans;
    this.#process.threads.after(random.around(swarm.wakeMs), 'io', () => {
      this.#isWaking = false;
      if (this.#process.isDiskThreadIdle) this.advanceOnDiskThread();
    });
  }

  #wakeBy(deadline: number): void {
    if (deadline >= this.#deadline) return;
    this.#deadline = deadline;
    this.wakeDisk();
  }

  /** What the disk thread does between two rounds. */
  advanceOnDiskThread(): void {
    const process = this.#process;
    if (this.#hasLaneEvent && !this.isLent) process.wakeWorker();
    this.#hasLaneEvent = false;
    this.#deadline = this.#advance(false);
    this.#cancelTimer();
    if (Number.isFinite(this.#deadline)) {
      const sleepMs = Math.ceil(this.#deadline - process.now);
      this.#cancelTimer = process.threads.after(sleepMs, 'timers', () => this.wakeDisk());
    }
    this.#executeEntries();
  }

  /** Returns the deadline of the disk thread. */
  #advance(isApplyThread: boolean): number {
    const process = this.#process;
    const advance = () =>
      (this.#logs as NativeLogs).advanceLent(process.now, process.clock.wall(), isApplyThread);
    if (!this.isLent) return advance();
    const before = this.#sumOfLastIndexes();
    const deadline = advance();
    this.#loans.counts.appended += this.#sumOfLastIndexes() - before;
    process.world.trace(
      () => `a borrower of ${process.peer.id} ${this.isLent ? 'advances' : 'hands back'} the logs`,
    );
    if (this.isLent) return deadline;
    this.#checker.handedBack();
    process.wakeWorker();
    return deadline;
  }

  #sumOfLastIndexes(): number {
    const { machines } = this.#process;
    return this.#loans.peek(() => machines.reduce((sum, { log }) => sum + (log?.lastIndex ?? 0), 0));
  }

  /** A stepped log leaves each entry to its host, so even the short ones are finished as an apply thread would do it. */
  #executeEntries(): void {
    const { machines } = this.#process;
    for (;;) {
      this.#startEntries();
      const [shard] = [...this.#executions].find(([, { isDone }]) => isDone) ?? [];
      if (shard === undefined || !this.isLent) return;
      this.#executions.delete(shard);
      this.#loans.counts.applied++;
      this.#loans.peek(() => machines[shard]?.finishEntry(this.#process.now));
      this.#wakeBy(this.#advance(true));
    }
  }

  #startEntries(): void {
    const process = this.#process;
    // Otherwise the worker has the logs, and any entry is its own.
    if (!process.worker.logDriver.loan.isActive) return;
    const areExecuting = this.#loans.peek(() =>
      process.machines.map(({ log }) => (log?.get(Field.executing) ?? -1) >= 0),
    );
    for (const [shard, isExecuting] of areExecuting.entries()) {
      if (!isExecuting || this.#executions.has(shard)) continue;
      const execution: Execution = { isDone: false };
      this.#executions.set(shard, execution);
      execution.isDone = !process.execute(() => this.#finished(execution), process.threads);
    }
  }

  #finished(execution: Execution): void {
    execution.isDone = true;
    if (execution.onEnd === undefined) this.#executeEntries();
    else this.#process.onWorker(execution.onEnd);
  }

  /**
   * If a borrower has started the current entry of `shard`, returns true and calls `onEnd` after it. That is never
   * synchronous, because the worker is in the middle of an accessor.
   */
  takeOver(shard: number, onEnd: () => void): boolean {
    const execution = this.#executions.get(shard);
    if (execution === undefined) return false;
    this.#executions.delete(shard);
    if (execution.isDone) this.#process.after(0, 'io', onEnd);
    else execution.onEnd = onEnd;
    return true;
  }

  /** The kernel closes the sockets of the process. */
  end(): void {
    this.#loans.remove(this);
    for (const socket of this.sockets.keys()) socket.close();
  }
}
