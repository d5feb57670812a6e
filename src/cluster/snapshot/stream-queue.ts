import { delay } from '../../base/wait.ts';
import type { LogIndex, MemberId, Milliseconds } from '../../raft/types.ts';
import { ApplyPause } from './apply-pause.ts';
import type { OutgoingTransfer } from './outgoing-transfer.ts';
import { PATIENCE_MS, POLL_MS, SharedStream } from './shared-stream.ts';
import { describeApplied, isClosingWithoutDir, type SnapshotsDeps } from './snapshot-deps.ts';
import type { SnapshotSource } from './snapshot-source.ts';
import type { SnapshotStatistics } from './snapshot-statistics.ts';

/** The backoff for a follower after the log was compacted past the snapshot it was receiving. */
const BACK_OFF_MS = 10_000;

/**
 * Schedules the snapshots that a leader without a directory streams to its followers (rule S4).
 *
 * A keyspace supports one snapshot at a time. A follower joins the current stream if its first chunk is still buffered.
 * Otherwise it waits, and shares the next stream with all other waiting followers.
 *
 * Members and replicas never share a stream, and members have priority. The slowest follower sets a stream's pace, and
 * a slow replica must not delay a member that the quorum may depend on (rule C9).
 */
export class StreamQueue {
  readonly #deps: SnapshotsDeps;
  readonly #statistics: SnapshotStatistics;
  #current: SharedStream | undefined;
  /** The transfers that wait in {@link open}. */
  readonly #waiting = new Set<OutgoingTransfer>();
  /** For each follower that has to back off, when it may get a stream again. */
  readonly #retryAtMs = new Map<MemberId, Milliseconds>();

  constructor(deps: SnapshotsDeps, statistics: SnapshotStatistics) {
    this.#deps = deps;
    this.#statistics = statistics;
  }

  /** How far the stream has come that occupies the keyspace, if there is one. */
  get progress(): SharedStream['progress'] | undefined {
    return this.#current?.isOver === false ? this.#current.progress : undefined;
  }

  /**
   * Aborts transfers that have become useless. After a loss of leadership, they would only notice at their next chunk.
   *
   * If the log has been compacted past a snapshot, its followers would immediately need another, and would occupy the
   * keyspace's only snapshot slot almost continuously. They back off instead, so that saves can run.
   */
  tick(): void {
    const { clock, driver } = this.#deps;
    for (const [id, atMs] of this.#retryAtMs) if (clock.now() >= atMs) this.#retryAtMs.delete(id);
    if (this.#current?.isOver !== false) return;
    const isOvertaken = driver.raft.base.index > this.#current.entryId.index;
    if (this.#leads && !isOvertaken) return;
    for (const transfer of this.#current.transfers) {
      if (isOvertaken) this.#retryAtMs.set(transfer.to, clock.now() + BACK_OFF_MS);
      transfer.end();
    }
  }

  /**
   * Waits for a snapshot at `indexMin` or later. Returns undefined if the transfer or the leadership ends before,
   * or if the follower has to back off.
   */
  async open(transfer: OutgoingTransfer, indexMin: LogIndex): Promise<SnapshotSource | undefined> {
    if (this.#retryAtMs.has(transfer.to) && !isClosingWithoutDir(this.#deps)) return undefined;
    const { clock, store, machine, guardAndMaintain } = this.#deps;
    const beganAtMs = clock.now();
    let pause: ApplyPause | undefined;
    this.#waiting.add(transfer);
    try {
      // A former leader may itself be installing a snapshot, in which case its keys do not match its applied index.
      while (!transfer.hasEnded && this.#leads) {
        const current = this.#current;
        if (current !== undefined && this.#mayJoin(current, transfer, indexMin))
          return current.join(transfer);
        if (current?.isOver === false || store.io.isSaving(machine.id) || this.#yields(transfer)) {
          // Waiting for a turn to take a snapshot can be slow, so resume applying log entries meanwhile.
          pause?.end();
          pause = undefined;
          if (clock.now() - beganAtMs > PATIENCE_MS) this.#overtakeReplicas(transfer);
        } else {
          pause ??= new ApplyPause(this.#deps, guardAndMaintain);
          const started = pause.tryPause() ? this.#start() : undefined;
          if (started !== undefined) return started.join(transfer);
        }
        await delay(clock, POLL_MS);
      }
      return undefined;
    } finally {
      this.#waiting.delete(transfer);
      pause?.end();
    }
  }

  #mayJoin(stream: SharedStream, transfer: OutgoingTransfer, indexMin: LogIndex): boolean {
    // After a later compaction, the log may be missing the entries that follow the snapshot.
    if (!stream.canJoin || stream.entryId.index < Math.max(indexMin, this.#deps.log.base.index)) return false;
    return stream.transfers.every((other) => this.#isReplica(other) === this.#isReplica(transfer));
  }

  /** Whether `transfer` is for a replica, and must leave the next snapshot to a waiting member. */
  #yields(transfer: OutgoingTransfer): boolean {
    return this.#isReplica(transfer) && [...this.#waiting].some((other) => !this.#isReplica(other));
  }

  #isReplica({ to }: OutgoingTransfer): boolean {
    return this.#deps.transport.isReplica(to);
  }

  get #leads(): boolean {
    return this.#deps.driver.raft.status().role === 'leader';
  }

  /** Starts a new stream. Returns undefined if a save has taken the keyspace's only snapshot slot, or keys are locked. */
  #start(): SharedStream | undefined {
    const { store, machine, clock } = this.#deps;
    const applied = describeApplied(this.#deps);
    const taken = applied && store.stream(machine.id, applied.entryId, applied.state);
    if (taken === undefined) return undefined;
    this.#current = new SharedStream(taken, clock);
    void this.#statistics.observe(this.#current.encoded());
    return this.#current;
  }

  /** Aborts a stream that only replicas receive if `waiting` is for a member, because the quorum may depend on it. */
  #overtakeReplicas(waiting: OutgoingTransfer): void {
    const running = this.#current?.isOver === false ? this.#current.transfers : [];
    if (this.#isReplica(waiting) || !running.every((other) => this.#isReplica(other))) return;
    for (const transfer of running) transfer.end();
  }
}
