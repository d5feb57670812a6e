/** The state that results from committed entries, and the native replica that contains it. */
import { type Native, type NativeReplicaState, type NativeRoom, native } from '../../native/addon.js';
import type { ShardMemory } from '../../native/addon-spread.js';
import { wakeUpSocket } from '../../native/wake-up-socket.js';
import type { Entry, LogIndex, SnapshotMark, Term } from '../../raft/types.js';
import { processClock } from '../clock.js';
import type { SessionId } from '../entry-payload.js';

/** How long the caller waits for an entry. Most entries take less. */
const WAIT_MS = 1;
/** How often to check whether a longer entry has finished, if this thread has no wake-up socket. */
const ASK_EVERY_MS = 1;

/** The content of a snapshot besides the keys. */
export type MachineState = NativeReplicaState;

/** Encoded outcomes of a session's requests in an entry, or undefined if there are none. */
export type Outcomes = Buffer | undefined;

/**
 * The state of one shard. Long entries are executed on another thread. Until such an entry has finished, the
 * host must not call `apply`, `comparedDigest`, `remembered`, `save` or `restore`. No other method waits for it.
 */
export interface StateMachine {
  /**
   * Called on the host's thread when an entry has finished for which {@link apply} returned `pending`. Set by
   * the host.
   */
  onFinished: () => void;
  /** The index of the last applied entry. */
  readonly applied: LogIndex;
  /** The term of that entry. */
  readonly appliedTerm: Term;
  /** Applies the next entry. Returns the outcomes for the session `own`. Throws if an invariant is broken. */
  apply(entry: Entry, own: SessionId): Outcomes | 'pending';
  /**
   * Returns the outcomes of the entry that has finished, and marks it as applied. Throws like {@link apply}.
   */
  collect(): Outcomes;
  /** D6: returns the digest of the last applied comparison. */
  comparedDigest(): string;
  /** Returns the outcomes of requests that a snapshot contains instead of the entries after `seenIndex`. */
  remembered(session: SessionId, firstSeq: number, seenIndex: LogIndex): Buffer;
  /** Returns the cluster version, clocks and sessions at {@link applied}. */
  save(): MachineState;
  /** Continues after a snapshot. The keyspace must already contain its keys. */
  restore(mark: SnapshotMark, state: MachineState): void;
  /** Frees the recorded changes of the entries up to `index`. */
  compact(index: LogIndex): void;
  /** Publishes the end of the lease, or 0. Leased reads of all threads compare it with their clock. */
  publishLease(untilMs: number): void;
  /** Publishes the end of the read lease, or 0. The marks must be complete. */
  publishReadLease(untilMs: number): void;
  /** F3: refuses reads under the read lease of the keys that `entry` can change, until it is applied. */
  mark(entry: Entry): void;
  /** F4: marks all keys up to `index`, and drops the marks of later entries. */
  restartMarks(index: LogIndex): void;
  /** F7: returns whether a read has needed a read lease since the last call. */
  takeDemand(): boolean;
  /** Allows or refuses local reads. */
  publishReady(ready: boolean): void;
  /**
   * Returns what is needed to keep the memory limit before requests are appended, or undefined without a limit.
   */
  planEviction(): NativeRoom | undefined;
  /** Returns when the next key expires by the group clock, or undefined if none does. */
  nextExpiryMs(): number | undefined;
}

/** Returns null for an entry that only advances the applied index. The keys do not depend on the members. */
function payloadOf({ kind, data }: Entry): Uint8Array | null {
  return kind === 'configuration' || data.length === 0 ? null : data;
}

/**
 * A native replica (`native/src/replica`). Its id is unique in the process, and also the id of its keyspace.
 */
export class Replica implements StateMachine {
  readonly id: number;
  onFinished: () => void = () => {};
  readonly #native: Native = native;
  readonly #waitMs: number;
  #applied: SnapshotMark = { index: 0, term: 0 };
  #executing: Entry | undefined;
  /** The sessions of {@link setGuests}, until the next entry. */
  #nextGuests: SessionId[] | undefined;

  /** @param waitMs - How long {@link apply} waits for an entry before it returns `pending`. */
  constructor(id: number, waitMs = WAIT_MS) {
    this.id = id;
    this.#waitMs = waitMs;
  }

  /**
   * Sets the secret for hashing keys, which is equal on all peers. Called before entries are applied or
   * restored.
   */
  hashBy(secret: string): void {
    this.#native.replicaHashBy(this.id, secret);
  }

  get applied(): LogIndex {
    return this.#applied.index;
  }

  get appliedTerm(): Term {
    return this.#applied.term;
  }

