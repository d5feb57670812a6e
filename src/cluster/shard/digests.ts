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

/** Finds the peers of a shard that have other keys than the majority (rule D6), or have lost entries (rule I4). */
export class Digests {
  readonly #deps: ShardHostDeps;
  readonly #comparisons = new Comparisons();
  /** The newest entry at which peers compare digests. */
  #comparedIndex = 0;

  constructor(deps: ShardHostDeps) {
    this.#deps = deps;
  }

  /** Called when the leader changes. */
  clear(): void {
    this.#comparedIndex = this.#deps.machine.applied;
    this.#comparisons.clear();
  }

  /** Appends a comparison if enough entries have followed the last one. */
  propose(): void {
    const { raft, replicated, clock, groupClock } = this.#deps;
    if (!raft.leads || replicated.lastIndex - this.#comparedIndex < COMPARE_EVERY_ENTRIES) return;
    const index = raft.propose(clock.now(), groupClock.payload('comparison'));
    if (typeof index === 'number') this.#comparedIndex = index;
  }

  /** Reports the digest of this peer, after it has applied the comparison at `index`. */
  applied(index: LogIndex): void {
    const { raft, machine, transport } = this.#deps;
    const { id, role, leader } = raft.status();
    this.#comparedIndex = Math.max(this.#comparedIndex, index);
    const report = { index, digest: machine.comparedDigest() };
    if (role === 'leader') this.received(id, report);
    else if (leader !== 0) transport.report(leader, report);
  }

  /** Handles a report. `differs` and `lost` fault the store, other reports are for the leader. */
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

  /** Informs peers that have lost acknowledged entries. The leader no longer counts them. */
  reportLosses(): void {
    for (const { id, match: index, lostState } of this.#deps.raft.followers()) {
      if (lostState) this.#deps.transport.report(id, { index, digest: '', lost: true });
    }
  }
}
