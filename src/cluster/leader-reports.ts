import type { ShardId } from '../engine/router.js';
import type { Milliseconds } from '../raft/types.js';
import type { Clock } from './clock.js';
import type { ShardReport } from './protocol.js';

/** A shard without a report for this time has no leader that this process can reach. Leaders report twice a second. */
const SILENT_MS = 3_000;

/** The newest report of the leader of each shard. */
export class LeaderReports {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #reports = new Map<ShardId, ShardReport & { readonly atMs: Milliseconds }>();
  readonly #startedAtMs: Milliseconds;

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
    this.#startedAtMs = clock.now();
  }

  /** A deposed leader may still report, so a lower term never replaces a higher one. */
  add(reports: readonly ShardReport[]): void {
    const atMs = this.#clock.now();
    for (const report of reports)
      if ((this.get(report.shard)?.term ?? 0) <= report.term)
        this.#reports.set(report.shard, { ...report, atMs });
  }

  /** `atMs` is the time of its arrival. */
  get(shard: ShardId): (ShardReport & { readonly atMs: Milliseconds }) | undefined {
    return this.#reports.get(shard);
  }

  /** Whether a report is overdue. Right after the start, none is. */
  isSilent(shard: ShardId): boolean {
    return this.#clock.now() - (this.#reports.get(shard)?.atMs ?? this.#startedAtMs) > SILENT_MS;
  }

  /** Forgets the reports of the previous cluster after a recovery. Their terms can be higher than the new ones. */
  clear(): void {
    this.#reports.clear();
  }
}
