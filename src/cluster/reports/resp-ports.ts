/** The ports for Redis clients that the processes have reported. They are not in the log, because a restart can change them. */

import { formatAddress, isAnyAddress, parseAddress } from '../../net/address.js';
import type { MemberId } from '../../raft/types.js';
import type { RespPort } from '../../status/status.js';
import type { PeerInfo } from '../protocol.js';

type Process = Pick<PeerInfo, 'id' | 'name'>;

/**
 * A discovered process can open its port before it knows its own address, so it reports a port on all addresses as such.
 * Returns that port at the host of the process, or undefined while the host is unknown.
 */
function reachablePort(resp: RespPort, { address }: PeerInfo): RespPort | undefined {
  const { host, port } = parseAddress(resp.address);
  if (!isAnyAddress(host)) return resp;
  if (address === '') return undefined;
  return { ...resp, address: formatAddress({ host: parseAddress(address).host, port }) };
}

/** The ports for Redis clients of this process and of the others, as far as they have reported them. */
export class RespPorts {
  readonly #open = new Map<MemberId, RespPort>();
  /** By name. Remains when a member is disconnected. */
  readonly #last = new Map<string, RespPort>();

  /** Returns the port of this process, or of a connected one. */
  of(id: MemberId): RespPort | undefined {
    return this.#open.get(id);
  }

  /** Records the port of a process. Returns whether it has changed. */
  set({ id, name }: Process, resp: RespPort | undefined): boolean {
    const before = this.#open.get(id);
    if (resp === undefined) return this.#open.delete(id);
    this.#open.set(id, resp);
    this.#last.set(name, resp);
    return before?.address !== resp.address || before.isTls !== resp.isTls;
  }

  /** A process is no longer connected. */
  down(id: MemberId): void {
    this.#open.delete(id);
  }

  /** Returns `peers`, the members and all connected processes, with their ports. Forgets the ports of all other names. */
  addTo(peers: readonly PeerInfo[]): PeerInfo[] {
    for (const name of this.#last.keys())
      if (peers.every((peer) => peer.name !== name)) this.#last.delete(name);
    return peers.map((peer) => {
      const reported = peer.up ? this.#open.get(peer.id) : this.#last.get(peer.name);
      const resp = reported && reachablePort(reported, peer);
      return resp === undefined ? peer : { ...peer, resp };
    });
  }
}
