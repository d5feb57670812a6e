/** Selects the client of a system. */
import type { Client, Connection } from './client.ts';

/**
 * Connects to a store. Loads only that system's package, so that other clients don't inflate memory usage.
 */
export async function connect(connection: Connection): Promise<Client> {
  switch (connection.kind) {
    case 'holdfast':
      return (await import('./holdfast.ts')).openPeer(connection.options, connection.usesIoredis);
    case 'sentinel':
      return (await import('./redis.ts')).connectToPrimary(connection);
    case 'server':
      return (await import('./redis.ts')).connectToServer(connection);
    case 'sqlite':
      return (await import('./sqlite.ts')).openDatabase(connection);
    case 'cluster':
      return (await import('./redis.ts')).connectToCluster(connection);
    case 'etcd':
      return (await import('./etcd.ts')).connectToMember(connection);
  }
}
