/** The RESP server addresses that processes have reported. They are not in the log, as a restart can change them. */

import { formatAddress, isAnyAddress, parseAddress } from '../../net/address.ts';
import type { MemberId } from '../../raft/types.ts';
import type { RespPort } from '../../status/status.ts';
import type { PeerInfo } from '../protocol.ts';

/**
 * A discovered process can start its RESP server before it knows its own address, so it may report a wildcard host such
 * as `0.0.0.0`. Replaces the wildcard with the process's host. Returns undefined while that host is unknown.
 */
function reachablePort(resp: RespPort, { address }: PeerInfo): RespPort | undefined {
  const { host, port } = parseAddress(resp.address);
  if (!isAnyAddress(host)) return resp;
  if (address === '') return undefined;
  return { ...resp, address: formatAddress({ host: parseAddress(address).host, port }) };
}

/** The RESP server addresses of this process and of the peers that have reported one. */
export class RespPorts {
  /** The last known address by peer name. Kept while a member is disconnected. */
  readonly #last = new Map<string, RespPort>();

  /** Returns `peers` (all members and connected processes) with their RESP addresses. Forgets all other names. */
  addTo(peers: readonly PeerInfo[], portOf: (id: MemberId) => RespPort | undefined): PeerInfo[] {
    for (const { id, name } of peers) {
      const resp = portOf(id);
      if (resp !== undefined) this.#last.set(name, resp);
    }
    for (const name of this.#last.keys())
      if (peers.every((peer) => peer.name !== name)) this.#last.delete(name);
    return peers.map((peer) => {
      const reported = peer.isConnected ? portOf(peer.id) : this.#last.get(peer.name);
      const resp = reported && reachablePort(reported, peer);
      return resp === undefined ? peer : { ...peer, resp };
    });
  }
}
