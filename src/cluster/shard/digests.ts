import { votersOf } from '../../raft/configuration.ts';
import type { LogIndex, MemberId } from '../../raft/types.ts';
import {
  COMPARE_EVERY_ENTRIES,
  Comparisons,
  type DigestReport,
  DivergenceError,
  lostEntryError,
} from '../comparison.ts';
import type { ShardDriverDeps } from './shard-driver.ts';

/** Detects peers whose data has diverged from the majority (rule D6), or that have lost entries (rule I4). */
export class Digests {
  readonly #deps: ShardDriverDeps;
  readonly #comparisons = new Comparisons();
  /** The index of the latest log entry that made the peers compare digests of their data. */
  #comparedIndex = 0;

  constructor(deps: ShardDriverDeps) {
    this.#deps = deps;
  }

  /** Called when the leader changes. */
  clear(): void {
    this.#comparedIndex = this.#deps.machine.applied;
    this.#comparisons.clear();
  }

  /** On the leader, appends an entry that makes the peers compare digests, every `COMPARE_EVERY_ENTRIES` entries. */
  propose(): void {
    const { raft, replicated, clock, groupClock } = this.#deps;
    if (!raft.leads || replicated.lastIndex - this.#comparedIndex < COMPARE_EVERY_ENTRIES) return;
    const index = raft.propose(clock.now(), groupClock.payload('comparison'));
    if (typeof index === 'number') this.#comparedIndex = index;
  }

  /** Reports this peer's digest to the leader, after the comparison entry at `index` was applied. */
  applied(index: LogIndex): void {
    const { raft, machine, transport } = this.#deps;
    const { id, role, leader } = raft.status();
    this.#comparedIndex = Math.max(this.#comparedIndex, index);
    const report = { index, digest: machine.comparedDigest() };
    if (role === 'leader') this.received(id, report);
    else if (leader !== 0) transport.report(leader, report);
  }

  /** Handles a report. A `differs` or `lost` verdict throws, which faults the store. The leader tallies all others. */
  received(from: MemberId, report: DigestReport): void {
    const { raft, shard, transport } = this.#deps;
    const { id, role } = raft.status();
    if (report.lost) throw lostEntryError(shard, report.index);
    if (report.differs) throw new DivergenceError(shard, report.index);
    if (role !== 'leader') return;
    for (const member of this.#comparisons.add(from, report, votersOf(raft.members.configuration))) {
      if (member === id) throw new DivergenceError(shard, report.index);
      transport.report(member, { ...report, differs: true });
    }
  }

  /** Notifies followers that have lost acknowledged entries. The leader no longer counts them towards a quorum. */
  reportLosses(): void {
    for (const { id, match: index, lostState } of this.#deps.raft.followers()) {
      if (lostState) this.#deps.transport.report(id, { index, digest: '', lost: true });
    }
  }
}
