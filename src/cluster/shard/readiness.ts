import type { Heartbeat, LogIndex, Milliseconds } from '../../raft/types.js';
import type { ShardHostDeps } from './shard-host.js';

/**
 * Decides when this peer has caught up in a shard (section 2.10): when it has every write that was acknowledged before it
 * began to follow the log. A heartbeat of a leader with a lease proves that soonest. On a slow network there is no lease, and
 * `freshAt` proves it.
 */
export class Readiness {
  readonly #deps: Pick<ShardHostDeps, 'shard' | 'raft' | 'machine' | 'clock' | 'alarm' | 'post'>;
  #isReady: boolean;
  /** The commit index of the first heartbeat with `leased: true`. It covers every earlier acknowledged write. */
  #catchUpIndex: LogIndex | undefined;
  #sinceMs: Milliseconds;

  constructor(deps: ShardHostDeps) {
    this.#deps = deps;
    this.#isReady = deps.kept?.isReady ?? false;
    this.#sinceMs = deps.clock.now();
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  /** Called with each heartbeat of a current leader. */
  heard({ leased, commit }: Heartbeat): void {
    if (leased) this.#catchUpIndex ??= commit;
  }

  /** Publishes a change. With spread data, a process also ceases to be ready when it no longer follows the log (rule H1). */
  observe(): void {
    const { raft, machine, clock } = this.#deps;
    const { isSpread, isDropped } = raft.holding;
    if (isSpread && (isDropped || !raft.holding.needsLog)) {
      this.#catchUpIndex = undefined;
      this.#sinceMs = clock.now();
      this.#publish(false);
    } else if (!this.#isReady) {
      const hasCaughtUp = this.#catchUpIndex !== undefined && machine.applied >= this.#catchUpIndex;
      this.#publish(hasCaughtUp || raft.freshAt >= this.#sinceMs);
    }
  }

  #publish(isReady: boolean): void {
    const { shard, raft, machine, alarm, post } = this.#deps;
    if (isReady === this.#isReady) return;
    this.#isReady = isReady;
    alarm.changed();
    machine.publishReady(isReady);
    if (raft.holding.isSpread) post({ type: 'holds', shard, isHeld: isReady });
    if (isReady) post({ type: 'ready', shard });
  }
}
