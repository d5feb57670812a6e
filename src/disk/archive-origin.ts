/** What a bootstrap record says about the archive from which its cluster has started (rules B1 to B11). */
import { boolean, count, listOf, objectOf, optional } from '../base/json-shape.ts';
import type { EntryId, LogIndex, Term } from '../raft/types.ts';
import { ENTRY_ID } from './entry-id-shape.ts';

/** A state of one shard in an archive. */
export interface RestorePoint {
  readonly timeline: number;
  /** The end of an object of that timeline, or its start. Each object names the one before it, so this selects one chain. */
  readonly end: EntryId;
  /** The last entry of the state. It is before `end` if the state is in the middle of an object. */
  readonly index: LogIndex;
}

/** The beginning of a timeline that continues an earlier one. */
export interface RestoredStart {
  /** By shard. */
  readonly points: readonly RestorePoint[];
  /** The first term of a generation that the archive has not used. */
  readonly term: Term;
  /** The newest timeline, if the points are in an earlier one because it never had its first snapshots (rule B6). */
  readonly skippedTimeline?: number | undefined;
  /** Set if the previous cluster closed cleanly, and the points include its last writes (rule B8). */
  readonly isComplete?: boolean | undefined;
}

/** The shape of a {@link RestoredStart}, in a bootstrap record or in a timeline. */
export const RESTORED_START = objectOf<RestoredStart>({
  points: listOf(objectOf<RestorePoint>({ timeline: count, end: ENTRY_ID, index: count })),
  term: count,
  skippedTimeline: optional(count),
  isComplete: optional(boolean),
});

/** The archive's state when the cluster was bootstrapped. */
export interface ArchiveOrigin {
  readonly archiveId: string;
  /** Missing if the archive was empty. */
  readonly restored?: RestoredStart;
  /**
   * The number of the timeline that the cluster begins, and the newest status of the previous owner. Missing with
   * `backup.readOnly`, so that such a cluster never takes the archive, even if the option is removed later.
   */
  readonly claim?: { readonly timeline: number; readonly afterManifest: number };
}

/** Returns the entry id of the snapshot with which the log of a restored shard begins. No entry has this index or this term. */
export function restoredEntryId({ points, term }: RestoredStart, shard: number): EntryId {
  return { index: (points[shard]?.index ?? 0) + 1, term };
}
