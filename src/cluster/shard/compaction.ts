/**
 * Decides which part of the log a leader keeps for its followers after a snapshot, and when it slows writes
 * down for them.
 */
import type { Raft } from '../../raft/raft.js';
import type { LogIndex, MemberId, SnapshotMark } from '../../raft/types.js';

/** For each follower, the index of the last snapshot that was sent over its current connection. */
export type SentSnapshots = ReadonlyMap<MemberId, LogIndex>;

/**
 * Largest size of the log that is kept for a follower. A follower that lags further needs another snapshot.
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
function positions(raft: Pick<Raft, 'followers'>, sent: SentSnapshots): LogIndex[] {
  return raft
    .followers()
    .flatMap(({ id, state, match }) => (state === 'replicate' ? match : (sent.get(id) ?? [])));
}

/**
 * Returns the index up to which the log can be compacted after a durable snapshot at `mark`.
 *
 * A quarter of `logBytesMax` always stays, so that a follower which was briefly disconnected needs no
 * snapshot. The log also keeps what connected followers need, up to a limit. Loading a snapshot can take
 * longer than the leader needs for its next one. Without the entries in between, that follower would need one
 * snapshot after another.
 */
export function compactIndex(
  raft: Pick<Raft, 'followers' | 'lowestIndexWithin'>,
  mark: SnapshotMark,
  logBytesMax: number,
  sent: SentSnapshots,
): LogIndex {
  const needed = Math.min(raft.lowestIndexWithin(mark.index, logBytesMax / 4), ...positions(raft, sent));
  return Math.max(needed, raft.lowestIndexWithin(mark.index, Math.max(logBytesMax, KEPT_BYTES_MAX)));
}

/**
 * Returns how many bytes a leader may append in a millisecond.
 *
 * A follower that applies entries more slowly than the leader writes them would lag by more than `bytesMax`
 * at some point. It would then need the next snapshot, and never catch up. So from half of the limit on, the
 * rate falls with the remaining distance. Only the followers in `sent` can slow the writes down.
 */
export function writeRate(
  raft: Pick<Raft, 'followers' | 'bytesAfter'>,
  sent: SentSnapshots,
  bytesMax = KEPT_BYTES_MAX,
): number {
  if (sent.size === 0) return Number.POSITIVE_INFINITY;
  const lagging = raft.followers().filter(({ id }) => sent.has(id));
  const behind = Math.max(
    0,
    ...positions({ followers: () => lagging }, sent).map((at) => raft.bytesAfter(at)),
  );
  if (behind < bytesMax / 2) return Number.POSITIVE_INFINITY;
  return Math.max(RATE_MIN, (bytesMax - behind) / CATCH_UP_MS);
}
