/** How a process takes part in the cluster while another one has the lock of its directory (rule W1). */
import { randomBytes } from 'node:crypto';
import type { StoredIdentity } from '../../log/identity.js';
import type { WorkerSettings } from '../../options/open.js';

/**
 * Returns the settings of a replica without files and without an address. Unlike other replicas, it keeps the default of
 * `readLeases` that a member has, because it runs the same application.
 */
export function replicaSettingsOf(settings: WorkerSettings, { members }: StoredIdentity): WorkerSettings {
  // Process ids repeat between containers, so the name also has a random part.
  const name = `${settings.self.name}-${process.pid}-${randomBytes(2).toString('hex')}`;
  return {
    ...settings,
    self: { name, address: '' },
    role: 'replica',
    dir: undefined,
    listen: undefined,
    // Its cluster has directories, and so no roll call. A replica without `dir` would otherwise expect one.
    recovery: 'manual',
    // The only voter is unreachable during each take-over. That is a failover, which calls wait for even with `failFast`.
    failFast: settings.failFast && members.length > 1,
  };
}
