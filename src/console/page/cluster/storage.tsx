/** Where a store on one machine keeps its data, and whether it has a backup. */
import type { ClusterView, StorageView } from '../../protocol.js';
import { Stat, type Tone } from '../parts/controls.js';
import { period, size } from '../parts/format.js';
import { Text } from '../parts/text.js';
import { live } from '../state/connection.js';
import { useWatched } from '../state/watched.js';

function backupOf({ backup, peers }: ClusterView): { text: string; note: string; tone?: Tone } {
  const status = peers[0]?.status;
  // Only the active process uploads, and a standby may have been opened with different options.
  if (!status?.shards.length || status.isStandby) return { text: 'Unknown', note: 'no status yet' };
  if (backup === undefined) return { text: 'None', note: 'see the backup option', tone: 'warn' };
  const note = backup.lagMs === undefined ? 'no upload confirmed yet' : `lag ${period(backup.lagMs)}`;
  if (backup.error !== undefined) return { text: 'Failing', note, tone: 'bad' };
  return backup.lagMs === undefined ? { text: 'Pending', note, tone: 'warn' } : { text: 'On', note };
}

function Directory({ hasDir, dir, usedBytes, freeBytes }: StorageView) {
  if (!hasDir) {
    return (
      <Stat label="Directory" tone="warn" note="the data is in memory, not on disk">
        None
      </Stat>
    );
  }
  return (
    <>
      <div class="path">
        <dt>Directory</dt>
        <dd class={dir === undefined ? 'muted' : 'mono'}>
          {dir === undefined ? 'Shown only to users who may run CONFIG GET' : <Text value={dir} isBlock />}
        </dd>
      </div>
      <Stat label="Disk use" note={freeBytes === undefined ? '' : `${size(freeBytes)} free`}>
        {usedBytes === undefined ? 'Unknown' : size(usedBytes)}
      </Stat>
    </>
  );
}

/** Items for a `.stats` list. Renders nothing unless the store is on one machine. */
export function StorageStats(cluster: ClusterView) {
  if (cluster.storage === undefined) return null;
  const { text, ...backup } = backupOf(cluster);
  return (
    <>
      <Directory {...cluster.storage} />
      <Stat label="Backup" {...backup}>
        {text}
      </Stat>
    </>
  );
}

/** The same figures for the Keys screen, which is the first screen on one machine. */
export function StorageSummary() {
  const cluster = useWatched(live)?.cluster;
  if (cluster?.storage === undefined) return null;
  return (
    <dl class="stats storage">
      <StorageStats {...cluster} />
    </dl>
  );
}
