import { randomBytes } from 'node:crypto';
import type { Hello } from '../../src/net/handshake.ts';

/**
 * Returns the identity of the process with this member id and name (1 = a, 2 = b, ...), with a new run id.
 */
export function helloOf(id: number, fields: Partial<Hello> = {}): Hello {
  return {
    clusterId: '0'.repeat(32),
    name: String.fromCharCode('a'.charCodeAt(0) + id - 1),
    address: '',
    incarnation: incarnationOf(id),
    runId: randomBytes(16).toString('hex'),
    versions: { oldest: 1, newest: 1 },
    clusterVersion: 0,
    shards: 1,
    peerKind: 'member',
    lostData: false,
    peersDigest: 'peers',
    limits: { hashMaxListpackEntries: 512 },
    ...fields,
  };
}

/** Returns an incarnation with this member id. */
export function incarnationOf(id: number): string {
  return id.toString(16).padStart(12, '0').padEnd(32, '0');
}
