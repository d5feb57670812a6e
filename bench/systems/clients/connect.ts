/** Selects the client of a system. */
import type { Client, Connection } from './client.js';

/**
 * Connects to a store. Loads only that system's package, so that other clients don't inflate memory usage.
 */
export async function connect(connection: Connection): Promise<Client> {
  switch (connection.kind) {
    case 'holdfast':
      return (await import('./holdfast.js')).openPeer(connection.options, connection.usesIoredis);
    case 'sentinel':
      return (await import('./redis.js')).connectToPrimary(connection);
    case 'server':
      return (await import('./redis.js')).connectToServer(connection);
    case 'sqlite':
      return (await import('./sqlite.js')).openDatabase(connection);
    case 'cluster':
      return (await import('./redis.js')).connectToCluster(connection);
    case 'etcd':
      return (await import('./etcd.js')).connectToMember(connection);
  }
}
