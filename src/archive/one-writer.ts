/**
 * Rule B4: decides whether a process may write to an archive. Every kind of start asks {@link judge}, and so does a running
 * store after each read of the archive. docs/consensus/archive.md has the state diagram.
 */
import { createHash } from 'node:crypto';
import type { FoundingRecord } from '../log/identity.js';
import type { SnapshotMark } from '../raft/types.js';
import { compareMarks, type ShardMarks, type Timeline, type Writer } from './layout.js';
import type { StoredStatus } from './objects.js';

/** The writer counts as dead after this many intervals without a status. */
export const SILENT_INTERVALS = 6;
/** Its own cluster waits one interval less, so that a restarted store gets the archive back before a stray restores it. */
const SILENT_INTERVALS_OWN = SILENT_INTERVALS - 1;
/** The clock of S3 has whole seconds, so an age can appear this much longer than it is. */
const CLOCK_STEP_MS = 1_000;

/** Who owns an archive, as one process has read it. */
export interface Look {
  readonly archiveId: string;
  /** The present timeline. Undefined if the archive is empty. */
  readonly newest: Timeline | undefined;
  /** Its newest status. Undefined before the first one, and with `damage`. */
  readonly status?: StoredStatus | undefined;
  /** Why the status cannot be read, so that nobody knows what the timeline should contain. */
  readonly damage?: string | undefined;
  /** When the status was stored, or else the timeline, by the clock of the storage. */
  readonly renewedAtMs?: number;
  /** Whether an operator has allowed the caller to begin the next timeline. */
  readonly isGranted: boolean;
}

/** The process that asks. */
export interface Claimant {
  /** Undefined for a process that is about to bootstrap a cluster. */
  readonly founding: Pick<FoundingRecord, 'clusterId' | 'ancestors' | 'origin' | 'hashSecret'> | undefined;
  /** See {@link Writer.directoryId}. */
  readonly directoryId: string | undefined;
  /** Whether a run is this process, or one with which it has shared its cluster. A copy of a directory never is (rule I6). */
  readonly knowsRun: (runId: string) => boolean;
  /** Whether its shards contain the writes that these marks describe. Undefined while it cannot tell. */
  readonly descendsFrom: (shards: readonly ShardMarks[], isClosed: boolean) => boolean | undefined;
  /** For how long the archive has certainly had no newer status. */
  readonly silentMs: number;
  /** How often it has seen another writer with a leader renew its status. Such a writer may close only to restart. */
  readonly renewals: number;
}

/** Why a store may not write, until an operator acts. */
export type Foreign =
  /** A later timeline continues the data of this store: a restore, a recovery or a rewind. */
  | 'successor'
  /** The timeline has the id of this cluster, but writes that this store does not have. */
  | 'copy'
  /** The timeline has the id of this cluster, but no readable status. */
  | 'damaged'
  /** This store has run beside the writer, and one of the two goes back to a copy of the other's directory. */
  | 'rival'
  | 'stranger';

/** The result of {@link judge}. */
export type Verdict =
  /** Its cluster is the writer. */
  | { readonly kind: 'write' }
  /** It may become the writer of its cluster's timeline, by storing the next status. */
  | { readonly kind: 'resume' }
  /** It may begin the next timeline. Without `isForced`, it must store the next status of the present one first. */
  | { readonly kind: 'begin'; readonly start: Timeline['start']; readonly isForced: boolean }
  /** It may bootstrap a cluster from the archive. */
  | { readonly kind: 'restore' }
  /** The writer may still be running. `leftMs` is 0 if only the shards of the claimant are not ready. */
  | { readonly kind: 'wait'; readonly leftMs: number }
  | { readonly kind: 'foreign'; readonly why: Foreign };

/** Returns what `claimant` may do with the archive. */
export function judge(look: Look, claimant: Claimant): Verdict {
  const { founding } = claimant;
  const owner = look.newest?.owner;
  if (founding === undefined) return afterWriter(look, claimant, SILENT_INTERVALS, { kind: 'restore' });
  const verdict =
    owner?.clusterId === founding.clusterId ? judgeOwn(look, claimant) : judgeOther(look, claimant, founding);
  const isRefused = verdict.kind === 'wait' || verdict.kind === 'foreign';
  return isRefused && look.isGranted ? { kind: 'begin', start: 'snapshots', isForced: true } : verdict;
}

