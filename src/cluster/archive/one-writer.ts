/**
 * Rule B4 (one writer per archive): decides whether a process may write to an archive. {@link judge} is called on every
 * kind of start, and by a running store after each read. docs/consensus/archive.md has the state diagram.
 */
import { createHash } from 'node:crypto';
import type { FoundingRecord } from '../../disk/identity.js';
import type { SnapshotMark } from '../../raft/types.js';
import { compareMarks, type ShardMarks, type Timeline, type Writer } from './layout.js';
import type { StoredStatus } from './objects.js';

/** The writer counts as dead after this many intervals without a status. */
export const SILENT_INTERVALS = 6;
/**
 * The writer's own cluster waits one interval less, so that a restarted store gets the archive back before a stray
 * process without data can restore from it and claim it.
 */
const SILENT_INTERVALS_OWN = SILENT_INTERVALS - 1;
/** S3 timestamps have a resolution of one second, so an age can be overestimated by this much. */
const CLOCK_STEP_MS = 1_000;

/** The result of reading who owns an archive. */
export interface Look {
  readonly archiveId: string;
  /** The current timeline. Undefined if the archive is empty. */
  readonly newest: Timeline | undefined;
  /** The timeline's newest status. Undefined before the first status, or if `damage` is set. */
  readonly status?: StoredStatus | undefined;
  /** Why the status is unreadable. Without it, there is no record of what the timeline should contain. */
  readonly damage?: string | undefined;
  /** When the status was stored, or else the timeline, by the clock of the storage. */
  readonly renewedAtMs?: number;
  /** Whether an operator has allowed the caller to begin the next timeline. */
  readonly isGranted: boolean;
}

/** The process that wants to write to the archive, or to restore from it. */
export interface Claimant {
  /** Undefined for a process that is about to bootstrap a cluster. */
  readonly founding: Pick<FoundingRecord, 'clusterId' | 'ancestors' | 'origin' | 'hashSecret'> | undefined;
  /** See {@link Writer.directoryId}. */
  readonly directoryId: string | undefined;
  /** Whether a run is this process or a known peer in its cluster. Never true for a copied directory (rule I6). */
  readonly knowsRun: (runId: string) => boolean;
  /** Whether the claimant's shards contain the writes that these marks describe. Undefined while it cannot tell. */
  readonly descendsFrom: (shards: readonly ShardMarks[], isClosed: boolean) => boolean | undefined;
  /** A lower bound on how long the newest status has gone without renewal. */
  readonly silentMs: number;
  /**
   * How many status renewals the claimant has seen from another writer that had a leader. If such a writer closes, it
   * may only be restarting.
   */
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
  /**
   * This store has run concurrently with the writer, and one of the two started from a copy of the other's directory.
   */
  | 'rival'
  | 'stranger';

/** The result of {@link judge}. */
export type Verdict =
  /** The claimant's cluster is the writer. */
  | { readonly kind: 'write' }
  /** The claimant may become the writer of its cluster's existing timeline, by storing the next status. */
  | { readonly kind: 'resume' }
  /** The claimant may start the next timeline. Unless `isForced`, it must first fence the current one's writer. */
  | { readonly kind: 'begin'; readonly start: Timeline['start']; readonly isForced: boolean }
  /** The claimant may bootstrap a cluster from the archive. */
  | { readonly kind: 'restore' }
  /** The writer may still be running. `leftMs` is 0 if the claimant is only waiting for its own shards. */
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

/** Judges a claimant whose cluster id owns the timeline. The id proves nothing, since a copied directory has it too. */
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
    // Another member of the new cluster may already have stored the fencing status, under the cluster's id.
    const isUnchanged = (status?.number ?? 0) === claim.afterStatus || status?.runId === clusterId;
    if (isUnchanged || endsAt(status, start)) return { kind: 'begin', start, isForced: false };
  }
  const begin = { kind: 'begin', start: 'snapshots', isForced: false } as const;
  if (newest === undefined) return begin;
  if (newest.owner !== undefined && ancestors.includes(newest.owner.clusterId)) {
    // A recovery drill on a copied directory must not take the archive while the original cluster restarts. Forcing
    // `renewals` above 0 makes a closed status insufficient, so the recovery waits for the lease to expire.
    const patient = { ...claimant, renewals: Math.max(1, claimant.renewals) };
    return status?.runId === clusterId ? begin : afterWriter(look, patient, SILENT_INTERVALS, begin);
  }
  // Restore, recovery and rewind all keep `hashSecret`, so an equal secret means related data. A store restored with
  // `backup.readOnly` never claimed the archive, so the owner is not its successor.
  const isRelated = newest.hashSecret === founding.hashSecret;
  const isReadOnlyCopy = origin?.archiveId === archiveId && claim === undefined;
  const isLater = next >= (claim?.timeline ?? 0) && !isReadOnlyCopy;
  return { kind: 'foreign', why: isRelated && isLater ? 'successor' : 'stranger' };
}

