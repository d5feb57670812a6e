/**
 * Rule B4 (one writer per archive): decides whether a process may write to an archive. {@link judge} is called on every
 * kind of start, and by a running store after each read. docs/consensus/archive.md has the state diagram.
 */
import { createHash } from 'node:crypto';
import type { BootstrapRecord } from '../../disk/identity.ts';
import { type HistoryPoint, hasRivalTerm, includes, type LogHistory } from '../../disk/log-history.ts';
import type { Term } from '../../raft/types.ts';
import { compareEntryIds, type ShardProgress, type Timeline, type Writer } from './layout.ts';
import type { StoredManifest } from './objects.ts';

/** A cluster's exclusive lease on the archive expires after this many upload intervals without a renewal. */
export const SILENT_INTERVALS = 6;
/**
 * The cluster that held the archive's write lease treats it as expired one interval earlier than others do. After a
 * restart it thus gets the lease back before a stray process without data can restore the backup and take the lease.
 */
const SILENT_INTERVALS_OWN = SILENT_INTERVALS - 1;
/** S3 timestamps have a resolution of one second, so an age can be overestimated by this much. */
const CLOCK_STEP_MS = 1_000;
/** The longest that a closed store's restart delays a restore. With hourly uploads, its lease would last six hours. */
const RESTART_MS_MAX = 60_000 + CLOCK_STEP_MS;

/** The result of reading an archive to find out which cluster may upload to it. */
export interface ArchiveState {
  readonly archiveId: string;
  /** Describes the newest timeline, and names the cluster that uploads it. Undefined if the archive is empty. */
  readonly newest: Timeline | undefined;
  /** The uploading cluster's latest lease and progress record. Undefined before its first, or if `damage` is set. */
  readonly manifest?: StoredManifest | undefined;
  /** Why the manifest is unreadable. Without it, there is no record of which writes the backup should contain. */
  readonly damage?: string | undefined;
  /** When the archive's write lease was last renewed, or else when its newest backups began, by the storage's clock. */
  readonly renewedAtMs?: number;
  /** Whether a location that has lost its id and its timeline records still has backup objects. */
  readonly hasLeftovers?: boolean;
  /** Whether an operator has run `holdfast backups take-over` to let the caller's cluster write to this archive. */
  readonly isGranted: boolean;
}

/** The process that wants to write to the archive, or to restore from it. */
export interface Claimant {
  /** Undefined for a process that is about to bootstrap a cluster. */
  readonly bootstrap: Pick<BootstrapRecord, 'clusterId' | 'ancestors' | 'origin' | 'hashSecret'> | undefined;
  /** See {@link Writer.directoryId}. */
  readonly directoryId: string | undefined;
  /**
   * Whether `runId`, a random id per process start, belongs to this process or a known peer in its cluster. Never true
   * for a copied directory (rule I6).
   */
  readonly knowsRun: (runId: string) => boolean;
  /**
   * Whether the local shards contain the writes that the archive's last uploader reported in `shards`. Unless that
   * uploader closed cleanly (`isClosed`), its most recent writes may be missing. Undefined until the local shards have
   * caught up with a leader.
   */
  readonly descendsFrom: (shards: readonly ShardProgress[], isClosed: boolean) => boolean | undefined;
  /** A lower bound on how long the newest manifest has gone without renewal. */
  readonly silentMs: number;
  /**
   * How many times this process has seen an unknown process, which had a Raft leader, renew the archive's write
   * lease. If a cluster that was seen running then closes, it may only be restarting.
   */
  readonly renewals: number;
}

/** Why a store may not write, until an operator acts. */
export type Foreign =
  /** A restore, `holdfast recover` or a rewind has superseded this store's data in the archive. */
  | 'successor'
  /** The archive has another branch of this store's history, as after failing back to a former bucket. */
  | 'diverged'
  /** The archive was written under this cluster's id, but has writes that this store does not have. */
  | 'copy'
  /** The archive was written under this cluster's id, but its manifest is unreadable. */
  | 'damaged'
  /**
   * Another store has been uploading while this one ran. One of the two started from a copy of the
   * other's directory.
   */
  | 'rival'
  | 'stranger';

