/**
 * A running shard replaces a damaged file by a new snapshot: see `LogHealth` and `SnapshotHealth`. This module makes `close()`
 * wait for that, because memory may hold the only good copy (rules S9, S10).
 */
import { delay } from '../../base/wait.ts';
import { ProgressWatch, type Work } from '../../status/progress.ts';
import type { Clock } from '../clock.ts';
import type { LogHealth } from './log-health.ts';
import type { SnapshotHealth } from './snapshot-health.ts';

/** How often `close()` checks on the replacement. */
const POLL_MS = 20;
/** How long a replacement may show no progress even with a shorter `closeTimeoutMs`. A sync shows none. */
const STALL_MS_MIN = 5_000;

/** The owners of a shard's files. See `Snapshots` for the fields of `snapshots`. */
interface ShardFiles {
  readonly logHealth: LogHealth;
  readonly snapshots: {
    readonly health: SnapshotHealth;
    readonly failure: string | undefined;
    readonly lastFailure: string | undefined;
    readonly progress: Work;
    beginClose(): void;
  };
}

/** Returns why the next start may refuse the files of a shard, and why they could not be replaced (rule S9). */
export function damageOf({ snapshots, logHealth }: ShardFiles): string | undefined {
  const damage = snapshots.health.suspicion?.reason ?? logHealth.damage;
  return damage && snapshots.lastFailure
    ? `${damage}, and a new snapshot has failed (${snapshots.lastFailure})`
    : damage;
}

interface AdvanceOptions {
  /** Whether to start a last inspection of the files. */
  readonly isFirst: boolean;
  readonly isDiskHung: boolean;
  /** Whether the cluster has only one member. */
  readonly isAlone: boolean;
  /** Schedules the shards' periodic work, which takes the snapshots. */
  readonly wake: () => void;
}

/** On the shard worker: starts the inspections and snapshots that `close()` needs, and returns the unfinished ones. */
export function advanceReplacements(shards: readonly ShardFiles[], options: AdvanceOptions): Work[] {
  const { isFirst, isDiskHung, isAlone, wake } = options;
  for (const { snapshots, logHealth } of isFirst ? shards : []) {
    snapshots.beginClose();
    logHealth.beginClose();
  }
  // Sample the inspections first. In the other order, one could find damage and finish between the two samples.
  const inspections = isDiskHung ? [] : shards.flatMap(({ logHealth }) => logHealth.work ?? []);
  // Without other members, a failed snapshot is retried until `close()` gives up, because a shortage may pass.
  const pending = shards.filter((one) => damageOf(one) && (isAlone || one.snapshots.failure === undefined));
  if (pending.length > 0) wake();
  return [...inspections, ...pending.map(({ snapshots }) => snapshots.progress)];
}

/**
 * On the application's thread: resolves when `poll` reports no more work. `closeTimeoutMs` limits only the time without progress.
 *
 * @param poll - Calls {@link advanceReplacements}.
 */
export async function untilReplaced(
  clock: Clock,
  closeTimeoutMs: number,
  poll: (isFirst: boolean) => Promise<readonly Work[]>,
): Promise<void> {
  const watch = new ProgressWatch();
  const stallMs = Math.max(closeTimeoutMs, STALL_MS_MIN);
  let progressAtMs = clock.now();
  for (let isFirst = true; clock.now() - progressAtMs <= stallMs; isFirst = false) {
    const work = await poll(isFirst);
    if (work.length === 0) return;
    if (watch.advancing(work).length > 0) progressAtMs = clock.now();
    await delay(clock, POLL_MS);
  }
}
