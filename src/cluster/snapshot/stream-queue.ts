import type { LogIndex } from '../../raft/types.js';
import { ApplyPause } from './apply-pause.js';
import type { OutgoingTransfer } from './outgoing-transfer.js';
import { PATIENCE_MS, POLL_MS, SharedStream } from './shared-stream.js';
import { describeApplied, type SnapshotsDeps } from './snapshot-deps.js';
import type { SnapshotSource } from './snapshot-source.js';
import type { SnapshotStatistics } from './snapshot-statistics.js';

/**
 * Takes the snapshots that a leader without a directory sends (rule S4).
 *
 * A keyspace has one snapshot at a time. So a follower joins the current one if its first chunk still exists.
 * Otherwise it waits, and shares the next one with all other followers that have waited.
 */
export class StreamQueue {
  readonly #deps: SnapshotsDeps;
  readonly #statistics: SnapshotStatistics;
  #current: SharedStream | undefined;

  constructor(deps: SnapshotsDeps, statistics: SnapshotStatistics) {
    this.#deps = deps;
    this.#statistics = statistics;
  }

  /** A former leader sends nothing more. Its transfers would notice that only with their next chunk. */
  tick(): void {
    if (this.#current?.isOver !== false || this.#leads) return;
    for (const transfer of this.#current.transfers) transfer.end();
  }

  /** Waits for a snapshot at `indexMin` or later. Returns undefined if the transfer or the leadership ends before. */
  async open(transfer: OutgoingTransfer, indexMin: LogIndex): Promise<SnapshotSource | undefined> {
    const { clock, log, store, machine, guard } = this.#deps;
    const beganAtMs = clock.now();
    let pause: ApplyPause | undefined;
    try {
      // A former leader may be installing a snapshot itself. Its keys then belong to another index than its mark.
      while (!transfer.hasEnded && this.#leads) {
        const current = this.#current;
        // After a later compaction, the log may lack the entries that follow the current snapshot.
        if (current?.canJoin && current.mark.index >= Math.max(indexMin, log.mark.index))
          return current.join(transfer);
        if (current?.isOver === false || store.io.isSaving(machine.id)) {
          // The wait can be long, so entries must not be held back meanwhile.
          pause?.end();
          pause = undefined;
          if (clock.now() - beganAtMs > PATIENCE_MS) this.#overtakeReplicas(transfer);
        } else {
          pause ??= new ApplyPause(this.#deps, guard);
          const started = pause.reached() ? this.#start() : undefined;
          if (started !== undefined) return started.join(transfer);
        }
        await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
      }
      return undefined;
    } finally {
      pause?.end();
    }
  }

  get #leads(): boolean {
    return this.#deps.host.raft.status().role === 'leader';
  }

  /** Returns undefined if a backup has begun meanwhile. */
  #start(): SharedStream | undefined {
    const { store, machine, clock } = this.#deps;
    const { mark, state } = describeApplied(this.#deps);
    const taken = store.stream(machine.id, mark, state);
    if (taken === undefined) return undefined;
    this.#current = new SharedStream(taken, clock);
    void this.#statistics.observe(this.#current.encoded());
    return this.#current;
  }

  /** The majority may depend on a member, so it does not wait for a snapshot that only replicas receive. */
  #overtakeReplicas(waiting: OutgoingTransfer): void {
    const isReplica = ({ to }: OutgoingTransfer) => this.#deps.transport.isReplica(to);
    const running = this.#current?.isOver === false ? this.#current.transfers : [];
    if (isReplica(waiting) || !running.every(isReplica)) return;
    for (const transfer of running) transfer.end();
  }
}
