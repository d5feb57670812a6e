/**
 * Reconciles a replica's in-memory state with the directory's log once its process acquires the lock (rules W4 and W5).
 *
 * The replica has applied committed entries, and its callers have seen their effects. The on-disk log was written by
 * the process that had the lock before, and can be ahead of or behind the replica. Neither side may lose anything: the
 * cluster relies on the entries acknowledged from that disk, and reads from memory must never go back in time.
 */
import { HoldfastError } from '../../base/errors.ts';
import { invariant } from '../../raft/invariant.ts';
import type { EntryId, HardState, LogIndex, Term } from '../../raft/types.ts';
import type { Restored } from '../backup/restore.ts';
import type { BytesAfter, StoredLog } from '../shard/log-storage.ts';
import type { ReplicatedLog } from '../shard/replicated-log.ts';
import type { KeptCalls } from '../shard/shard-driver.ts';
import type { StateMachine } from '../shard/state-machine.ts';
import type { SnapshotStore } from '../snapshot/snapshot-store.ts';

/**
 * The shard state that a process keeps from its time as a replica. Keys and sessions stay in the native state machine.
 */
export interface KeptShard {
  /** The in-memory log, paused between two entries. */
  readonly replicated: ReplicatedLog;
  /** The newest term that the replica has heard of. */
  readonly term: Term;
  readonly calls: KeptCalls;
  /** Returns the on-disk log, if it was opened while the replica was still running. */
  readonly opened?: ((bytesAfter: BytesAfter) => StoredLog) | undefined;
}

/** The parts of the shard that is being opened. */
export interface Storage {
  readonly stored: StoredLog;
  readonly store: Pick<SnapshotStore, 'save' | 'keepOnly'>;
  readonly machine: Pick<StateMachine, 'id' | 'save'>;
  /** Receives the progress of a snapshot, if one has to be written. */
  readonly onSaving: (done: number, total: number) => void;
}

/**
 * The safety-critical steps by which an in-memory replica takes over a data directory's Raft log and vote after
 * acquiring its lock. They are methods so that the simulator can inject a bug into each one.
 */
export class Promotion {
  /**
   * Makes the disk contain the last entry that the replica has applied, or a newer snapshot. Resolves when that is
   * durable.
   *
   * @throws HoldfastError `FAULTED` if a later leader has replaced that entry, which only a lossy recovery does (rule
   * P4).
   */
  async storeApplied(
    kept: KeptShard,
    { stored: found, store, machine, onSaving }: Storage,
  ): Promise<Restored> {
    const { replicated } = kept;
    const applied = { index: replicated.applied, term: replicated.term(replicated.applied) ?? 0 };
    refuseLostEntry(found, applied, kept.term);
    const stored = { ...found, hardState: this.hardStateOf(found.hardState, kept.term) };
    const { log, hardState } = stored;
    if (hardState !== found.hardState) log.append([{ type: 'hardState', hardState }]);
    if (stored.base.index > applied.index) {
      await log.drained();
      return { stored, state: undefined };
    }
    const state = { ...machine.save(), configuration: replicated.configurations.at(applied.index) };
    const last = this.lastStored(replicated, stored);
    if (last === undefined) {
      await store.save(
        machine.id,
        () => ({ entryId: applied, state }),
        new AbortController().signal,
        onSaving,
      );
      await log.setBase(applied);
      log.compact(applied.index);
      await store.keepOnly(applied);
      return { stored: { ...stored, base: applied }, state };
    }
    // If nothing is missing, the entries beyond the applied index are kept, because the process that wrote them may have
    // acknowledged them. Otherwise they conflict with a committed entry and are truncated (rule R1).
    if (last < applied.index) this.replaceAfter(last, replicated, stored);
    await log.drained();
    return { stored, state };
  }

  /**
   * Returns the term and vote with which the member continues. The stored vote remains valid within its term. If the
   * replica has seen a higher term, the member adopts it, as on any message from that term. Otherwise the member could
   * follow a deposed leader whose entries conflict with those the replica has applied.
   */
  hardStateOf(stored: HardState, term: Term): HardState {
    return term > stored.term ? { term, vote: 0 } : stored;
  }

  /** Returns the last applied entry that is on disk, or undefined if the in-memory log no longer has all later ones. */
  lastStored(replicated: ReplicatedLog, stored: StoredLog): LogIndex | undefined {
    const { base, applied } = replicated;
    if (base.index > stored.base.index && termAt(stored, base.index) !== base.term) return undefined;
    // By Raft's log matching property, the logs are identical up to the first match found searching backwards.
    const start = Math.max(base.index, stored.base.index);
    let equal = Math.min(applied, stored.entries?.lastIndex ?? start);
    while (equal > start && termAt(stored, equal) !== replicated.term(equal)) equal--;
    return equal;
  }

  /** Replaces the stored entries after `index` by those that the replica has applied. */
  replaceAfter(index: LogIndex, replicated: ReplicatedLog, { entries, log }: StoredLog): void {
    invariant(entries !== undefined && log.queue !== undefined, 'W5: a promoted process has a log on disk');
    replicated.native.storeApplied(index, entries.native, log.queue);
  }

  /**
   * A process that hands the directory lock over continues as a replica whose log starts after the last applied entry.
   * Later entries stay on disk for the next process that gets the lock. `empty` is the new in-memory log.
   */
  async continueInMemory(
    { replicated, term }: KeptShard,
    empty: StoredLog,
    machine: Storage['machine'],
  ): Promise<Restored> {
    const base = { index: replicated.applied, term: replicated.term(replicated.applied) ?? 0 };
    await empty.log.setBase(base);
    const state = { ...machine.save(), configuration: replicated.configurations.at(base.index) };
    return { stored: { ...empty, base, hardState: { term, vote: 0 } }, state };
  }
}

/** Returns undefined if `index` is before the snapshot or after the end. */
function termAt({ entries }: StoredLog, index: LogIndex): Term | undefined {
  return entries?.termAt(index);
}

/**
 * Throws if the cluster has lost the replica's last applied entry. `applied` was committed in `term` or earlier, so
 * every later leader must have it. If the disk has an entry from a later leader but not `applied`, a majority has lost
 * that entry, and the replica must not overwrite the log with which the cluster has continued.
 */
function refuseLostEntry(stored: StoredLog, applied: EntryId, term: Term): void {
  const { base, entries } = stored;
  const isCovered = base.index > applied.index;
  const hasEntry = isCovered ? base.term >= applied.term : termAt(stored, applied.index) === applied.term;
  if (hasEntry) return;
  const lastStoredTerm = entries?.termAt(entries.lastIndex) ?? base.term;
  const isMerelyBehind = base.index < applied.index && lastStoredTerm <= term;
  if (isMerelyBehind) return;
  const text = `this process has a write that the cluster has since lost (log entry ${applied.index})`;
  throw new HoldfastError('FAULTED', `${text}; open the store again`);
}