/** The timeline has the claimant's cluster id. That is no proof, because a copy of its directory has the id too. */
function judgeOwn(look: Look, claimant: Claimant): Verdict {
  const { status, damage } = look;
  const writer = writerOf(look);
  if (writer !== undefined && claimant.knowsRun(writer.runId)) return { kind: 'write' };
  if (damage !== undefined && !hasStopped(look, claimant)) return { kind: 'foreign', why: 'damaged' };
  const descends = status === undefined || claimant.descendsFrom(status.shards, status.isClosed);
  if (descends === false) return { kind: 'foreign', why: 'copy' };
  return afterWriter(look, claimant, SILENT_INTERVALS_OWN, descends ? { kind: 'resume' } : NOT_READY);
}

const NOT_READY: Verdict = { kind: 'wait', leftMs: 0 };

function judgeOther(look: Look, claimant: Claimant, founding: NonNullable<Claimant['founding']>): Verdict {
  const { archiveId, newest, status } = look;
  const { origin, ancestors = [], clusterId } = founding;
  const claim = origin?.archiveId === archiveId ? origin.claim : undefined;
  const next = (newest?.number ?? 0) + 1;
  if (claim?.timeline === next) {
    const start = origin?.restored ?? 'empty';
    // Another founder may have stored the next status already.
    const isUnchanged = (status?.number ?? 0) === claim.afterStatus || status?.runId === clusterId;
    if (isUnchanged || endsAt(status, start)) return { kind: 'begin', start, isForced: false };
  }
  const begin = { kind: 'begin', start: 'snapshots', isForced: false } as const;
  if (newest === undefined) return begin;
  if (newest.owner !== undefined && ancestors.includes(newest.owner.clusterId)) {
    // A drill can recover a copy of a directory, and must not take the archive while the original cluster restarts.
    const patient = { ...claimant, renewals: Math.max(1, claimant.renewals) };
    return status?.runId === clusterId ? begin : afterWriter(look, patient, SILENT_INTERVALS, begin);
  }
  // Each restore, recovery and rewind keeps the hash secret. A store that has restored with `backup.readOnly` has no claim.
  const isRelated = newest.hashSecret === founding.hashSecret;
  const isReadOnlyCopy = origin?.archiveId === archiveId && claim === undefined;
  const isLater = next >= (claim?.timeline ?? 0) && !isReadOnlyCopy;
  return { kind: 'foreign', why: isRelated && isLater ? 'successor' : 'stranger' };
}

/** Returns `verdict` if the writer has stopped, or has been silent for this number of intervals. */
function afterWriter(look: Look, claimant: Claimant, intervals: number, verdict: Verdict): Verdict {
  if (hasStopped(look, claimant)) return verdict;
  // A store with data that has run beside the writer is a copy, so an outage of the writer gives it no right. A single
  // renewal proves nothing, because the last request of a crashed predecessor can take effect late.
  if (claimant.founding !== undefined && claimant.renewals > 1) return { kind: 'foreign', why: 'rival' };
  const leftMs = silenceLeftMs(look, claimant.silentMs, intervals);
  return leftMs > 0 ? { kind: 'wait', leftMs } : verdict;
}

function hasStopped(look: Look, { founding, directoryId, knowsRun, renewals }: Claimant): boolean {
  const [{ status }, writer] = [look, writerOf(look)];
  if (writer === undefined || (hasClosed(status) && renewals === 0)) return true;
  // The rest of a cluster, or its recovery, need not wait for a minority that has long been without a leader.
  if (
    founding !== undefined &&
    status !== undefined &&
    status.leaderlessMs >= SILENT_INTERVALS * status.intervalMs
  )
    return true;
  // The claimant now has the lock of the writer's directory, or is that writer after a recovery.
  return (directoryId !== undefined && writer.directoryId === directoryId) || knowsRun(writer.runId);
}

