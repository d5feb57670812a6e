import { Waiters } from '../../base/wait.js';
import { Condition } from '../../raft/native-log.js';
import type { LogIndex, Milliseconds } from '../../raft/types.js';
import type { ShardHostDeps } from './shard-host.js';

/** An entry that runs longer is reported, so that an operator knows which one blocks the shard. */
const SLOW_MS = 5_000;

type Deps = Pick<ShardHostDeps, 'clock' | 'machine' | 'replicated' | 'guard'>;

/**
 * Waits for the entries that the log has left to another thread. Meanwhile the host continues with heartbeats and votes
 * (rule G4), and later entries wait in the log.
 */
export class LongEntries {
  readonly #deps: Deps;
  /** When the entry that is being executed counts as slow. Infinite after it was reported, undefined without one. */
  #slowAtMs: Milliseconds | undefined;
  #beganAtMs: Milliseconds = 0;
  #holds = 0;
  /** Callers of {@link hold} that wait for the end of the entry. */
  readonly #holders = new Waiters();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Whether the state machine executes an entry on another thread. */
  get executing(): boolean {
    return this.#slowAtMs !== undefined;
  }

  /** For how long the entry has been executed, or 0 without one. */
  get executingMs(): Milliseconds {
    return this.executing ? this.#deps.clock.now() - this.#beganAtMs : 0;
  }

  /** Returns the index of the entry that is being executed, once, if it has run for more than 5 s. */
  takeSlow(now: Milliseconds): LogIndex | undefined {
    if (this.#slowAtMs === undefined || now < this.#slowAtMs) return undefined;
    this.#slowAtMs = Number.POSITIVE_INFINITY;
    return this.#deps.replicated.applied + 1;
  }

  /**
   * Waits for the entry that has just begun, and then calls `onApplied`. The callers of {@link hold} are woken outside of
   * `guard`, because a shutdown also waits for this entry after a fault.
   */
  await(onApplied: () => void): void {
    const { clock, machine, guard } = this.#deps;
    this.#beganAtMs = clock.now();
    this.#slowAtMs = this.#beganAtMs + SLOW_MS;
    machine.awaitEntry(() => {
      this.#slowAtMs = undefined;
      this.#holders.wake();
      guard(() => {
        machine.finishEntry(clock.now());
        onApplied();
      });
    });
  }

  /** Starts no further entry until {@link release}. Resolves when no entry is being executed. */
  hold(): Promise<void> {
    this.#deps.replicated.set(Condition.applyHeld, ++this.#holds > 0);
    return this.executing ? this.#holders.wait() : Promise.resolve();
  }

  /** Ends one {@link hold}. */
  release(): void {
    this.#deps.replicated.set(Condition.applyHeld, --this.#holds > 0);
  }
}
