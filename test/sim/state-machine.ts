import { PartialModeMachine } from '../../src/cluster/partial/worker/partial-machine.ts';
import type { ReplicatedLog } from '../../src/cluster/shard/replicated-log.ts';
import type { MachineState } from '../../src/cluster/shard/state-machine.ts';
import { native, type ShardMemory } from '../../src/native/addon.ts';
import { Field } from '../../src/raft/native-log.ts';
import type { Entry, EntryId, LogIndex } from '../../src/raft/types.ts';
import type { Page } from './commit-pages.ts';

/** What a {@link VirtualStateMachine} reports, and how long entries take. */
export interface MachineOptions {
  /** What each entry adds to the cost of a replay. Real execution times do not follow from the seed. */
  readonly entryWorkMs: number;
  /** Called after each entry. */
  readonly onApplied: (entry: Entry, machine: VirtualStateMachine) => void;
  /** Called when the keys of a snapshot are in the keyspace. */
  readonly onRestored: (entryId: EntryId, machine: VirtualStateMachine) => void;
  /** Called when the process frees the keys of the shard. */
  readonly onDropped: (machine: VirtualStateMachine) => void;
  /** Returns the size and the limit of the shard. */
  readonly memory: () => ShardMemory | null;
  /** Called when the lease of a leader is published. `begins`: there was none before. */
  readonly onLease: (untilMs: number, begins: boolean) => void;
  /** Called when the read lease begins or is renewed. */
  readonly onReadLease: (untilMs: number) => void;
  /** Called when this process opens a commit page. */
  readonly onPage: (name: string) => Page | undefined;
  /** Called when this process renews its commit page. */
  readonly onPageRenewed: (untilMs: number) => void;
  /** Returns a key that the leader evicts with its next entry, if any. */
  readonly victim: () => string | undefined;
  /** Calls `finished` when a long entry has been executed. Returns false if the entry takes no time. */
  readonly execute: (finished: () => void) => boolean;
  /** Like {@link execute}, for an entry of the log, which a loan may have started. */
  readonly awaitEntry: (onEnd: () => void) => boolean;
}

/** Real time passes while an entry is executed, but no virtual time. */
const WAIT_MS = 60_000;

/** The native state machine, in virtual time. */
export class VirtualStateMachine extends PartialModeMachine {
  protected override readonly readWaitMs = WAIT_MS;
  readonly #options: MachineOptions;
  /** Until when the lease serves reads, on the lease clock. */
  leaseUntil = 0;
  readLeaseUntil = 0;
  /** The commit page that this process has opened as a voter. */
  page: Page | undefined;
  /** While this process is attached to a commit page as a standby: since when, on the lease clock. */
  attachedAt: number | undefined;
  /** The demand of callers that {@link withoutDemand} has taken from the addon. */
  #hasDemand = false;
  /** The number of snapshots that were loaded. */
  restores = 0;
  /** Whether the stale keys are dropped, and no snapshot has replaced them yet (rule S8). */
  isEmptied = false;
  declare log: ReplicatedLog | undefined;

  constructor(id: number, options: MachineOptions) {
    super(id, WAIT_MS);
    this.#options = options;
  }

  get isAttached(): boolean {
    return this.attachedAt !== undefined;
  }

  /** The real size does not follow from the seed. With 0, the limit of the swarm alone decides rule S6. */
  override get memoryBytes(): number {
    return 0;
  }

  override workMsAfter(index: LogIndex): number {
    return Math.max(0, this.applied - index) * this.#options.entryWorkMs;
  }

  override awaitEntry(onEnd: () => void): void {
    if (!this.#options.awaitEntry(onEnd)) onEnd();
  }

  /** A stepped log leaves each entry to its host. It is executed at its end, so that the checkers see each state. */
  override finishEntry(now: number): void {
    const log = this.log as ReplicatedLog;
    const entry = log.entry(log.applied + 1);
    const payload = entry.kind === 'configuration' ? null : entry.data;
    const outcomes = native.machineApply(this.id, entry.index, payload, log.get(Field.executing), WAIT_MS);
    log.native.finishEntry(now, outcomes || undefined);
    this.noteApplied(entry);
  }

  /** Called once the log has counted `entry` as applied. */
  noteApplied(entry: Entry): void {
    this.#options.onApplied(entry, this);
    // A real memory limit would evict the lists, and its choice of keys does not follow from the seed.
    const key = this.#options.victim();
    if (key !== undefined) this.log?.native.evictNext(key);
  }

  override replay(index: LogIndex, payload: Uint8Array): Promise<unknown> | undefined {
    void super.replay(index, payload);
    let finished = (): void => {};
    if (!this.#options.execute(() => finished())) return undefined;
    return new Promise<void>((resolve) => {
      finished = resolve;
    });
  }

  override restore(entryId: EntryId, state: MachineState): void {
    super.restore(entryId, state);
    this.restores++;
    this.isEmptied = false;
    this.#options.onRestored(entryId, this);
  }

  override drop(): void {
    super.drop();
    this.#options.onDropped(this);
  }

  /** The real thread that frees the keys does not follow virtual time. */
  override async dropAndFree(): Promise<void> {
    this.isEmptied = true;
    this.drop();
  }

  override memory(): ShardMemory | null {
    return this.#options.memory();
  }

  /** The native gate stays closed, because the peer's own reads do not set the simulated clock first. */
  override publishLease(untilMs: number): void {
    const begins = this.leaseUntil === 0 && untilMs > 0;
    this.leaseUntil = untilMs;
    if (untilMs > 0) this.#options.onLease(untilMs, begins);
  }

  override publishReadLease(untilMs: number): void {
    this.readLeaseUntil = untilMs;
    super.publishReadLease(untilMs);
    if (untilMs > 0) this.#options.onReadLease(untilMs);
  }

  /** Sets the time by which the addon judges the read lease, the commit page and intents. */
  setClock(nowMs: number): void {
    native.machineSimulateClock(this.id, nowMs);
  }

  /** Runs the reads of a checker. If they counted as demand, the leader would rarely rest (rule E16). */
  withoutDemand<T>(reads: () => T): T {
    this.#hasDemand = this.takeDemand();
    const result = reads();
    super.takeDemand();
    return result;
  }

  override takeDemand(): boolean {
    const hasDemand = super.takeDemand() || this.#hasDemand;
    this.#hasDemand = false;
    return hasDemand;
  }

  override openPage(name: string, commit: LogIndex): void {
    native.machineOpenPrivatePage(this.id, name, commit);
    this.page = this.#options.onPage(name);
  }

  override renewPage(untilMs: number): void {
    super.renewPage(untilMs);
    if (this.page === undefined) return;
    this.page.aliveUntil = untilMs;
    this.#options.onPageRenewed(untilMs);
  }

  override dropPage(): void {
    super.dropPage();
    if (this.page !== undefined) this.page.aliveUntil = 0;
    this.page = undefined;
    this.attachedAt = undefined;
  }
}