  apply(entry: Entry, own: SessionId): Outcomes | 'pending' {
    if (this.#nextGuests !== undefined) this.#native.replicaSetGuests(this.id, this.#nextGuests);
    this.#nextGuests = undefined;
    const outcomes = this.#native.replicaApply(this.id, entry.index, payloadOf(entry), own, this.#waitMs);
    if (outcomes === false) {
      this.#executing = entry;
      this.#awaitEnd(false, () => this.onFinished());
      return 'pending';
    }
    this.#applied = { index: entry.index, term: entry.term };
    return outcomes ?? undefined;
  }

  collect(): Outcomes {
    const entry = this.#executing;
    if (entry === undefined) throw new TypeError('no entry is being executed');
    this.#executing = undefined;
    const outcomes = this.#native.replicaCollect(this.id);
    this.#applied = { index: entry.index, term: entry.term };
    return outcomes ?? undefined;
  }

  /** H3: collects the outcomes of these sessions from the next entry on. Each peer with spread data calls it at its start. */
  setGuests(sessions: SessionId[]): void {
    this.#nextGuests = sessions;
  }

  /** Returns the outcomes that were collected for guests since the last call. No entry may be executing. */
  takeGuestOutcomes(): Outcomes {
    return this.#native.replicaTakeGuestOutcomes(this.id) ?? undefined;
  }

  /**
   * H2: executes the first reads of a request chunk, and returns their outcomes with numbers from `firstSeq` on. If they take
   * long, it returns `pending`, and calls `onRead` later. {@link collectRead} must then be called before the next read.
   */
  read(requests: Uint8Array, firstSeq: number, onRead: () => void): Outcomes | 'pending' {
    // An entry on the other thread could lock a key for seconds, just after this thread has found it free.
    const mayInline = this.#executing === undefined;
    const outcomes = this.#native.replicaRead(this.id, requests, firstSeq, mayInline, this.#waitMs);
    if (outcomes !== false) return outcomes ?? undefined;
    this.#awaitEnd(true, onRead);
    return 'pending';
  }

  collectRead(): Outcomes {
    return this.#native.replicaCollect(this.id, true) ?? undefined;
  }

  /** H10: returns the size and the limit of a shard with spread data, or null without a memory limit. */
  memory(): ShardMemory | null {
    return this.#native.replicaMemory(this.id);
  }

  /** H7: frees the keys and the sessions. Only {@link restore} can follow. */
  drop(): void {
    this.#native.replicaDrop(this.id);
  }

  /**
   * Calls `onEnd` when another thread has finished the entry or the reads. That thread reports it through the wake-up
   * socket. A process that lacks a descriptor for the socket must still apply its log, so it polls.
   */
  #awaitEnd(isRead: boolean, onEnd: () => void): void {
    const after = (next: () => void) => (): void => {
      wakeUpSocket.remove(waiter.id);
      next();
    };
    let waiter: { readonly id: number };
    try {
      waiter = wakeUpSocket.register(
        (socket) => ({ id: this.#native.replicaWakeAtEnd(this.id, socket, isRead) }),
        {
          ready: after(onEnd),
          failed: after(() => this.#askLater(isRead, onEnd)),
        },
      );
    } catch {
      this.#askLater(isRead, onEnd);
    }
  }

  /** Polls until the other thread has finished, and then calls `onEnd`. */
  #askLater(isRead: boolean, onEnd: () => void): void {
    processClock.after(ASK_EVERY_MS, () => {
      if (this.#native.replicaIsExecuting(this.id, isRead)) this.#askLater(isRead, onEnd);
      else onEnd();
    });
  }

  comparedDigest(): string {
    return this.#native.replicaComparedDigest(this.id);
  }

  remembered(session: SessionId, firstSeq: number, seenIndex: LogIndex): Buffer {
    return this.#native.replicaRemembered(this.id, session, firstSeq, seenIndex);
  }

  /** Size of the received parts of incomplete requests. */
  get receivedBytes(): number {
    return this.#native.replicaReceivedBytes(this.id);
  }

  save(): MachineState {
    return this.#native.replicaSave(this.id);
  }

  restore(mark: SnapshotMark, state: MachineState): void {
    this.#native.replicaRestore(this.id, mark.index, state);
    this.#applied = mark;
  }

  compact(index: LogIndex): void {
    this.#native.compactChanges(this.id, index);
  }

  publishLease(untilMs: number): void {
    this.#native.replicaSetLease(this.id, untilMs);
  }

  publishReadLease(untilMs: number): void {
    this.#native.replicaSetReadLease(this.id, untilMs);
  }

  mark(entry: Entry): void {
    const payload = payloadOf(entry);
    if (payload !== null) this.#native.replicaMark(this.id, entry.index, payload);
  }

  restartMarks(index: LogIndex): void {
    this.#native.replicaRestartMarks(this.id, index);
  }

  takeDemand(): boolean {
    return this.#native.replicaTakeDemand(this.id);
  }

  publishReady(ready: boolean): void {
    this.#native.replicaSetReady(this.id, ready);
  }

  planEviction(): NativeRoom | undefined {
    return this.#native.replicaRoom(this.id) ?? undefined;
  }

  nextExpiryMs(): number | undefined {
    return this.#native.replicaNextExpiry(this.id) ?? undefined;
  }
}
