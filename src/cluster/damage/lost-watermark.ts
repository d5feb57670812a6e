/**
 * Lets a standby take over a log whose watermark was damaged just before the active process died (rule S12). The
 * watermark only proves that the log is not too short, and the entries that the standby has applied prove that too.
 */
import { onLogFiles } from '../../disk/disk-errors.ts';
import { unlessCorrupt } from '../../disk/durable-file.ts';
import { hasRescue, readIdentity, shardDirectory } from '../../disk/identity.ts';
import { readWatermark } from '../../disk/log-file.ts';
import { native } from '../../native/addon.ts';
import type { EntryId } from '../../raft/types.ts';
import { readSalvage } from './log-salvage.ts';

/**
 * Rewrites the log of a shard with a new watermark, if it has none and reaches `applied` without any other damage. In all
 * other cases, opening the log reports the damage. The caller must hold the lock of `dir`.
 */
export async function replaceLostWatermark(dir: string, shard: number, applied: EntryId): Promise<void> {
  const folder = shardDirectory(dir, shard);
  if (unlessCorrupt(() => readWatermark(folder)) !== undefined || hasRescue(dir)) return;
  const identity = unlessCorrupt(() => readIdentity(dir));
  // A member of a cluster may have acknowledged later entries, and can repair itself from its peers (rule C10).
  if (identity?.members.length !== 1) return;
  const location = { dir: folder, shard, clusterId: identity.bootstrap.logId };
  // The promotion checks the snapshot itself, and replaces a damaged one from memory (rule S9).
  const salvaged = await readSalvage(location, undefined, async () => true);
  if (salvaged?.missingBytes !== 0 || salvaged.entries.termAt(applied.index) !== applied.term) return;
  onLogFiles(() => native.logWriteSalvage(location, salvaged.entries.native));
}
