import type { ClusterView } from '../../protocol.ts';
import { period } from '../parts/format.ts';

/** Summarizes the backup of a store on one machine. */
export function backupOf({ backup, peers }: ClusterView): {
  text: string;
  note: string;
  tone?: 'warn' | 'bad';
} {
  const status = peers[0]?.status;
  // Only the active process uploads, and a standby may have been opened with different options.
  if (!status?.shards.length || status.isStandby) return { text: 'Unknown', note: 'no status yet' };
  if (backup === undefined) return { text: 'None', note: 'see the backup option', tone: 'warn' };
  // An idle store has no lag even if its whole archive is gone.
  if (backup.error !== undefined) return { text: 'Failing', note: 'do not rely on the archive', tone: 'bad' };
  const note = backup.lagMs === undefined ? 'no upload confirmed yet' : `lag ${period(backup.lagMs)}`;
  return backup.lagMs === undefined ? { text: 'Pending', note, tone: 'warn' } : { text: 'On', note };
}
