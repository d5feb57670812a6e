/** The settings of a process while another process holds its directory's lock (rule W1). */
import { randomBytes } from 'node:crypto';
import type { StoredIdentity } from '../../disk/identity.js';
import type { WorkerSettings } from '../../options/open.js';

/**
 * Returns the settings for running as an in-memory replica, with no listening address, while another process has the
 * directory lock. `readLeases` keeps a member's default rather than a replica's, because this process runs the same
 * application as the lock holder.
 */
export function replicaSettingsOf(settings: WorkerSettings, { members }: StoredIdentity): WorkerSettings {
  // Process ids repeat between containers, so the name also has a random part.
  const name = `${settings.self.name}-${process.pid}-${randomBytes(2).toString('hex')}`;
  return {
    ...settings,
    self: { name, address: '' },
    peerKind: 'replica',
    dir: undefined,
    listen: undefined,
    // A persistent cluster never resumes automatically after a majority loss, which a replica without `dir` would
    // otherwise expect.
    autoHeal: false,
    // A sole voter is unreachable whenever the directory lock changes hands. Calls should wait out that failover even
    // with `failFast`.
    failFast: settings.failFast && members.length > 1,
  };
}
