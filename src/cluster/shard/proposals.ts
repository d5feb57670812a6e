/**
 * The session runs that a leader has received and not appended yet. While few entries are in progress, runs
 * are appended at once. Otherwise they wait until an entry is committed, and then share the next one.
 */
import type { MemberId } from '../../raft/types.js';

/** With this number of entries in progress, runs wait. */
const ENTRIES_UNDER_WAY_MAX = 4;
/** Size of an entry, unless a single run is larger. */
const ENTRY_BYTES_MAX = 256 * 1024;
/** Size of the waiting runs above which further ones are refused. */
const GATHERED_BYTES_MAX = 32 * 1024 * 1024;

/** The session runs that wait for an entry. */
export class Proposals {
  /**
   * The runs of each sender, in the order of their turns. In a single queue, a process that sends a long
   * request in many parts would delay all others until its end (rule X6).
   */
  readonly #runs = new Map<MemberId, Uint8Array[]>();
  #bytes = 0;

  /** Whether any runs wait. */
  get waiting(): boolean {
    return this.#runs.size > 0;
  }

  /** The members with runs that wait. */
  get senders(): Iterable<MemberId> {
    return this.#runs.keys();
  }

  /** Whether further runs of the waiting senders are refused. */
  get full(): boolean {
    return this.#bytes > GATHERED_BYTES_MAX;
  }

  /**
   * Adds runs. Returns false if it is {@link full}, without adding any. A sender without waiting runs is never refused,
   * because it would then pause while the senders that have filled the queue fill it again.
   */
  add(from: MemberId, runs: readonly Uint8Array[]): boolean {
    if (this.full && this.#runs.has(from)) return false;
    const waiting = this.#runs.get(from) ?? [];
    for (const run of runs) {
      waiting.push(run);
      this.#bytes += run.byteLength;
    }
    if (waiting.length > 0) this.#runs.set(from, waiting);
    return true;
  }

  /**
   * Returns the runs for the next entry, or none while enough entries are in progress. They remain until
   * {@link taken}.
   */
  next(entriesUnderWay: number): readonly Uint8Array[] {
    const runs: Uint8Array[] = [];
    if (entriesUnderWay >= ENTRIES_UNDER_WAY_MAX || !this.waiting) return runs;
    let bytes = 0;
    // Each round takes one run of each sender, until a round finds none.
    for (let round = 0, before = -1; runs.length > before; round++) {
      before = runs.length;
      for (const waiting of this.#runs.values()) {
        const run = waiting[round];
        if (run === undefined) continue;
        if (bytes > 0 && bytes + run.byteLength > ENTRY_BYTES_MAX) return runs;
        runs.push(run);
        bytes += run.byteLength;
      }
    }
    return runs;
  }

  /**
   * Removes the first `count` runs of {@link next}, which an entry now contains. Each sender moves to the end
   * of the map after its run, so the next entry continues with the sender after it.
   */
  taken(count: number): void {
    for (let i = 0; i < count; i++) {
      const [next] = this.#runs;
      if (next === undefined) return;
      const [from, runs] = next;
      this.#bytes -= runs.shift()?.byteLength ?? 0;
      this.#runs.delete(from);
      if (runs.length > 0) this.#runs.set(from, runs);
    }
  }

  /** Removes all runs. Returns the members that sent them. */
  drop(): ReadonlySet<MemberId> {
    const senders = new Set(this.#runs.keys());
    this.#runs.clear();
    this.#bytes = 0;
    return senders;
  }
}
