/** The settings of a process while another process holds its directory's lock (rule W1). */
import { randomBytes } from 'node:crypto';
import type { StoredIdentity } from '../../disk/identity.js';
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
    // A persistent cluster never recovers by roll call, which a replica without `dir` would otherwise expect.
    recovery: 'manual',
    // A sole voter is unreachable during every take-over. Calls should wait out that failover even with `failFast`.
    failFast: settings.failFast && members.length > 1,
  };
}
