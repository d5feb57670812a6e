/**
 * Schedules the disk thread and the apply threads of one process in virtual time (rules G11 and G13). What they do with
 * lent logs, and which thread they wake, is decided by the production code in the addon.
 */

import type { ReplicatedLog } from '../../src/cluster/shard/replicated-log.ts';
import type { NativeLaneSocket, NativeLogs } from '../../src/native/addon.ts';
import { Field } from '../../src/raft/native-log.ts';
import { LoanChecker } from './checkers/loans.ts';
import type { Loans } from './loans.ts';
import type { Process } from './process.ts';
import type { VirtualStateMachine } from './state-machine.ts';

/** An entry on an apply thread. */
interface Execution {
  isDone: boolean;
  /** Set once the worker has the logs, and waits for this entry. */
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
    const lend = logs.lend.bind(logs);
    logs.lend = (isWallAccepted) => {
      const timeoutAt = this.#withWakeUps(() => lend(isWallAccepted));
      if (timeoutAt === null) return null;
      this.#planAccess();
      return timeoutAt;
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

  /** Delivers the wake-ups of a native call. Earlier ones came from the simulated disk and mailbox, which deliver their own. */
  #withWakeUps<T>(call: () => T): T {
    const logs = this.#logs as NativeLogs;
    logs.takeWakeUps();
    const result = call();
    const { disk, worker } = logs.takeWakeUps();
    if (disk) this.wakeDisk();
    if (worker) this.#process.wakeWorker();
    return result;
  }

  /** What the disk thread does between two rounds. */
  advanceOnDiskThread(): void {
    const process = this.#process;
    const hasLaneEvent = this.#hasLaneEvent;
    this.#hasLaneEvent = false;
    const deadline = this.#borrow((logs) =>
      logs.stepDiskThread(process.now, process.clock.wall(), hasLaneEvent),
    );
    this.#cancelTimer();
    if (Number.isFinite(deadline)) {
      const sleepMs = Math.ceil(deadline - process.now);
      this.#cancelTimer = process.threads.after(sleepMs, 'timers', () => this.wakeDisk());
    }
    this.#finishEntries();
  }

  /** Runs one step of a native thread, and records what it has done with the logs. */
  #borrow<T>(step: (logs: NativeLogs) => T): T {
    const process = this.#process;
    const run = () => this.#withWakeUps(() => step(this.#logs as NativeLogs));
    if (!this.isLent) return run();
    const before = this.#sumOfLastIndexes();
    const result = run();
    this.#loans.counts.appended += this.#sumOfLastIndexes() - before;
    process.world.trace(
      () => `a borrower of ${process.peer.id} ${this.isLent ? 'advances' : 'hands back'} the logs`,
    );
    if (!this.isLent) this.#checker.handedBack();
    return result;
  }

  #sumOfLastIndexes(): number {
    const { machines } = this.#process;
    return this.#loans.peek(() => machines.reduce((sum, { log }) => sum + (log?.lastIndex ?? 0), 0));
  }

  /** Lets the apply threads continue with the logs, as long as those are lent and an entry has ended. */
  #finishEntries(): void {
    for (;;) {
      this.#startEntries();
      const [shard] = [...this.#executions].find(([, { isDone }]) => isDone) ?? [];
      if (shard === undefined || !this.isLent) return;
      this.#finishEntry(shard);
    }
  }

  #finishEntry(shard: number): void {
    const machine = this.#process.machines[shard] as VirtualStateMachine;
    const log = machine.log as ReplicatedLog;
    const entry = this.#loans.peek(() => log.entry(log.applied + 1));
    this.#stepApplyThread(shard);
    if (this.#loans.peek(() => log.applied) < entry.index) {
      this.#checker.leftEntry();
      return;
    }
    this.#executions.delete(shard);
    this.#loans.counts.applied++;
    this.#loans.peek(() => machine.noteApplied(entry));
  }

  #stepApplyThread(shard: number): void {
    const process = this.#process;
    this.#borrow((logs) => logs.stepApplyThread(process.now, process.clock.wall(), shard));
  }

  #startEntries(): void {
    const process = this.#process;
    // Otherwise the worker has the logs, and any entry is its own.
    if (!process.worker.logDriver.loan.isActive) return;
    const areExecuting = this.#loans.peek(() =>
      process.machines.map(({ log }) => (log?.get(Field.executing) ?? -1) >= 0),
    );
    for (const [shard, isExecuting] of areExecuting.entries())
      if (isExecuting && !this.#executions.has(shard)) this.#start(shard);
  }

  #start(shard: number): Execution {
    const process = this.#process;
    const execution: Execution = { isDone: false };
    this.#executions.set(shard, execution);
    execution.isDone = !process.execute(() => this.#ended(shard, execution), process.threads);
    return execution;
  }

  #ended(shard: number, execution: Execution): void {
    execution.isDone = true;
    if (this.isLent) {
      this.#finishEntries();
      return;
    }
    // What an earlier loan has queued behind the entry now runs in vain.
    this.#stepApplyThread(shard);
    this.#process.onWorker(() => this.#tellWorker(shard, execution));
  }

  /** Does nothing until the worker waits for the entry, and after it has been told once. */
  #tellWorker(shard: number, execution: Execution): void {
    if (execution.onEnd === undefined || this.#executions.get(shard) !== execution) return;
    this.#executions.delete(shard);
    execution.onEnd();
  }

  /**
   * Calls `onEnd` after the current entry of `shard`, or returns false if it is new and takes no time. An entry that a
   * borrower has started never ends synchronously, because the worker is in the middle of an accessor.
   */
  awaitEntry(shard: number, onEnd: () => void): boolean {
    const isNew = !this.#executions.has(shard);
    const execution = this.#executions.get(shard) ?? this.#start(shard);
    if (isNew && execution.isDone) {
      this.#executions.delete(shard);
      return false;
    }
    execution.onEnd = onEnd;
    if (execution.isDone) this.#process.after(0, 'io', () => this.#tellWorker(shard, execution));
    return true;
  }

  /** The kernel closes the sockets of the process. */
  end(): void {
    this.#loans.remove(this);
    for (const socket of this.sockets.keys()) socket.close();
  }
}
