import type { Milliseconds } from '../raft/types.ts';
import type { ShardId } from '../requests/route.ts';
import type { Clock } from './clock.ts';
import type { ShardReport } from './protocol.ts';

/** Leaders report twice a second. After this long without a report, the shard has no reachable leader. */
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

  /** Stores reports. A deposed leader may still send some, so a lower term never replaces a higher one. */
  add(reports: readonly ShardReport[]): void {
    const atMs = this.#clock.now();
    for (const report of reports)
      if ((this.get(report.shard)?.term ?? 0) <= report.term)
        this.#reports.set(report.shard, { ...report, atMs });
  }

  /** Returns the latest report for `shard`. `atMs` is when it arrived. */
  get(shard: ShardId): (ShardReport & { readonly atMs: Milliseconds }) | undefined {
    return this.#reports.get(shard);
  }

  /** Whether the shard's leader has not reported for `SILENT_MS`. Before the first report, counts from startup. */
  isSilent(shard: ShardId): boolean {
    return this.#clock.now() - (this.#reports.get(shard)?.atMs ?? this.#startedAtMs) > SILENT_MS;
  }

  /** Whether this process has run for so little time that it may not have heard of every running process. */
  get isStarting(): boolean {
    return this.#clock.now() - this.#startedAtMs <= SILENT_MS;
  }

  /** Discards the old cluster's reports after a recovery, because their terms may be higher than the new ones. */
  clear(): void {
    this.#reports.clear();
  }
}
