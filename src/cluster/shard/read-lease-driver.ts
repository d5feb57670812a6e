import { Condition } from '../../raft/native-log.ts';
import type { Milliseconds, ReadLeaseChange } from '../../raft/types.ts';
import type { ShardDriverDeps } from './shard-driver.ts';

/** A read lease is given back after this long without a read. Reacquiring it takes one heartbeat. */
const IDLE_MS = 5_000;

type Deps = Pick<ShardDriverDeps, 'raft' | 'machine' | 'replicated' | 'readLeases' | 'readsWait'>;

/**
 * Connects the Raft core's follower read lease to the keyspace. Decides when this process wants a lease (rule F7), has
 * the log block local reads of keys that unapplied entries may change (rule F3), and publishes the lease to reading
 * threads.
 */
export class ReadLeaseDriver {
  readonly #deps: Deps;
  #isEnabled: boolean;
  #readAtMs = Number.NEGATIVE_INFINITY;
  /** The published expiry time of the lease, or 0. */
  #untilMs: Milliseconds = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.#isEnabled = deps.readLeases;
  }

  /** Whether this process holds a read lease. */
  isValid(now: Milliseconds): boolean {
    return this.#untilMs > now;
  }

  /**
   * Must be called before the Raft core handles a heartbeat, because the reply carries the lease request. With a commit
   * page, it only keeps the leader from resting, which would let the page lapse.
   */
  beforeHeartbeat(now: Milliseconds, hasPage: boolean): void {
    if (!this.#isEnabled) return;
    const { raft, machine } = this.#deps;
    if (machine.takeDemand()) this.#readAtMs = now;
    const isReading = now - this.#readAtMs < IDLE_MS;
    raft.wantReadLease(now, isReading && !hasPage);
    raft.wantHeartbeats(isReading && hasPage);
  }

  /** Gives the lease back and stops requesting one. Exiting with a lease would stall writes until it expires. */
  disable(now: Milliseconds): void {
    this.#isEnabled = false;
    this.#deps.raft.wantReadLease(now, false);
  }

  /**
   * Publishes a lease change. Must be called before any message of the same `Ready` is sent, so that reads have stopped
   * by the time the lease is given back. Must also be called before the log receives more entries, so that the keys of
   * every entry after `boundIndex` are marked dirty, which blocks local reads of them until the entry is applied.
   */
  publish({ until, boundIndex }: ReadLeaseChange): void {
    const { machine, replicated, readsWait } = this.#deps;
    this.#untilMs = until;
    if (boundIndex !== undefined) machine.restartDirtyKeys(boundIndex);
    replicated.set(Condition.marking, until > 0);
    if (readsWait) replicated.native.setReadLease(until, boundIndex);
    machine.publishReadLease(until);
  }
}