/** The result of {@link judge}. */
export type Verdict =
  /** This process's cluster holds the archive's write lease, and may upload. */
  | { readonly kind: 'write' }
  /** This process may reacquire the archive's write lease, and append to its cluster's existing backups. */
  | { readonly kind: 'resume' }
  /**
   * This process may start a new timeline. Unless `isForced`, it must first revoke the write lease of the cluster that
   * uploaded last.
   */
  | { readonly kind: 'begin'; readonly start: Timeline['start']; readonly isForced: boolean }
  /** This process, which has no cluster yet, may bootstrap one from the archive. */
  | { readonly kind: 'restore' }
  /**
   * The process that uploaded last may still be running, and its lease on the archive lasts another `leftMs`. 0 means
   * that this process only waits for its own shards to catch up with a leader.
   */
  | { readonly kind: 'wait'; readonly leftMs: number }
  | { readonly kind: 'foreign'; readonly why: Foreign };

/** Decides from the archive's state whether a process may upload, may restore, must wait, or is refused. */
export function judge(state: ArchiveState, claimant: Claimant): Verdict {
  const { bootstrap } = claimant;
  const owner = state.newest?.owner;
  if (bootstrap === undefined) return afterWriter(state, claimant, SILENT_INTERVALS, { kind: 'restore' });
  const verdict =
    owner?.clusterId === bootstrap.clusterId
      ? judgeOwn(state, claimant)
      : judgeOther(state, claimant, bootstrap);
  const isRefused = verdict.kind === 'wait' || verdict.kind === 'foreign';
  return isRefused && state.isGranted ? { kind: 'begin', start: 'snapshots', isForced: true } : verdict;
}

/**
 * Decides whether a process may write to an archive whose newest backups carry its own cluster id. The id alone proves
 * nothing, since a store started from a copied data directory has it too.
 */
function judgeOwn(state: ArchiveState, claimant: Claimant): Verdict {
  const { manifest, damage } = state;
  const writer = writerOf(state);
  if (writer !== undefined && claimant.knowsRun(writer.runId)) return { kind: 'write' };
  if (damage !== undefined && !hasStopped(state, claimant)) return { kind: 'foreign', why: 'damaged' };
  const descends = manifest === undefined || claimant.descendsFrom(manifest.shards, manifest.isClosed);
  if (descends === false) return { kind: 'foreign', why: 'copy' };
  return afterWriter(state, claimant, SILENT_INTERVALS_OWN, descends ? { kind: 'resume' } : NOT_READY);
}

const NOT_READY: Verdict = { kind: 'wait', leftMs: 0 };

function judgeOther(
  state: ArchiveState,
  claimant: Claimant,
  bootstrap: NonNullable<Claimant['bootstrap']>,
): Verdict {
  const { archiveId, newest, manifest } = state;
  const { origin, ancestors = [], clusterId } = bootstrap;
  const claim = origin?.archiveId === archiveId ? origin.claim : undefined;
  const next = (newest?.number ?? 0) + 1;
  if (claim?.timeline === next) {
    const start = origin?.restored ?? 'empty';
    // Another member of the new cluster may already have revoked the previous uploader's lease, by storing a manifest
    // with the cluster id as its `runId`. That does not count as a change to the backup.
    const isUnchanged = (manifest?.number ?? 0) === claim.afterManifest || manifest?.runId === clusterId;
    if (isUnchanged || endsAt(manifest, start)) return { kind: 'begin', start, isForced: false };
  }
  const begin = { kind: 'begin', start: 'snapshots', isForced: false } as const;
  if (newest === undefined) return begin;
  if (newest.owner !== undefined && ancestors.includes(newest.owner.clusterId)) {
    // `holdfast recover` created this cluster from the one that uploaded last. That may have been a drill on a copied
    // directory, which must not take the archive while the original restarts. Forcing `renewals` above 0 makes this
    // cluster wait for the original's write lease to expire even after a clean close.
    const patient = { ...claimant, renewals: Math.max(1, claimant.renewals) };
    return manifest?.runId === clusterId ? begin : afterWriter(state, patient, SILENT_INTERVALS, begin);
  }
  // A restore, a rewind and `holdfast recover` all keep `hashSecret`, so an equal secret means related data. A store
  // restored with `backup.readOnly` never wrote to the archive, so nothing there supersedes it.
  const isReadOnlyCopy = origin?.archiveId === archiveId && claim === undefined;
  if (newest.hashSecret !== bootstrap.hashSecret || isReadOnlyCopy)
    return { kind: 'foreign', why: 'stranger' };
  // Related data need not be newer. The archive has only continued from this store if this store once wrote to it.
  return { kind: 'foreign', why: newest.formerOwners?.includes(clusterId) ? 'successor' : 'diverged' };
}

