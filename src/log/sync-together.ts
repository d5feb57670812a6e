import { systemError } from '../base/system-error.js';
import { native } from '../native/addon.js';

/** A log with writes that are not durable yet. */
export interface UnsyncedLog {
  readonly fd: number;
  /** Ends the sync of the log. It calls `datasync`, which throws if the sync of `fd` has failed. */
  finish(datasync: () => void): void;
}

/**
 * Syncs the logs of several shards at the same time, so that their writes wait for the disk once instead of once for
 * each shard.
 *
 * The logs with an error finish first. Finishing another one can wait for disk space, and that wait syncs all unfinished
 * logs again. After a failed sync, the kernel can report success for data that it has dropped (section 2.11).
 */
export function syncTogether(logs: readonly UnsyncedLog[]): void {
  const errnos = native.syncFiles(logs.map(({ fd }) => fd));
  for (const [at, errno] of errnos.entries()) {
    if (errno === 0) continue;
    logs[at]?.finish(() => {
      throw systemError(errno, 'fdatasync');
    });
  }
  for (const [at, errno] of errnos.entries()) if (errno === 0) logs[at]?.finish(() => {});
}
