/**
 * Decides which part of the log a leader keeps for its followers after a snapshot, and when it slows writes
 * down for them.
 */
import type { Raft } from '../../raft/raft.js';
import type { FollowerStatus, LogIndex, MemberId, SnapshotMark } from '../../raft/types.js';

/** For each follower, the index of the last snapshot that was sent over its current connection. */
export type SentSnapshots = ReadonlyMap<MemberId, LogIndex>;

/** What a shard needs to know of the others, because the limits of this file apply to all shards of a process together. */
export interface Allowance {
  /** The size of all logs at which a snapshot is due. */
  readonly logBytesMax: number;
  /** The share of this shard in the recent writes, from 0 to 1. */
  readonly share: number;
  readonly shardCount: number;
  /** The sum of {@link lagBytes} over the other shards. */
  readonly otherLagBytes: number;
  /** The entries after this index are not in the archive yet (rule B2). */
  readonly archivedIndex?: LogIndex | undefined;
}

/**
 * Largest size of the logs that are kept for followers. A follower that lags further needs another snapshot.
 */
const KEPT_BYTES_MAX = 256 * 1024 * 1024;
/** Writes slow down so that a follower has at least this time to catch up before the limit is reached. */
const CATCH_UP_MS = 10_000;
/** The lowest rate of writes while a follower lags, in bytes per millisecond. */
const RATE_MIN = 1024;

/**
 * Returns the index after which each follower needs the log. That is its `match` while it follows the log,
 * and otherwise the index of the snapshot that it was sent. Followers with neither are left out.
 */
function positions(followers: readonly FollowerStatus[], sent: SentSnapshots): LogIndex[] {
  return followers.flatMap(({ id, state, match }) => (state === 'replicate' ? match : (sent.get(id) ?? [])));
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
 * Returns the index up to which the log can be compacted after a durable snapshot at `mark`.
 *
 * The shards always keep a quarter of `logBytesMax`, so that a follower which was briefly disconnected needs no
 * snapshot. The log also keeps what connected followers need, up to a limit. Loading a snapshot can take
 * longer than the leader needs for its next one. Without the entries in between, that follower would need one
 * snapshot after another. An equal part of that limit is guaranteed, so that a long lag in one shard does not
 * cost the followers of the other shards their few missing entries.
 */
export function compactIndex(
  raft: Pick<Raft, 'followers' | 'lowestIndexWithin'>,
  mark: SnapshotMark,
  { logBytesMax, share, shardCount, otherLagBytes, archivedIndex = mark.index }: Allowance,
  sent: SentSnapshots,
): LogIndex {
  const recent = Math.min(archivedIndex, raft.lowestIndexWithin(mark.index, (share * logBytesMax) / 4));
  const needed = Math.min(recent, ...positions(raft.followers(), sent));
  if (needed === recent) return recent;
  const allBytesMax = Math.max(logBytesMax, KEPT_BYTES_MAX);
  const bytesMax = Math.max(allBytesMax - otherLagBytes, allBytesMax / shardCount);
  return Math.min(archivedIndex, Math.max(needed, raft.lowestIndexWithin(mark.index, bytesMax)));
}

/**
 * Returns how many bytes a leader may append in a millisecond.
 *
 * A follower that applies entries more slowly than the leader writes them would lag by more than `bytesMax`
 * at some point. It would then need the next snapshot, and never catch up. So from half of the limit on, the
 * rate falls with the remaining distance. Only the followers in `sent` can slow the writes down. The shards
 * divide the rate by their lags, and one with little lag keeps its full speed.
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
