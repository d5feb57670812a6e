import { zeroId } from '../../net/handshake.js';
import { type Member, memberOf } from '../../raft/configuration.js';
import type { KnownMembers } from '../members/known-members.js';
import type { Membership } from '../members/membership.js';
import type { PeerInfo } from '../protocol.js';
import type { Network } from '../transport.js';
import { RespPorts } from './resp-ports.js';

/** Dependencies of a {@link Roster}. */
export interface RosterDeps {
  /** Returns this process. Its address can change. */
  readonly self: () => Member;
  readonly isReplica: boolean;
  readonly connected: Network['connected'];
  readonly membership: Pick<Membership, 'clusterId' | 'helloOf'>;
  readonly known: KnownMembers;
  /** Returns why the last connection to a name has failed. */
  readonly errorOf: (name: string) => string | undefined;
  readonly onChange: (peers: readonly PeerInfo[]) => void;
}

/** The members and the other running processes, as the status and the events of the application show them. */
export class Roster {
  readonly respPorts = new RespPorts();
  readonly #deps: RosterDeps;
  #announced = '';

  constructor(deps: RosterDeps) {
    this.#deps = deps;
  }

  list(): PeerInfo[] {
    const { self, isReplica, connected, membership, known, errorOf } = this.#deps;
    const others = [...connected.values()].map((peer) =>
      marked(memberOf(peer), peer.role === 'replica', membership.helloOf(peer.id)?.clusterId),
    );
    const processes = [marked(self(), isReplica, membership.clusterId), ...others];
    return this.respPorts.addTo(known.describe(processes, errorOf));
  }

  /** Calls `onChange` if the list differs from the last announced one. */
  announce(): void {
    const peers = this.list();
    const text = JSON.stringify(peers);
    if (text !== this.#announced) this.#deps.onChange(peers);
    this.#announced = text;
  }
}

function marked(process: Member, isReplica: boolean, clusterId: string | undefined) {
  return {
    ...process,
    ...(clusterId === zeroId && { isEmpty: true as const }),
    ...(isReplica && { isReplica }),
  };
}
