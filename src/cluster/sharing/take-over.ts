/**
 * Joins the memory of a replica with the log in its directory, when that process has got the lock (rules W4 and W5).
 *
 * The replica has applied committed entries, and its callers have seen their effects. The log on the disk is that of the
 * previous process, which can be ahead of the replica or behind it. Neither may lose anything: the disk has acknowledged
 * entries that the cluster counts on, and the memory must never show an older state.
 */
import { HoldfastError } from '../../errors.js';
import type { Entry, HardState, LogIndex, SnapshotMark, Term } from '../../raft/types.js';
import type { Restored } from '../backup/restore.js';
import type { BytesAfter, StoredLog } from '../shard/log-storage.js';
import type { ReplicatedLog } from '../shard/replicated-log.js';
import type { KeptCalls } from '../shard/shard-host.js';
import type { StateMachine } from '../shard/state-machine.js';
import type { SnapshotStore } from '../snapshot/snapshot-store.js';

/** What a process keeps of a shard from its time as a replica. Its keys, and the sessions in them, stay in the native replica. */
export interface KeptShard {
  /** The log in memory, which stands still between two entries. */
  readonly replicated: ReplicatedLog;
  /** The newest term that the replica has heard of. */
  readonly term: Term;
  readonly calls: KeptCalls;
  /** Returns the log on the disk, if that was opened while the replica still ran. */
  readonly opened?: ((bytesAfter: BytesAfter) => StoredLog) | undefined;
}

/** The parts of the shard that is being opened. */
export interface Storage {
  readonly stored: StoredLog;
  readonly store: Pick<SnapshotStore, 'save' | 'keepOnly'>;
  readonly machine: Pick<StateMachine, 'id' | 'save'>;
}

/** The steps of a take-over that safety depends on. They are methods, so that the simulator can break each of them. */
export class TakeOver {
  /**
   * Makes the disk contain the last entry that the replica has applied, or a newer snapshot. Resolves when that is durable.
   *
   * @throws HoldfastError `FAULTED` if a later leader has replaced that entry, which only a lossy recovery does (rule P4).
   */
  async storeApplied(kept: KeptShard, { stored: found, store, machine }: Storage): Promise<Restored> {
    const { replicated } = kept;
    const applied = { index: replicated.applied, term: replicated.term(replicated.applied) ?? 0 };
    refuseLostEntry(found, applied, kept.term);
    const stored = { ...found, hardState: this.hardStateOf(found.hardState, kept.term) };
    const { log, hardState } = stored;
    if (hardState !== found.hardState) log.append([{ type: 'hardState', hardState }]);
    if (stored.mark.index > applied.index) {
      await log.drained();
      return { stored, state: undefined };
    }
    const state = { ...machine.save(), configuration: replicated.configurations.at(applied.index) };
    const missing = this.missingEntries(replicated, stored);
    if (missing === undefined) {
      await store.save(machine.id, () => ({ mark: applied, state }), new AbortController().signal);
      await log.setMark(applied);
      log.compact(applied.index);
      await store.keepOnly(applied);
      return { stored: { ...stored, mark: applied, entries: [] }, state };
    }
    log.append(missing.map((entry) => ({ type: 'entry', entry })));
    await log.drained();
    return { stored: { ...stored, entries: this.entriesAfter(stored.entries, missing) }, state };
  }

  /**
   * Returns the term and the vote with which the member continues. The vote on the disk stays valid in its term. A higher
   * term of the replica replaces it, as any message of that term would. Otherwise the member could follow a deposed leader,
   * whose entries contradict those that the replica has applied.
   */
  hardStateOf(stored: HardState, term: Term): HardState {
    return term > stored.term ? { term, vote: 0 } : stored;
  }

  /** Returns the applied entries that the disk lacks, or undefined if the log in memory no longer has all of them. */
  missingEntries(replicated: ReplicatedLog, stored: StoredLog): Entry[] | undefined {
    const { base, applied } = replicated;
    if (base.index > stored.mark.index && termAt(stored, base.index) !== base.term) return undefined;
    // Two logs with the same entry are equal up to it, so the search ends at the first match.
    const start = Math.max(base.index, stored.mark.index);
    let equal = applied;
    while (equal > start && termAt(stored, equal) !== replicated.term(equal)) equal--;
    return Array.from({ length: applied - equal }, (_, at) => replicated.entry(equal + 1 + at));
  }

  /**
   * R1: returns the entries on the disk after `missing` was written. If nothing was missing, the entries after the applied
   * one stay, because the previous process may have acknowledged them. Otherwise they contradict a committed entry.
   */
  entriesAfter(stored: readonly Entry[], missing: readonly Entry[]): readonly Entry[] {
    const [first] = missing;
    return first === undefined ? stored : [...stored.filter(({ index }) => index < first.index), ...missing];
  }

  /**
   * The opposite of a take-over: a member that hands the lock over continues as a replica, whose log begins after the last
   * applied entry. The later entries stay on the disk for the next member. `empty` is the new log in memory.
   */
  async continueInMemory(
    { replicated, term }: KeptShard,
    empty: StoredLog,
    machine: Storage['machine'],
  ): Promise<Restored> {
    const mark = { index: replicated.applied, term: replicated.term(replicated.applied) ?? 0 };
    await empty.log.setMark(mark);
    const state = { ...machine.save(), configuration: replicated.configurations.at(mark.index) };
    return { stored: { ...empty, mark, hardState: { term, vote: 0 } }, state };
  }
}

/** Returns undefined if `index` is before the snapshot or after the end. */
function termAt({ mark, entries }: StoredLog, index: LogIndex): Term | undefined {
  return index === mark.index ? mark.term : entries[index - mark.index - 1]?.term;
}

/**
 * The replica knows that `applied` was committed in `term` or before, so the leader of each later term has that entry. If the
 * disk has an entry of such a leader but lacks `applied`, a majority has lost it. The replica must not write it over the
 * log with which the cluster has continued.
 */
function refuseLostEntry(stored: StoredLog, applied: SnapshotMark, term: Term): void {
  const { mark, entries } = stored;
  const isCovered = mark.index > applied.index;
  if (isCovered ? mark.term >= applied.term : termAt(stored, applied.index) === applied.term) return;
  if (mark.index < applied.index && (entries.at(-1) ?? mark).term <= term) return;
  const text = `this process has a write that the cluster has since lost (log entry ${applied.index})`;
  throw new HoldfastError('FAULTED', `${text}; open the store again`);
}