/** Whether the writer has closed, and no successor has claimed the archive since. */
export function hasClosed(status: StoredStatus | undefined): status is StoredStatus {
  return status?.isClosed === true && status.renewedAtMs === undefined;
}

/** Returns how much longer the writer has to stay silent before it counts as dead. */
export function silenceLeftMs(
  look: Pick<Look, 'newest' | 'status'>,
  silentMs: number,
  intervals = SILENT_INTERVALS,
): number {
  const writer = writerOf(look);
  return writer === undefined ? 0 : Math.max(0, intervals * writer.intervalMs + CLOCK_STEP_MS - silentMs);
}

/** Returns the process that has written last. Undefined if the archive is empty or was rewound. */
export function writerOf({ newest, status }: Pick<Look, 'newest' | 'status'>): Writer | undefined {
  return newest?.owner && (status ?? newest.owner);
}

/** Whether a cluster has closed, and `start` has all of its entries. Each of its peers stores such a status, some of them late. */
function endsAt(status: StoredStatus | undefined, start: Timeline['start']): boolean {
  if (!hasClosed(status) || typeof start === 'string') return false;
  // The marks of a skipped timeline are not comparable with the points. It must still be without a first snapshot.
  if (start.skippedTimeline !== undefined) return status.shards.some(({ archived }) => archived.index === 0);
  return status.shards.every(({ archived }, shard) => {
    const end = start.points[shard]?.end;
    return end !== undefined && compareMarks(archived, end) <= 0;
  });
}

/**
 * Returns the id that `holdfast backups take-over --cluster` needs for a cluster. Two copies of a directory have one cluster
 * id, so between them the id also names the timeline that is to end. A repeated command then cannot help a later copy.
 * The archive does not know the clusters that may ask, so only check digits can expose a mistyped id.
 */
export function grantIdOf(look: Pick<Look, 'newest'>, clusterId: string): string {
  if (look.newest?.owner?.clusterId !== clusterId) return withCheckDigits(clusterId);
  return withCheckDigits(sha256(`${clusterId}/${look.newest.number}`));
}

/** Whether {@link grantIdOf} can have returned this id. */
export function isGrantId(id: string): boolean {
  return id === withCheckDigits(id);
}

/** Replaces the last 8 of 32 hexadecimal digits. */
function withCheckDigits(id: string): string {
  const digits = id.slice(0, 24);
  return `${digits}${sha256(digits).slice(0, 8)}`;
}

const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/** The first entry of a term in the history of a shard. See {@link ShardMarks.applied} for `crc`. */
export type TermStart = SnapshotMark & { readonly crc?: number | undefined };

/**
 * Whether a shard continues the history that a status describes.
 *
 * After a power failure (P3) or a roll call (L6), it may be missing the writes of the last moments, but none that were due.
 * A copy that has run on its own has another first entry in the same term, or has never reached that term.
 *
 * @param terms - The newest terms of the shard, in ascending order.
 * @param last - Its last entry.
 */
export function descends(
  terms: readonly TermStart[],
  last: SnapshotMark,
  marks: ShardMarks,
  isClosed: boolean,
): boolean {
  const { applied } = marks;
  const { crc } = terms.find(({ term }) => term === applied.term) ?? {};
  if (applied.term > last.term || (crc && applied.termCrc && crc !== applied.termCrc)) return false;
  const later = terms.findIndex(({ term }) => term > applied.term);
  // The list no longer goes back to that term, as after a thousand elections while the archive was unreachable.
  if (later === 0) return true;
  const [before, after] = [terms[later - 1], terms[later]];
  const common = before && after ? { term: before.term, index: after.index - 1 } : last;
  return compareMarks(common, requiredMark(marks, isClosed)) >= 0;
}

/** Returns the last entry that a store must have to continue after a status. Only a crash excuses the loss of the last writes. */
export function requiredMark({ applied, due }: ShardMarks, isClosed: boolean): SnapshotMark {
  return isClosed ? applied : due;
}
