/** The progress of the moves of shards: its text, and whether a change of the members still advances. */
import type { MoveStatus } from './cluster-status.js';

/** How far the member that gains a shard has come, as the leader of the shard sees it. */
export interface MoveProgress {
  /** While the leader sends a snapshot: the bytes that the member has acknowledged. */
  readonly sentBytes?: number | undefined;
  /** The size of that snapshot. Missing while the leader still writes the snapshot. */
  readonly totalBytes?: number | undefined;
  /** Without a running transfer: the number of log entries that the member lacks. */
  readonly lag?: number | undefined;
  /** Why the previous transfer of a snapshot has failed, such as a full disk of the leader or of the member. */
  readonly failure?: string | undefined;
}

/** The moves for which a change of the members waits. */
export interface PendingMoves {
  /** The number of moves, including the running one. Missing before they are planned, while a new member copies shard 0. */
  readonly left?: number;
  /** Identifies the transfer of a snapshot that is under way. Each repetition has another id. */
  readonly transfer?: string | undefined;
  /** See {@link MoveProgress.sentBytes}. */
  readonly sentBytes?: number | undefined;
  /** See {@link MoveProgress.lag}. */
  readonly lag?: number | undefined;
}

/** A transfer is repeated after a change of the leader or a lost connection. More repetitions mean that it always fails. */
export const TRANSFERS_PER_MOVE_MAX = 3;
/** How long a transfer may send nothing. The leader needs such a pause to write a large snapshot, and the member to sync it. */
const PAUSE_MS_MAX = 300_000;
/** The number of moves rises by another change, or by a restart without data. More rises without a new low mean a crash loop. */
const RISES_MAX = 3;
const MB = 1_000_000;

/** Returns a text such as `shard 3 from a to d`. */
export function moveText({ shard, from, to }: Pick<MoveStatus, 'shard' | 'from' | 'to'>): string {
  const ends = [from === undefined ? [] : `from ${from}`, to === undefined ? [] : `to ${to}`].flat();
  return [`shard ${shard}`, ...ends].join(' ');
}

/** Returns what a running move does, such as `moving shard 3 from a to d`. */
export function activityText(move: Pick<MoveStatus, 'shard' | 'from' | 'to'>): string {
  return move.to === undefined
    ? `${move.from} drops its copy of shard ${move.shard}`
    : `moving ${moveText(move)}`;
}

/** Returns the warning for a cluster in which `members` members stay, or `undefined` if they are enough for `copies`. */
export function tooFewMembersText(members: number, copies: number): string | undefined {
  if (members >= copies) return undefined;
  const [has, lacks] = [members === 1 ? '1 member' : `${members} members`, copies - members];
  return `The cluster has only ${has} for ${copies} copies of each shard, so it tolerates fewer failures. Add ${lacks} more`;
}

/** Returns a text such as `120 of about 480 MB sent`, or `undefined` if nothing is known. */
export function progressText(progress: MoveProgress): string | undefined {
  const failure = progress.failure && `the last transfer has failed: ${progress.failure}`;
  return [failure, amountText(progress)].filter(Boolean).join('; ') || undefined;
}

function amountText({ sentBytes, totalBytes, lag }: MoveProgress): string | undefined {
  if (sentBytes === undefined) return lag ? `${lag} log entries to copy` : undefined;
  if (totalBytes === undefined) return 'the leader is preparing a snapshot';
  return `${Math.floor(sentBytes / MB)} of about ${Math.ceil(Math.max(sentBytes, totalBytes) / MB)} MB sent`;
}

/**
 * Decides whether moves advance. Activity alone is not enough. If the disk of the new member is full, transfers start and
 * fail without an end. If that member is too slow, it copies entries all the time, but its lag never falls.
 */
export class MoveWatch {
  #left = Number.POSITIVE_INFINITY;
  #leftMin = Number.POSITIVE_INFINITY;
  #rises = 0;
  #lagMin = Number.POSITIVE_INFINITY;
  #sentBytesMax = 0;
  /** The transfers of the present move that count, each with the time at which it has last sent bytes. */
  readonly #transfers = new Map<string, { readonly sentBytes: number; readonly atMs: number }>();

  /** Returns whether `moves` shows progress since the previous call. */
  advances({ left, transfer, sentBytes = 0, lag }: PendingMoves, nowMs: number): boolean {
    if (left !== undefined && this.#hasFallen(left)) return true;
    if (transfer !== undefined) return this.#isUsefulTransfer(transfer, sentBytes, nowMs);
    if (lag === undefined || lag >= this.#lagMin) return false;
    this.#lagMin = lag;
    return true;
  }

  /** Records the number of moves. A rise is no progress, but each later fall is. */
  #hasFallen(left: number): boolean {
    const before = this.#left;
    this.#left = left;
    if (left > before) this.#rises++;
    if (left < this.#leftMin) [this.#leftMin, this.#rises] = [left, 0];
    if (left === before || this.#rises > RISES_MAX) return false;
    this.#lagMin = Number.POSITIVE_INFINITY;
    this.#sentBytesMax = 0;
    this.#transfers.clear();
    return left < before;
  }

  /** The first transfers of a move count from their start. A later one counts when it has come further than all before. */
  #isUsefulTransfer(transfer: string, sentBytes: number, nowMs: number): boolean {
    let last = this.#transfers.get(transfer);
    const isRepeated = this.#transfers.size >= TRANSFERS_PER_MOVE_MAX && sentBytes <= this.#sentBytesMax;
    if (last === undefined && isRepeated) return false;
    if (last === undefined || sentBytes > last.sentBytes) last = { sentBytes, atMs: nowMs };
    this.#transfers.set(transfer, last);
    this.#sentBytesMax = Math.max(this.#sentBytesMax, sentBytes);
    // The writes during the transfer have added to the lag.
    this.#lagMin = Number.POSITIVE_INFINITY;
    return nowMs - last.atMs < PAUSE_MS_MAX;
  }
}
