import { type Deferred, deferred } from '../../../base/wait.ts';
import type { Raft } from '../../../raft/raft.ts';
import type { MemberId, ReadState, Role } from '../../../raft/types.ts';
import type { Clock } from '../../clock.ts';
import { Barriers } from '../../shard/barriers.ts';
import { decodeOutcomes, type Reads, type SentOutcomes, skipRequests } from './non-host-frames.ts';
import type { Outcomes, PartialModeMachine } from './partial-machine.ts';

/** The time budget for executing reads in one turn of the event loop (rule G4). */
const TURN_MS = 5;
/** Queued frames are merged up to this size. Each merge copies the earlier frames, so the limit must be small. */
const JOINED_BYTES_MAX = 16 * 1024;
const NO_BYTES = Buffer.alloc(0);

/** Dependencies of {@link LeaderReads}. */
export interface LeaderReadsDeps {
  readonly raft: Pick<Raft, 'readIndex'> & { status(): { readonly role: Role } };
  readonly machine: PartialModeMachine;
  readonly clock: Clock;
  /** Whether the connection to a process can take further replies. */
  readonly hasRoom: (to: MemberId) => boolean;
  readonly send: (to: MemberId, outcomes: SentOutcomes) => void;
  /** Runs a callback, and then handles the output of Raft. An exception faults the store. */
  readonly guardAndMaintain: (work: () => void) => void;
}

/** Consecutive reads of one process that are not executed yet. */
class Waiting {
  readonly from: MemberId;
  readonly round: number;
  firstId: number;
  requests: Uint8Array;
  #endId: number;

  constructor(from: MemberId, { round, firstId, requests }: Reads) {
    this.from = from;
    this.round = round;
    this.firstId = firstId;
    this.requests = requests;
    this.#endId = firstId;
    // A malformed chunk can end with too few bytes for a request, so also stop when skipping makes no progress.
    for (let rest = requests, bytes = 0; rest.length > 0 && rest.length !== bytes; this.#endId++) {
      bytes = rest.length;
      rest = skipRequests(rest, 1);
    }
  }

  get isEmpty(): boolean {
    return this.requests.length === 0;
  }

