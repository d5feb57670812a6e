/** The "Backup" figure of a store on one machine. */
import { expect, test } from 'vitest';
import { backupOf } from '../../src/console/page/cluster/backup-label.ts';
import type { ClusterView } from '../../src/console/protocol.ts';

test.each([
  ['Pending', 'no upload confirmed yet', {}],
  ['On', 'lag 0 s', { lagMs: 0 }],
  ['Failing', 'do not rely on the archive', { lagMs: 0, error: { message: 'gone' } }],
])('a backup is labelled %s: %s', (text, note, backup) => {
  const view = { backup, peers: [{ status: { shards: [{}] } }] } as unknown as ClusterView;
  expect(backupOf(view)).toMatchObject({ text, note });
});
