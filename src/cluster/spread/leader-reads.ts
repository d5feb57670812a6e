import type { Raft } from '../../raft/raft.js';
import type { MemberId, ReadState } from '../../raft/types.js';
import type { Clock } from '../clock.js';
import { decodeOutcomes, skipRequests } from '../entry-payload.js';
import { Barriers } from '../shard/barriers.js';
import type { Outcomes, Replica } from '../shard/state-machine.js';
import type { Reads, SentOutcomes } from './guest-frames.js';

/** How long one turn of the event loop executes reads (rule G4). */
const TURN_MS = 5;
const NO_OUTCOMES = Buffer.alloc(0);

/** Dependencies of {@link LeaderReads}. */
export interface LeaderReadsDeps {
  readonly raft: Raft;
  readonly machine: Replica;
  readonly clock: Clock;
  /** Whether the connection to a process can take further outcomes. */
  readonly hasRoom: (to: MemberId) => boolean;
  readonly send: (to: MemberId, outcomes: SentOutcomes) => void;
  /** Runs a callback, and then handles the output of Raft. An exception faults the store. */
  readonly guard: (work: () => void) => void;
}

/** The reads of one frame that are not executed yet. */
interface Waiting extends Reads {
  readonly from: MemberId;
}

/**
 * Executes the reads that processes send to the leader of a shard (rule H2). They pass a read barrier first, which costs no
 * message while the leader has its lease. The reads of each process run in their order, and the processes take turns.
 */
export class LeaderReads {
  readonly #deps: LeaderReadsDeps;
  #barriers: Barriers;
  /** One item for each barrier. */
  #unconfirmed: Waiting[] = [];
  readonly #confirmed = new Map<MemberId, Waiting[]>();
  /** For each process with waiting reads, the last frame that was accepted. */
  readonly #newest = new Map<MemberId, Reads>();
  /** Resolves when the reads on the other thread have ended. */
  #executing: Promise<void> | undefined;
  #isDeferred = false;
  #executions = 0;

  constructor(deps: LeaderReadsDeps) {
    this.#deps = deps;
    this.#barriers = this.#newBarriers();
  }

  /** Whether reads are being executed, or wait for that. The keys must stay meanwhile. */
  get isBusy(): boolean {
    return this.#executing !== undefined || this.#confirmed.size > 0;
  }

  /** Whether the Raft core has refused a barrier, which the next {@link advance} requests again. */
  get needsRetry(): boolean {
    return this.#barriers.needsRequest;
  }

  /** Accepts reads, or refuses them if this peer does not lead. */
  add(from: MemberId, reads: Reads): void {
    const newest = this.#newest.get(from);
    // A process repeats reads that take long. Each copy would make the next reply later still.
    if (newest?.round === reads.round && reads.firstId <= newest.firstId) return;
    if (newest !== undefined && newest.round !== reads.round) this.forget(from);
    if (this.#deps.raft.status().role !== 'leader') {
      this.#refuse({ ...reads, from });
      return;
    }
    this.#newest.set(from, reads);
    this.#unconfirmed.push({ ...reads, from });
    this.#barriers.add(Number.POSITIVE_INFINITY);
    this.advance([]);
  }

  /** Continues after replies of the Raft core, applied entries, or free space in a connection. */
  advance(replies: readonly ReadState[]): void {
    const { raft, machine, clock } = this.#deps;
    for (const { id, index } of replies) this.#barriers.onReply(id, index);
    for (const reads of this.#unconfirmed.splice(0, this.#barriers.takePassed(machine.applied))) {
      if (this.#newest.get(reads.from)?.round !== reads.round) continue;
      if (!this.#confirmed.has(reads.from)) this.#confirmed.set(reads.from, []);
      this.#confirmed.get(reads.from)?.push(reads);
    }
    // After a refusal, the request waits for the next tick. The core would refuse it again at once.
    const id = replies.some(({ index }) => index < 0) ? undefined : this.#barriers.nextRequest();
    if (id !== undefined) raft.readIndex(clock.now(), id);
    this.#execute();
  }

  /** Refuses the reads that have not passed their barrier. The others are linearizable in any later state. */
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

  #newBarriers(): Barriers {
    return new Barriers(this.#deps.clock.random32() * 2 ** 16);
  }

  #refuse({ from, round }: Waiting): void {
    this.#deps.send(from, { isRead: true, key: round, index: 0, outcomes: NO_OUTCOMES });
  }

  #execute(): void {
    const { clock, hasRoom, guard } = this.#deps;
    const untilMs = clock.now() + TURN_MS;
    // `#executed` moves a process to the end of the map, so this loop reaches it again after the others.
    for (const [from, [reads]] of this.#confirmed) {
      if (this.#executing !== undefined || this.#isDeferred) return;
      if (reads !== undefined && hasRoom(from)) this.#start(reads);
      if (clock.now() <= untilMs) continue;
      this.#isDeferred = true;
      clock.defer(() => {
        this.#isDeferred = false;
        guard(() => this.#execute());
      });
    }
  }

  #start(reads: Waiting): void {
    const { machine, guard } = this.#deps;
    let resolve = (): void => {};
    const outcomes = machine.read(reads.requests, reads.firstId, () => {
      this.#executing = undefined;
      resolve();
      guard(() => {
        this.#executed(reads, machine.collectRead());
        this.#execute();
      });
    });
    if (outcomes !== 'pending') this.#executed(reads, outcomes);
    else {
      this.#executing = new Promise((resolved) => {
        resolve = resolved;
      });
    }
  }

  #executed(reads: Waiting, outcomes: Outcomes): void {
    const { from, round, firstId } = reads;
    const queue = this.#confirmed.get(from);
    if (queue?.[0] !== reads) return;
    const count = outcomes === undefined ? 0 : decodeOutcomes(outcomes).length;
    const requests = skipRequests(reads.requests, count);
    if (count > 0 && requests.length > 0) queue[0] = { ...reads, firstId: firstId + count, requests };
    else queue.shift();
    this.#confirmed.delete(from);
    if (queue.length > 0) this.#confirmed.set(from, queue);
    else if (this.#unconfirmed.every((other) => other.from !== from)) this.#newest.delete(from);
    this.#deps.send(from, {
      isRead: true,
      key: round,
      index: ++this.#executions,
      outcomes: outcomes ?? NO_OUTCOMES,
    });
  }
}
