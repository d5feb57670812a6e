/** Where a store on one machine keeps its data, and whether it has a backup. */

import type { ClusterView, StorageView } from '../../protocol.ts';
import { Stat } from '../parts/controls.tsx';
import { size } from '../parts/format.ts';
import { Text } from '../parts/text.tsx';
import { live } from '../state/connection.ts';
import { useWatched } from '../state/watched.ts';
import { backupOf } from './backup-label.ts';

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
      {cluster.backup?.error && (
        <div class="path">
          <dt>Backup error</dt>
          <dd>
            <Text value={cluster.backup.error.message} isBlock />
          </dd>
        </div>
      )}
    </dl>
  );
}
