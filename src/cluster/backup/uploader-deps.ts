import type { CheckedBackupOptions } from '../../options/backup.ts';
import type { Milliseconds } from '../../raft/types.ts';
import type { ArchiveCalls, Sample } from '../archive/archive.ts';
import type { TaskDeps } from './task.ts';

/** The kinds of upload that are expensive in memory or time, so that a process limits their concurrency. */
export type Heavy = 'snapshot' | 'largeLog';

/** What all shards of a process share. */
export interface UploaderDeps extends TaskDeps {
  readonly archive: ArchiveCalls;
  readonly options: CheckedBackupOptions;
  /** Whether the process can afford one more upload of this kind now. */
  readonly hasRoomFor: (kind: Heavy) => boolean;
  /**
   * Whether the exclusive right to write to the archive may have passed to another store, so that no upload may begin.
   */
  readonly isInDoubt: () => boolean;
  /** B6: how often the leader checks that its shard can be restored, and how much it downloads for that. */
  readonly audit: Omit<Sample, 'seed'> & { readonly everyMs: Milliseconds };
  /** Called when the archive has entries that this shard has lost. */
  readonly onFork: (message: string) => void;
}
