/** The state that results from committed entries. */
import { type NativeMachineState, native } from '../../native/addon.js';
import { wakeUpSocket } from '../../native/wake-up-socket.js';
import { Field } from '../../raft/native-log.js';
import type { LogIndex, Milliseconds, SnapshotMark, Term } from '../../raft/types.js';
import { processClock } from '../clock.js';
import type { ReplicatedLog } from './replicated-log.js';

/** How long the caller waits for an entry of an archive on another thread. No heartbeat waits meanwhile, because the shards are not open yet. */
const REPLAY_WAIT_MS = 20;
/** How often to check whether a longer entry has finished, if this thread has no wake-up socket. */
const ASK_EVERY_MS = 1;

/** The content of a snapshot besides the keys. */
export type MachineState = NativeMachineState;

/**
 * The state of one shard, to which the native log applies its entries. Its id is unique in the process, and also the id
 * of its keyspace. The Rust module and the functions of the addon have the prefix `replica`, which is unrelated to the
 * role of a peer.
 *
 * Long entries are executed on another thread. Until such an entry has finished, the host must not call
 * `comparedDigest`, `save` or `restore`. No other method waits for it.
 */
export class StateMachine {
  readonly id: number;
  readonly #waitMs: number;
  protected log: ReplicatedLog | undefined;

  /** @param waitMs - How long {@link replay} waits for another thread before it returns a promise. */
  constructor(id: number, waitMs = REPLAY_WAIT_MS) {
    this.id = id;
    this.#waitMs = waitMs;
  }

  /** Sets the log that applies entries to this machine. It is opened later, because it continues the restored snapshot. */
  follow(log: ReplicatedLog): void {
    this.log = log;
  }

  /**
   * Sets the secret for hashing keys, which is equal on all peers. Called before entries are applied or
   * restored.
   */
  hashBy(secret: string): void {
    native.replicaHashBy(this.id, secret);
  }

  /** The index of the last applied entry. */
  get applied(): LogIndex {
    return this.log?.applied ?? 0;
  }

  /** The term of that entry. */
  get appliedTerm(): Term {
    return this.log?.get(Field.appliedTerm) ?? 0;
  }

  /** Calls `onEnd` when the other thread has executed its entry. {@link finishEntry} has to follow. */
  awaitEntry(onEnd: () => void): void {
    this.awaitEnd(false, onEnd);
  }

  /** Passes the outcomes of that entry to the log, which counts it as applied. Throws if an invariant is broken. */
  finishEntry(now: Milliseconds): void {
    this.log?.native.finishEntry(now, native.replicaCollect(this.id) ?? undefined);
  }

  /**
   * Applies an entry of an archive, before the machine follows a log. An empty payload only advances the index. Returns a
   * promise if another thread continues the entry, and the next call has to wait for it.
   */
  replay(index: LogIndex, payload: Uint8Array): Promise<unknown> | undefined {
    const entry = payload.length === 0 ? null : payload;
    if (native.replicaApply(this.id, index, entry, 0, this.#waitMs) !== false) return undefined;
    return new Promise<void>((resolve) => this.awaitEnd(false, resolve)).then(() =>
      native.replicaCollect(this.id),
    );
  }

  /** Frees the keys and the sessions. Only {@link restore} can follow. */
  drop(): void {
    native.replicaDrop(this.id);
  }

  /**
   * Calls `onEnd` when another thread has finished the entry or the reads. That thread reports it through the wake-up
   * socket. A process that lacks a descriptor for the socket must still apply its log, so it polls.
   */
  protected awaitEnd(isRead: boolean, onEnd: () => void): void {
    const after = (next: () => void) => (): void => {
      wakeUpSocket.remove(waiter.id);
      next();
    };
    let waiter: { readonly id: number };
    try {
      waiter = wakeUpSocket.register((socket) => ({ id: native.replicaWakeAtEnd(this.id, socket, isRead) }), {
        ready: after(onEnd),
        failed: after(() => this.#askLater(isRead, onEnd)),
      });
    } catch {
      this.#askLater(isRead, onEnd);
    }
  }

  /** Polls until the other thread has finished, and then calls `onEnd`. */
  #askLater(isRead: boolean, onEnd: () => void): void {
    processClock.after(ASK_EVERY_MS, () => {
      if (native.replicaIsExecuting(this.id, isRead)) this.#askLater(isRead, onEnd);
      else onEnd();
    });
  }

  /** D6: returns the digest of the last applied comparison. */
  comparedDigest(): string {
    return native.replicaComparedDigest(this.id);
  }

  /** Size of the received parts of incomplete requests. */
  get receivedBytes(): number {
    return native.replicaReceivedBytes(this.id);
  }

  /** The memory of the keys. Waits for an entry that another thread executes. */
  get memoryBytes(): number {
    return native.statistics(this.id).memoryBytes;
  }

  /** The first entries of the newest applied terms. */
  get terms(): MachineState['terms'] {
    return native.replicaTerms(this.id);
  }

  /** Returns the cluster version, clocks, sessions and terms at {@link applied}. */
  save(): MachineState {
    return native.replicaSave(this.id);
  }

  /** Continues after a snapshot. The keyspace must already contain its keys. */
  restore(mark: SnapshotMark, state: MachineState): void {
    // A snapshot that was made without the log can have a term in which no entry was applied.
    const isListed = state.terms.at(-1)?.term === mark.term;
    const terms = isListed ? state.terms : [...state.terms, mark];
    native.replicaRestore(this.id, mark.index, { ...state, terms });
  }

  /** Frees the recorded changes of the entries up to `index`. */
  compact(index: LogIndex): void {
    native.compactChanges(this.id, index);
  }

  /** Publishes the end of the lease, or 0. Leased reads of all threads compare it with their clock. */
  publishLease(untilMs: number): void {
    native.replicaSetLease(this.id, untilMs);
  }

  /** Publishes the end of the read lease, or 0. The marks must be complete. */
  publishReadLease(untilMs: number): void {
    native.replicaSetReadLease(this.id, untilMs);
  }

  /** F4: marks all keys up to `index`, and drops the marks of later entries. */
  restartMarks(index: LogIndex): void {
    native.replicaRestartMarks(this.id, index);
  }

  /** F7: returns whether a read has needed a read lease since the last call. */
  takeDemand(): boolean {
    return native.replicaTakeDemand(this.id);
  }

  /** Allows or refuses local reads. */
  publishReady(ready: boolean): void {
    native.replicaSetReady(this.id, ready);
  }
}
