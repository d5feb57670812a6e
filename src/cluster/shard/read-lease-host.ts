import { Condition } from '../../raft/native-log.js';
import type { Milliseconds, ReadLeaseChange } from '../../raft/types.js';
import type { ShardHostDeps } from './shard-host.js';

/** A lease is returned after this time without a read. Getting it back takes one heartbeat. */
const IDLE_MS = 5_000;

type Deps = Pick<ShardHostDeps, 'raft' | 'machine' | 'replicated' | 'readLeases' | 'readsWait'>;

/**
 * Connects the read lease of the Raft core with the keyspace: decides when this process wants one (rule F7), has the log mark the
 * keys of received entries (rule F3), and publishes the lease for the threads that read.
 */
export class ReadLeaseHost {
  readonly #deps: Deps;
  #isEnabled: boolean;
  #readAtMs = Number.NEGATIVE_INFINITY;
  /** The published end of the lease, or 0. */
  #untilMs: Milliseconds = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#isEnabled = deps.readLeases;
  }

  /** Whether this process holds a read lease. */
  isValid(now: Milliseconds): boolean {
    return this.#untilMs > now;
  }

  /** Called before the Raft core handles a heartbeat, because its reply carries the request. */
  beforeHeartbeat(now: Milliseconds): void {
    if (!this.#isEnabled) return;
    const { raft, machine } = this.#deps;
    if (machine.takeDemand()) this.#readAtMs = now;
    raft.wantReadLease(now, now - this.#readAtMs < IDLE_MS);
  }

  /** Returns the lease and requests no other one. A process that ended with a lease would delay the next write. */
  disable(now: Milliseconds): void {
    this.#isEnabled = false;
    this.#deps.raft.wantReadLease(now, false);
  }

  /**
   * Must be called before any message of the same `Ready` is sent, and before the log receives further entries. The return
   * of a lease then follows its end, and each entry after the bound has marks.
   */
  publish({ until, boundIndex }: ReadLeaseChange): void {
    const { machine, replicated, readsWait } = this.#deps;
    this.#untilMs = until;
    if (boundIndex !== undefined) machine.restartMarks(boundIndex);
    replicated.set(Condition.marking, until > 0);
    if (readsWait) replicated.native.setReadLease(until, boundIndex);
    machine.publishReadLease(until);
  }
}
