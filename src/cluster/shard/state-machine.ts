/** The state that results from committed entries. */

import { rethrowBug } from '../../base/bugs.ts';
import { delay } from '../../base/wait.ts';
import { type NativeMachineState, native } from '../../native/addon.ts';
import { wakeUpSocket } from '../../native/wake-up-socket.ts';
import { Field } from '../../raft/native-log.ts';
import type { EntryId, LogIndex, Milliseconds, Term } from '../../raft/types.ts';
import { processClock } from '../clock.ts';
import type { ReplicatedLog } from './replicated-log.ts';

/**
 * How long `replay` blocks for an entry that runs on another thread. The shards are not open yet, so no heartbeat is
 * delayed.
 */
const REPLAY_WAIT_MS = 20;
/** The polling interval for a long-running entry, used if this thread has no wake-up socket. */
const ASK_EVERY_MS = 1;

/** Everything in a snapshot other than the keys. */
export type MachineState = NativeMachineState;

/**
 * The state machine of one shard, to which the native log applies entries. Its id is unique in the process, and is also
 * the id of its keyspace.
 *
 * Long-running entries execute on another thread. Until such an entry has finished, the driver must not call
 * `comparedDigest`, `save` or `restore`.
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

  /** Attaches the log that applies entries to this machine. The log opens later, on top of the restored snapshot. */
  follow(log: ReplicatedLog): void {
    this.log = log;
  }

  /**
   * Sets the secret for hashing keys, which is equal on all peers. Called before entries are applied or
   * restored.
   */
  hashBy(secret: string): void {
    native.machineHashBy(this.id, secret);
  }

  /** The index of the last applied entry. */
  get applied(): LogIndex {
    return this.log?.applied ?? 0;
  }

  /** The term of the last applied entry. */
  get appliedTerm(): Term {
    return this.log?.get(Field.appliedTerm) ?? 0;
  }

  /** Calls `onEnd` when the offloaded entry has finished. The caller must then call {@link finishEntry}. */
  awaitEntry(onEnd: () => void): void {
    this.awaitEnd(false, onEnd);
  }

  /** Lets the log collect the offloaded entry's outcomes, and mark it applied. Throws if an invariant is broken. */
  finishEntry(now: Milliseconds): void {
    this.log?.native.collectEntry(now);
  }

  /**
   * Applies an entry from an archive, before the machine is attached to a log. An empty payload only advances the
   * index. Returns a promise if the entry is still running on another thread. Await it before the next call.
   */
  replay(index: LogIndex, payload: Uint8Array): Promise<unknown> | undefined {
    const entry = payload.length === 0 ? null : payload;
    if (native.machineApply(this.id, index, entry, 0, this.#waitMs) !== false) return undefined;
    return new Promise<void>((resolve) => this.awaitEnd(false, resolve)).then(() =>
      native.machineCollect(this.id),
    );
  }

  /** Frees the keys and the sessions. Afterwards, only {@link restore} may be called. */
  drop(): void {
    native.machineDrop(this.id);
  }

  /** Like {@link drop}, and resolves once the background thread has freed the keys, so that their memory can be reused. */
  async dropAndFree(): Promise<void> {
    this.drop();
    const [pending, freed] = native.lazyFreeCounts();
    while (native.lazyFreeCounts()[1] < freed + pending) await delay(processClock, ASK_EVERY_MS);
  }

  /**
   * Calls `onEnd` when another thread has finished the entry, or with `isRead` the reads. That thread signals the
   * wake-up socket. A process that has no file descriptor left for the socket must still apply its log, so it falls
   * back to polling.
   */
  protected awaitEnd(isRead: boolean, onEnd: () => void): void {
    const after = (next: () => void) => (): void => {
      wakeUpSocket.remove(waiter.id);
      next();
    };
    let waiter: { readonly id: number };
    try {
      waiter = wakeUpSocket.register((socket) => ({ id: native.machineWakeAtEnd(this.id, socket, isRead) }), {
        ready: after(onEnd),
        failed: after(() => this.#askLater(isRead, onEnd)),
      });
    } catch (error) {
      rethrowBug(error);
      this.#askLater(isRead, onEnd);
    }
  }

  /** Polls until the other thread has finished, and then calls `onEnd`. */
  #askLater(isRead: boolean, onEnd: () => void): void {
    processClock.after(ASK_EVERY_MS, () => {
      if (native.machineIsExecuting(this.id, isRead)) this.#askLater(isRead, onEnd);
      else onEnd();
    });
  }

  /** Returns the digest computed by the last applied comparison entry (rule D6). */
  comparedDigest(): string {
    return native.machineComparedDigest(this.id);
  }

  /** Size of the parts buffered for large requests that are still incomplete. */
  get receivedBytes(): number {
    return native.machineReceivedBytes(this.id);
  }

  /** Returns how long this process took to execute the applied entries after `index`. */
  workMsAfter(index: LogIndex): Milliseconds {
    return native.machineWorkMsAfter(this.id, index);
  }

  /** The memory used by the keys. While a slow command runs on another thread, this is an earlier sample. */
  get memoryBytes(): number {
    return native.statistics(this.id).memoryBytes;
  }

  /** Like {@link memoryBytes}, but 0 for an empty keyspace, whose tables take no space in a snapshot. */
  get keyBytes(): number {
    const { keys, memoryBytes } = native.statistics(this.id);
    return keys === 0 ? 0 : memoryBytes;
  }

  /** The first log index of each recently applied term. */
  get terms(): MachineState['terms'] {
    return native.machineTerms(this.id);
  }

  /** Returns the cluster version, clocks, sessions and terms at {@link applied}. */
  save(): MachineState {
    return native.machineSave(this.id);
  }

  /** Restores the state other than the keys from a snapshot. The keyspace must already contain the snapshot's keys. */
  restore(entryId: EntryId, state: MachineState): void {
    // `terms` must end with the snapshot's term. A snapshot created outside the Raft log can have a term in which no
    // entry was applied, so add that term if it is missing.
    const isListed = state.terms.at(-1)?.term === entryId.term;
    const terms = isListed ? state.terms : [...state.terms, entryId];
    native.machineRestore(this.id, entryId.index, { ...state, terms });
  }

  /** Frees the change feed's records of which keys the entries up to `index` changed. */
  compact(index: LogIndex): void {
    native.compactChanges(this.id, index);
  }

  /** Publishes the expiry time of the leader lease, or 0. Leased reads on every thread compare it with the clock. */
  publishLease(untilMs: number): void {
    native.machineSetLease(this.id, untilMs);
  }

  /**
   * Publishes the expiry time of the read lease, or 0. Keys that received but unapplied entries may change must already
   * be marked dirty, or local reads could return stale values.
   */
  publishReadLease(untilMs: number): void {
    native.machineSetReadLease(this.id, untilMs);
  }

  /**
   * Treats every key as dirty (unreadable under the read lease) until `index` is applied, and forgets the dirty keys
   * recorded for later entries (rule F4).
   */
  restartDirtyKeys(index: LogIndex): void {
    native.machineRestartDirtyKeys(this.id, index);
  }

  /** Returns whether any read has wanted a read lease since the last call (rule F7). */
  takeDemand(): boolean {
    return native.machineTakeDemand(this.id);
  }

  /** Opens a commit page in which all keys are dirty up to `commit` (rule F9). Throws `IO` if the system refuses. */
  openPage(name: string, commit: LogIndex): void {
    native.machineOpenPage(this.id, name, commit);
  }

  /** Publishes until when the commit page serves reads, or 0. Does nothing on a standby. */
  renewPage(untilMs: Milliseconds): void {
    native.machineRenewPage(this.id, untilMs);
  }

  /** Closes the commit page on the voter, and detaches from it on a standby. */
  dropPage(): void {
    native.machineDropPage(this.id);
  }

  /** The newest index that the voter has marked in the commit page. Undefined without an open page. */
  get newestInPage(): LogIndex | undefined {
    return native.machineNewestInPage(this.id) ?? undefined;
  }

  /** Whether this process has a commit page that its voter has not closed. */
  get hasOpenPage(): boolean {
    return native.machineHasOpenPage(this.id);
  }

  /** Allows or refuses local reads. */
  publishReady(ready: boolean): void {
    native.machineSetReady(this.id, ready);
  }
}
