import type { Entry, LogIndex } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import type { SessionId } from '../entry-payload.js';
import type { StateMachine } from './state-machine.js';

/** How long one turn of the event loop applies entries. */
const TURN_MS = 10;
/** An entry that runs longer is reported, so that an operator knows which one blocks the shard. */
const SLOW_MS = 5_000;

/** Dependencies of an {@link Applier}. */
export interface ApplierOptions {
  readonly clock: Clock;
  readonly machine: StateMachine;
  /** Returns the session of this process, to receive its outcomes. */
  readonly session: () => SessionId;
  /** Called after each entry, before the next one. */
  readonly onEntry: (entry: Entry) => void;
  /** Called after one or more entries, with the outcomes for the session. */
  readonly onApplied: (outcomes: readonly Buffer[]) => void;
  /** Runs a callback of the state machine. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/** The entry that the state machine executes, and the session that receives the outcomes. */
interface Executing {
  readonly entry: Entry;
  readonly session: SessionId;
  /** When the entry counts as slow. Infinite after it was reported. */
  slowAtMs: number;
}

/**
 * Applies the committed entries of one shard in order. The state machine may execute an entry on another
 * thread. Meanwhile the host continues with heartbeats and votes (rule G4), and later entries wait here.
 */
export class Applier {
  readonly #options: ApplierOptions;
  #waiting: Entry[] = [];
  #executing: Executing | undefined;
  /** Whether the next turn of the event loop continues. */
  #deferred = false;
  #holds = 0;
  /** Callers of {@link hold} that wait for the end of `#executing`. */
  #holders: (() => void)[] = [];

  constructor(options: ApplierOptions) {
    this.#options = options;
    options.machine.onFinished = () => this.#finished();
  }

  /** Whether the state machine executes an entry on another thread. */
  get executing(): boolean {
    return this.#executing !== undefined;
  }

  /** Returns the index of the entry that is being executed, once, if it has run for more than 5 s. */
  takeSlow(now: number): LogIndex | undefined {
    const executing = this.#executing;
    if (executing === undefined || now < executing.slowAtMs) return undefined;
    executing.slowAtMs = Number.POSITIVE_INFINITY;
    return executing.entry.index;
  }

  /** Applies these entries after all earlier ones. */
  add(entries: readonly Entry[]): void {
    this.#waiting.push(...entries);
    this.#run();
  }

  /** Starts no further entry until {@link release}. Resolves when no entry is being executed. */
  hold(): Promise<void> {
    this.#holds++;
    if (this.#executing === undefined) return Promise.resolve();
    return new Promise((resolve) => this.#holders.push(resolve));
  }

  /** Ends one {@link hold}. */
  release(): void {
    this.#holds--;
    this.#run();
  }

  /**
   * Drops the waiting entries up to `index`. A snapshot that was loaded meanwhile already contains their
   * effects.
   */
  drop(index: LogIndex): void {
    this.#waiting = this.#waiting.filter((entry) => entry.index > index);
  }

  #run(): void {
    const { machine, session, clock } = this.#options;
    const untilMs = clock.now() + TURN_MS;
    const outcomes: Buffer[] = [];
    let started = 0;
    let applied = 0;
    while (this.#holds === 0 && this.#executing === undefined && !this.#deferred) {
      const entry = this.#waiting[started];
      if (entry === undefined) break;
      if (applied > 0 && clock.now() > untilMs) {
        this.#defer();
        break;
      }
      started++;
      const own = session();
      const result = machine.apply(entry, own);
      if (result === 'pending') {
        this.#executing = { entry, session: own, slowAtMs: clock.now() + SLOW_MS };
        break;
      }
      applied++;
      if (result !== undefined) outcomes.push(result);
      this.#options.onEntry(entry);
    }
    this.#waiting.splice(0, started);
    if (applied > 0) this.#options.onApplied(outcomes);
  }

  /**
   * Continues in the next turn of the event loop. A peer that catches up can have seconds of committed
   * entries. If it applied them in one turn, the shards of this thread would miss their heartbeats and votes
   * (rule G4).
   */
  #defer(): void {
    this.#deferred = true;
    this.#options.clock.defer(() => {
      this.#deferred = false;
      this.#options.guard(() => this.#run());
    });
  }

  /**
   * Called when the other thread has finished its entry. The callers of {@link hold} are woken outside of
   * `guard`, because a shutdown also waits for this entry after a fault.
   */
  #finished(): void {
    const executed = this.#executing;
    if (executed === undefined) return;
    this.#executing = undefined;
    for (const resolve of this.#holders.splice(0)) resolve();
    this.#options.guard(() => {
      const outcomes = this.#options.machine.collect();
      this.#options.onEntry(executed.entry);
      // The session may have expired while the entry ran. Its requests are then already rejected, and the
      // numbers in the outcomes would be taken for those of the new session.
      const wanted = outcomes !== undefined && executed.session === this.#options.session();
      this.#options.onApplied(wanted ? [outcomes] : []);
      this.#run();
    });
  }
}