/** B5: returns why a store with this verdict must not start, if another cluster has continued its history. */
export function supersededBy(verdict: Verdict): 'successor' | 'diverged' | undefined {
  const why = verdict.kind === 'foreign' && verdict.why;
  return why === 'successor' || why === 'diverged' ? why : undefined;
}

/**
 * Returns `verdict` if the process that holds the archive's write lease has stopped, or has not renewed it for
 * `intervals` upload intervals. Otherwise the caller must wait, or is refused as a copy.
 */
function afterWriter(state: ArchiveState, claimant: Claimant, intervals: number, verdict: Verdict): Verdict {
  if (hasStopped(state, claimant)) return verdict;
  // A store with data that has watched another store renew the archive's write lease is a copy, and must not take over
  // when the original has an outage. One observed renewal is not proof, because a crashed predecessor's last request
  // can take effect late.
  if (claimant.bootstrap !== undefined && claimant.renewals > 1) return { kind: 'foreign', why: 'rival' };
  const { bootstrap, renewals, silentMs } = claimant;
  // A recovery drill, or a stray process that has seen a renewal, could be waiting during any deploy. Both
  // wait for the whole lease, so that they cannot take the archive from a store that is slow to restart.
  const awaitsRestart = bootstrap === undefined && renewals === 0 && hasClosed(state.manifest);
  const leaseMs = silenceLeftMs(state, silentMs, intervals);
  const leftMs = awaitsRestart ? Math.min(leaseMs, RESTART_MS_MAX - silentMs) : leaseMs;
  return leftMs > 0 ? { kind: 'wait', leftMs } : verdict;
}

function hasStopped(state: ArchiveState, { bootstrap, directoryId, knowsRun, renewals }: Claimant): boolean {
  const { manifest } = state;
  const writer = writerOf(state);
  if (writer === undefined) return true;
  // A store with `dir` keeps its data when it closes, as in every deploy. If an empty process restored the archive
  // meanwhile, that store would be refused at its next start.
  const mayRestart = renewals > 0 || (bootstrap === undefined && writer.directoryId !== undefined);
  if (hasClosed(manifest) && !mayRestart) return true;
  // The lease holder reports that it has long had no Raft leader for shard 0, so it is in a minority. The rest
  // of its cluster, or a cluster that `holdfast recover` made from it, need not wait for the lease to expire.
  if (
    bootstrap !== undefined &&
    manifest !== undefined &&
    manifest.leaderlessMs >= SILENT_INTERVALS * manifest.intervalMs
  )
    return true;
  // The lease holder must have stopped if it used the data directory that this process has now locked. It has also
  // stopped uploading for its old cluster if it is this process or a known peer in the new cluster:
  // `members.recover()` and `holdfast recover --peer` change the cluster id without a restart.
  return (directoryId !== undefined && writer.directoryId === directoryId) || knowsRun(writer.runId);
}