/** Returns `verdict` if the writer has stopped, or has been silent for this number of intervals. */
function afterWriter(look: Look, claimant: Claimant, intervals: number, verdict: Verdict): Verdict {
  if (hasStopped(look, claimant)) return verdict;
  // A store with data that has run concurrently with the writer is a copy, and must not take over when the writer has
  // an outage. One observed renewal is not proof, because a crashed predecessor's last request can take effect late.
  if (claimant.founding !== undefined && claimant.renewals > 1) return { kind: 'foreign', why: 'rival' };
  const leftMs = silenceLeftMs(look, claimant.silentMs, intervals);
  return leftMs > 0 ? { kind: 'wait', leftMs } : verdict;
}

function hasStopped(look: Look, { founding, directoryId, knowsRun, renewals }: Claimant): boolean {
  const [{ status }, writer] = [look, writerOf(look)];
  if (writer === undefined || (hasClosed(status) && renewals === 0)) return true;
  // A long-leaderless writer is in a minority, so the rest of its cluster, or a recovery, need not wait for it.
  if (
    founding !== undefined &&
    status !== undefined &&
    status.leaderlessMs >= SILENT_INTERVALS * status.intervalMs
  )
    return true;
  // The writer has also stopped if the claimant now holds its directory lock, or is the same process after a recovery.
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

/**
 * Whether the cluster has closed and `start` covers everything it archived. Every closing peer stores a final status,
 * some of them late, so a newer status does not always mean newer writes.
 */
function endsAt(status: StoredStatus | undefined, start: Timeline['start']): boolean {
  if (!hasClosed(status) || typeof start === 'string') return false;
  // A skipped timeline's marks are not comparable with `start.points`. Check instead that some shard still has no first
  // snapshot, so that a restore would still skip that timeline.
  if (start.skippedTimeline !== undefined) return status.shards.some(({ archived }) => archived.index === 0);
  return status.shards.every(({ archived }, shard) => {
    const end = start.points[shard]?.end;
    return end !== undefined && compareMarks(archived, end) <= 0;
  });
}

/**
 * Returns the id to pass to `holdfast backups take-over --cluster` for a cluster. Copies of a directory share a cluster
 * id, so if that id owns the archive, the result also depends on the current timeline's number. Re-running an old
 * command then cannot authorize a later copy. The archive has no list of valid clusters, so check digits catch typos.
 */
export function grantIdOf(look: Pick<Look, 'newest'>, clusterId: string): string {
  if (look.newest?.owner?.clusterId !== clusterId) return withCheckDigits(clusterId);
  return withCheckDigits(sha256(`${clusterId}/${look.newest.number}`));
}

/** Whether `id` has valid check digits, as every result of {@link grantIdOf} does. */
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
 * After a power failure (P3) or a roll call (L6), the shard may be missing the most recent writes, but none that were
 * `due`. A copy that has run independently has a different first entry in the same term, or never reached that term.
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
  // `terms` no longer goes back to the status's term, as after a thousand elections during an archive outage. There is
  // nothing to compare, so accept the shard.
  if (later === 0) return true;
  const [before, after] = [terms[later - 1], terms[later]];
  const common = before && after ? { term: before.term, index: after.index - 1 } : last;
  return compareMarks(common, requiredMark(marks, isClosed)) >= 0;
}

/**
 * Returns the entry that a store must have to continue after a status. After a clean close that is the last committed
 * entry; only a crash may lose the most recent writes.
 */
export function requiredMark({ applied, due }: ShardMarks, isClosed: boolean): SnapshotMark {
  return isClosed ? applied : due;
}
