import type { ArchiveCalls, Sample } from '../../archive/archive.js';
import type { CheckedBackupOptions } from '../../archive/options.js';
import type { Milliseconds } from '../../raft/types.js';

/** The uploads that need much memory or time, so that a process runs only a few of them at once. */
export type Heavy = 'snapshot' | 'largeLog';

/** What all shards of a process share. */
export interface UploaderDeps {
  readonly archive: ArchiveCalls;
  readonly options: CheckedBackupOptions;
  /** Whether the process can afford one more upload of this kind now. */
  readonly hasRoomFor: (kind: Heavy) => boolean;
  /** Whether the lease of the archive may have passed to another store, so that no upload may begin. */
  readonly isInDoubt: () => boolean;
  /** B6: how often the leader checks that its shard can be restored, and how much it downloads for that. */
  readonly audit: Omit<Sample, 'seed'> & { readonly everyMs: Milliseconds };
  /** The archive has entries that this shard has lost. */
  readonly onFork: (message: string) => void;
  /** An upload has ended, so the next step may be possible. */
  readonly onChange: () => void;
}
