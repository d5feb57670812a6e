import type { ConnectedPeer, Report } from '../../src/cluster/transport.ts';

/** Returns a row for the table of connected processes, with only the fields that a test needs. */
export function rowOf(
  id: number,
  report?: Partial<Report>,
  fields: Partial<ConnectedPeer> = {},
): ConnectedPeer {
  return { id, peerKind: 'member', sinceMs: 0, report, ...fields } as ConnectedPeer;
}
