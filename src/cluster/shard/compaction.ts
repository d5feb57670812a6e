/**
 * Decides how much of the log a leader retains for its followers after a snapshot, and when it throttles writes so that
 * they can catch up.
 */
import type { Raft } from '../../raft/raft.ts';
import type { EntryId, FollowerStatus, LogIndex, MemberId } from '../../raft/types.ts';
import type { ShardTransport } from '../transport.ts';

/** For each follower, the index of the last snapshot that was sent over its current connection. */
export type SentSnapshots = ReadonlyMap<MemberId, LogIndex>;

/** A shard's share of the log budget. The limits in this file apply to all shards of a process combined. */
export interface Allowance {
  /** The combined size of all logs that triggers a snapshot. */
  readonly logBytesMax: number;
  /** The share of this shard in the recent writes, from 0 to 1. */
  readonly share: number;
  readonly shardCount: number;
  /** The sum of {@link lagBytes} over the other shards. */
  readonly otherLagBytes: number;
  /** A follower that is behind this index would catch up faster from a snapshot than by executing the entries. */
  readonly cheapIndex?: LogIndex;
  /** The result of {@link indexForStandbys}. */
  readonly standbyIndex?: LogIndex | undefined;
  /** The entries after this index are not in the archive yet (rule B2). */
  readonly archivedIndex?: LogIndex | undefined;
}

/** Combined log size that may always be retained for followers. A follower that lags further needs another snapshot. */
const KEPT_BYTES_MAX = 256 * 1024 * 1024;
/** Writes are throttled so that, at the current rate, a follower has this long to catch up before the limit is hit. */
const CATCH_UP_MS = 10_000;
/** The floor of the throttled write rate, in bytes per millisecond. */
const RATE_MIN = 1024;

/**
 * Returns the combined log size that may be retained for followers. On disk it costs no memory (rule R11), and is twice
 * the budget. A new follower can start a whole budget behind, which must not throttle writes (see {@link writeRate}).
 */
export function keptBytesMax({ logBytesMax }: Allowance, isOnDisk: boolean): number {
  return Math.max(KEPT_BYTES_MAX, isOnDisk ? 2 * logBytesMax : 0);
}

/**
 * Returns, for each follower, the index after which it needs the log: its `match` in the `replicate` state, and
 * otherwise the index of the snapshot that it was sent. Followers with neither are omitted.
 */
function positions(followers: readonly FollowerStatus[], sent: SentSnapshots): LogIndex[] {
  return followers.flatMap(({ id, state, match }) => (state === 'replicate' ? match : (sent.get(id) ?? [])));
}

/**
 * Returns the index after which standbys need the log, or undefined if there are none (rule S5). A standby serves
 * the application like a member, so its subscribers should not lose messages to a snapshot after a pause.
 *
 * The position of a standby that is not replicating is unknown. But the log was retained for that standby until it
 * stopped, so it needs nothing before `base`.
 */
export function indexForStandbys(
  raft: Pick<Raft, 'followers' | 'base'>,
  transport: Pick<ShardTransport, 'isStandby' | 'hasAbsentStandby'>,
): LogIndex | undefined {
  if (transport.hasAbsentStandby) return raft.base.index;
  const standbys = raft.followers().filter(({ id }) => transport.isStandby(id));
  const needed = standbys.map(({ state, match }) => (state === 'replicate' ? match : raft.base.index));
  return needed.length === 0 ? undefined : Math.min(...needed);
}

/** Returns the size of the entries that the slowest of `followers` needs. */
export function lagBytes(
  raft: Pick<Raft, 'bytesAfter'>,
  followers: readonly FollowerStatus[],
  sent: SentSnapshots,
): number {
  const all = positions(followers, sent);
  return all.length === 0 ? 0 : raft.bytesAfter(Math.min(...all));
}

/**
 * Returns the index up to which the log can be compacted after a durable snapshot at `entryId`.
 *
 * The shards together retain up to a quarter of `logBytesMax`, so that a briefly disconnected follower needs no
 * snapshot. The log also retains what connected followers and standbys need, up to a limit. A follower can take longer to
 * load a snapshot than the leader takes to produce the next one, and without the entries in between it would need one snapshot
 * after another. Each shard is guaranteed an equal share of the limit, so that a large lag in one shard does not force
 * snapshots on slightly lagging followers of other shards.
 */
export function compactIndex(
  raft: Pick<Raft, 'followers' | 'lowestIndexWithin'>,
  entryId: EntryId,
  allowance: Allowance,
  sent: SentSnapshots,
  keptBytes = KEPT_BYTES_MAX,
): LogIndex {
  const { logBytesMax, share, shardCount, otherLagBytes } = allowance;
  const { cheapIndex = 0, archivedIndex = entryId.index } = allowance;
  const small = raft.lowestIndexWithin(entryId.index, (share * logBytesMax) / 4);
  const recent = Math.min(archivedIndex, Math.max(small, cheapIndex));
  const needed = Math.min(recent, allowance.standbyIndex ?? recent, ...positions(raft.followers(), sent));
  if (needed === recent) return recent;
  const allBytesMax = Math.max(logBytesMax, keptBytes);
  const bytesMax = Math.max(allBytesMax - otherLagBytes, allBytesMax / shardCount);
  return Math.min(archivedIndex, Math.max(needed, raft.lowestIndexWithin(entryId.index, bytesMax)));
}

/**
 * Returns how many bytes per millisecond the leader may append.
 *
 * A follower that applies entries more slowly than the leader writes them would eventually lag by more than `bytesMax`.
 * It would then need another snapshot, and never catch up. So once the lag reaches half of the limit, the rate falls in
 * proportion to the remaining headroom. Only the followers in `sent` can throttle writes. The shards split the rate in
 * proportion to their lag, and a shard with little lag is not throttled.
 */
export function writeRate(
  raft: Pick<Raft, 'followers' | 'bytesAfter'>,
  sent: SentSnapshots,
  { shardCount, otherLagBytes }: Pick<Allowance, 'shardCount' | 'otherLagBytes'>,
  bytesMax = KEPT_BYTES_MAX,
): number {
  if (sent.size === 0) return Number.POSITIVE_INFINITY;
  const lagging = raft.followers().filter(({ id }) => sent.has(id));
  const own = lagBytes(raft, lagging, sent);
  const all = own + otherLagBytes;
  if (Math.min(all, own * shardCount) < bytesMax / 2) return Number.POSITIVE_INFINITY;
  return (own / all) * Math.max(RATE_MIN, (bytesMax - all) / CATCH_UP_MS);
}
