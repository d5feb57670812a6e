import { votersOf } from '../../raft/configuration.js';
import type { LogIndex, MemberId } from '../../raft/types.js';
import {
  COMPARE_EVERY_ENTRIES,
  Comparisons,
  type DigestReport,
  DivergenceError,
  lostEntryError,
} from '../comparison.js';
import type { ShardHostDeps } from './shard-host.js';

/** Detects peers whose data has diverged from the majority (rule D6), or that have lost entries (rule I4). */
export class Digests {
  readonly #deps: ShardHostDeps;
  readonly #comparisons = new Comparisons();
  /** The index of the latest comparison entry. */
  #comparedIndex = 0;

  constructor(deps: ShardHostDeps) {
    this.#deps = deps;
  }

  /** Called when the leader changes. */
  clear(): void {
    this.#comparedIndex = this.#deps.machine.applied;
    this.#comparisons.clear();
  }

  /** On the leader, appends a comparison entry once `COMPARE_EVERY_ENTRIES` entries have followed the last one. */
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