  /**
   * Appends `next` if it directly follows these reads, and returns whether it did. Each execution on the background
   * thread costs an event loop turn, however few reads it contains. A busy leader receives many frames per turn, so
   * executing them one by one would make it fall further and further behind.
   */
  join(next: Waiting): boolean {
    if (next.round !== this.round || next.firstId !== this.#endId) return false;
    if (this.requests.length + next.requests.length > JOINED_BYTES_MAX) return false;
    this.requests = Buffer.concat([this.requests, next.requests]);
    this.#endId = next.#endId;
    return true;
  }

  /** Removes the reads with ids below `id`. */
  removeBefore(id: number): void {
    if (id <= this.firstId) return;
    this.requests = id < this.#endId ? skipRequests(this.requests, id - this.firstId) : NO_BYTES;
    this.firstId = Math.min(id, this.#endId);
  }
}

/**
 * Executes the reads that processes forward to a shard's leader (rule H2). Reads first pass a read barrier (ReadIndex),
 * which costs no messages while the leader holds its lease. Each process's reads run in order, and processes are served
 * round-robin.
 */
export class LeaderReads {
  readonly #deps: LeaderReadsDeps;
  #barriers: Barriers;
  /** Reads waiting for their read barrier, one item per barrier. */
  #unconfirmed: Waiting[] = [];
  readonly #confirmed = new Map<MemberId, Waiting[]>();
  /** For each process with waiting reads, the last frame that was accepted. */
  readonly #newest = new Map<MemberId, Reads>();
  /** Resolves when the reads running on the background thread have finished. */
  #executing: Promise<void> | undefined;
  #isDeferred = false;
  #executions = 0;

  constructor(deps: LeaderReadsDeps) {
    this.#deps = deps;
    this.#barriers = this.#newBarriers();
  }

  /** Whether reads are executing or queued for execution. The shard must not be dropped meanwhile. */
  get isBusy(): boolean {
    return this.#executing !== undefined || this.#confirmed.size > 0;
  }

  /** Whether the Raft core has refused a barrier, which the next {@link advance} requests again. */
  get needsRetry(): boolean {
    return this.#barriers.needsRequest;
  }

  /** Queues reads, or rejects them if this peer is not the leader. A frame without requests cancels earlier reads. */
  add(from: MemberId, reads: Reads): void {
    if (reads.requests.length === 0) {
      this.#cancel(from, reads);
      return;
    }
    const newest = this.#newest.get(from);
    // A process retries slow reads. Ignore the duplicates, because executing them would delay the next reply further.
    if (newest?.round === reads.round && reads.firstId <= newest.firstId) return;
    if (newest !== undefined && newest.round !== reads.round) this.forget(from);
    if (this.#deps.raft.status().role !== 'leader') {
      this.#refuse({ ...reads, from });
      return;
    }
    this.#newest.set(from, reads);
    this.#unconfirmed.push(new Waiting(from, reads));
    this.#barriers.add(Number.POSITIVE_INFINITY);
    this.advance([]);
  }

  /** Makes progress after read barrier replies, newly applied entries, or freed capacity on a connection. */
  advance(replies: readonly ReadState[]): void {
    const { raft, machine, clock } = this.#deps;
    for (const { id, index } of replies) this.#barriers.onReply(id, index);
    for (const reads of this.#unconfirmed.splice(0, this.#barriers.takePassed(machine.applied))) {
      if (reads.isEmpty || this.#newest.get(reads.from)?.round !== reads.round) continue;
      const queue = this.#confirmed.getOrInsert(reads.from, []);
      if (!queue.at(-1)?.join(reads)) queue.push(reads);
    }
    // If the Raft core rejected the barrier, retry on the next tick. An immediate retry would be rejected again.
    const id = replies.some(({ index }) => index < 0) ? undefined : this.#barriers.nextRequest();
    if (id !== undefined) raft.readIndex(clock.now(), id);
    this.#execute();
  }

  /**
   * Rejects the reads still waiting for ReadIndex confirmation. Confirmed reads stay linearizable, so they still run.
   */
  leaderChanged(): void {
    const unconfirmed = this.#unconfirmed;
    this.#unconfirmed = [];
    this.#barriers = this.#newBarriers();
    for (const reads of unconfirmed) this.#refuse(reads);
    this.#newest.clear();
  }

  /** Drops the reads of a process, which will send them again. */
  forget(from: MemberId): void {
    this.#newest.delete(from);
    this.#confirmed.delete(from);
  }

  /** Resolves when no other thread reads the keys. */
  async close(): Promise<void> {
    this.#confirmed.clear();
    await this.#executing;
  }

  #cancel(from: MemberId, { round, firstId }: Reads): void {
    const queue = this.#confirmed.get(from) ?? [];
    for (const reads of [...queue, ...this.#unconfirmed])
      if (reads.from === from && reads.round === round) reads.removeBefore(firstId);
    this.#setQueue(
      from,
      queue.filter(({ isEmpty }) => !isEmpty),
    );
  }

  /** Once a process has no queued reads, accepts its retries again, because the replies may have been lost. */
  #setQueue(from: MemberId, queue: Waiting[]): void {
    if (queue.length > 0) {
      this.#confirmed.set(from, queue);
      return;
    }
    this.#confirmed.delete(from);
    if (this.#unconfirmed.every((other) => other.from !== from || other.isEmpty)) this.#newest.delete(from);
  }

  #newBarriers(): Barriers {
    return new Barriers(this.#deps.clock.random32() * 2 ** 16);
  }

  #refuse({ from, round }: Pick<Waiting, 'from' | 'round'>): void {
    this.#deps.send(from, { isRead: true, key: round, index: 0, outcomes: NO_BYTES });
  }

  #execute(): void {
    const { clock, hasRoom, guardAndMaintain } = this.#deps;
    const untilMs = clock.now() + TURN_MS;
    // `#executed` moves a process to the end of the map, so this loop serves the processes round-robin.
    for (const [from, [reads]] of this.#confirmed) {
      if (this.#executing !== undefined || this.#isDeferred) return;
      if (reads !== undefined && hasRoom(from)) this.#start(reads);
      if (clock.now() <= untilMs) continue;
      this.#isDeferred = true;
      clock.defer(() => {
        this.#isDeferred = false;
        guardAndMaintain(() => this.#execute());
      });
    }
  }

  #start(reads: Waiting): void {
    const { machine, guardAndMaintain } = this.#deps;
    let executing: Deferred | undefined;
    const outcomes = machine.read(reads.requests, reads.firstId, () => {
      this.#executing = undefined;
      executing?.resolve();
      guardAndMaintain(() => {
        this.#executed(reads, machine.collectRead());
        this.#execute();
      });
    });
    if (outcomes !== 'pending') this.#executed(reads, outcomes);
    else {
      executing = deferred();
      this.#executing = executing.promise;
    }
  }

  #executed(reads: Waiting, outcomes: Outcomes): void {
    const { from, round } = reads;
    const queue = this.#confirmed.get(from);
    if (queue?.[0] !== reads) return;
    // Reads may have been merged or cancelled during the execution, so only the outcomes tell which have finished.
    const last = outcomes === undefined ? undefined : decodeOutcomes(outcomes).at(-1);
    if (last !== undefined) reads.removeBefore(last.seq + 1);
    if (last === undefined || reads.isEmpty) queue.shift();
    this.#confirmed.delete(from);
    this.#setQueue(from, queue);
    this.#deps.send(from, {
      isRead: true,
      key: round,
      index: ++this.#executions,
      outcomes: outcomes ?? NO_BYTES,
    });
  }
}