/** Whether the cluster that uploaded last closed cleanly, and no other cluster has taken its write lease since. */
export function hasClosed(manifest: StoredManifest | undefined): manifest is StoredManifest {
  return manifest?.isClosed === true && manifest.renewedAtMs === undefined;
}

/** Returns the time left until the archive's write lease expires, given that it was last renewed `silentMs` ago. */
export function silenceLeftMs(
  state: Pick<ArchiveState, 'newest' | 'manifest'>,
  silentMs: number,
  intervals = SILENT_INTERVALS,
): number {
  const writer = writerOf(state);
  return writer === undefined ? 0 : Math.max(0, intervals * writer.intervalMs + CLOCK_STEP_MS - silentMs);
}

/** Returns the process that last acquired or renewed the write lease. Undefined if the archive is empty or rewound. */
export function writerOf({
  newest,
  manifest,
}: Pick<ArchiveState, 'newest' | 'manifest'>): Writer | undefined {
  return newest?.owner && (manifest ?? newest.owner);
}

/**
 * Whether the cluster has closed and `start` covers everything it archived. Every closing peer stores a final manifest,
 * some of them late, so a newer manifest does not always mean newer writes.
 */
function endsAt(manifest: StoredManifest | undefined, start: Timeline['start']): boolean {
  if (!hasClosed(manifest) || typeof start === 'string') return false;
  // The restore skipped the closed cluster's backups, because some shard had never uploaded a snapshot. Their entry ids
  // are not comparable with `start.points`, so check instead that some shard still has nothing archived.
  if (start.skippedTimeline !== undefined)
    return manifest.shards.some(({ archived }) => archived.index === 0);
  return manifest.shards.every(({ archived }, shard) => {
    const end = start.points[shard]?.end;
    return end !== undefined && compareEntryIds(archived, end) <= 0;
  });
}

/**
 * Returns the id that an operator passes to `holdfast backups take-over --cluster` to let a cluster upload.
 *
 * Copies of a data directory share a cluster id. So if the newest backups already carry `clusterId`, it is hashed with
 * `newest.number`, which increases with every restore, rewind or takeover. Re-running an old command then cannot
 * authorize a later copy. The archive has no list of valid clusters, so check digits catch typos.
 */
export function grantIdOf(state: Pick<ArchiveState, 'newest'>, clusterId: string): string {
  if (state.newest?.owner?.clusterId !== clusterId) return withCheckDigits(clusterId);
  return withCheckDigits(sha256(`${clusterId}/${state.newest.number}`));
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

/**
 * Whether a shard continues the history that a manifest describes. A copy that has run independently has a different
 * first entry in the same term, or never reached that term.
 *
 * @param term - The highest term that the shard has reached. A power failure can lose entries, but not the stored term.
 */
export function descends(
  history: LogHistory,
  term: Term,
  progress: ShardProgress,
  isClosed: boolean,
): boolean {
  const { applied } = progress;
  return applied.term <= term && !hasRivalTerm(history, applied) && hasRequired(history, progress, isClosed);
}

/**
 * Whether a history includes the writes that a manifest requires.
 *
 * After a power failure (P3) or a lost majority (L6), a shard may be missing the most recent writes, but none up to
 * `progress.due`, which was already committed one manifest earlier. If the writer itself lost that entry, and went on
 * in a later term, it is enough to have the start of that term.
 */
export function hasRequired(history: LogHistory, progress: ShardProgress, isClosed: boolean): boolean {
  const { applied } = progress;
  const required = requiredEntryId(progress, isClosed);
  if (includes(history, required)) return true;
  return required.term < applied.term && includes(history, { ...applied, index: 0 });
}

/**
 * Returns the entry that a store must have to continue after a manifest. After a clean close that is the last
 * committed entry; after a crash it is the older `due`, because a crash may lose the most recent writes.
 */
export function requiredEntryId({ applied, due }: ShardProgress, isClosed: boolean): HistoryPoint {
  return isClosed ? applied : due;
}
