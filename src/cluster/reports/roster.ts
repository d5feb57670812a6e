import { zeroId } from '../../net/handshake.js';
import { type Member, memberOf } from '../../raft/configuration.js';
import { type DiskWait, diskStallOf } from '../../status/disk-stall.js';
import type { KnownMembers, KnownProcess } from '../members/known-members.js';
import type { Membership } from '../members/membership.js';
import type { Mesh } from '../members/mesh.js';
import type { PeerInfo } from '../protocol.js';
import type { Network } from '../transport.js';
import { RespPorts } from './resp-ports.js';

/** Dependencies of a {@link Roster}. */
export interface RosterDeps {
  /** Returns this process. Its address can change. */
  readonly self: () => Member;
  readonly isReplica: boolean;
  /** Whether another process holds the lock on the data directory. */
  readonly isStandby: boolean;
  readonly connected: Network['connected'];
  readonly membership: Pick<Membership, 'clusterId' | 'helloOf'>;
  readonly known: KnownMembers;
  readonly mesh: Pick<Mesh, 'isOnlyReachedByOthers'>;
  /** Returns why the last connection to a name has failed. */
  readonly errorOf: (name: string) => string | undefined;
  readonly onChange: (peers: readonly PeerInfo[]) => void;
}

/** Builds the list of members and other running processes that the application sees in the status and in events. */
export class Roster {
  readonly respPorts = new RespPorts();
  readonly #deps: RosterDeps;
  #announced = '';
  #diskStall: PeerInfo['diskStall'];

  constructor(deps: RosterDeps) {
    this.#deps = deps;
  }

  /** W8: this process and those waiting for its directory lock. Undefined if none is waiting. */
  get processes(): PeerInfo['processes'] {
    const { self, connected } = this.#deps;
    const others = [...connected.values()].flatMap(({ waiting }) =>
      waiting?.active === self().id ? { pid: waiting.pid, hasLock: false } : [],
    );
    return others.length === 0 ? undefined : [{ pid: process.pid, hasLock: true }, ...others];
  }

  /** Records what the log writes of this process are waiting for. */
  setDiskWait(wait: DiskWait | undefined): void {
    if (diskStallOf(wait) === this.#diskStall) return;
    this.#diskStall = diskStallOf(wait);
    this.announce();
  }

  list(): PeerInfo[] {
    const { self, isReplica, isStandby, connected, membership, known, mesh, errorOf } = this.#deps;
    const others = [...connected.values()].map((peer) =>
      withTraits(memberOf(peer), {
        clusterId: membership.helloOf(peer.id)?.clusterId,
        isReplica: peer.peerKind === 'replica',
        isStandby: peer.waiting !== undefined,
        processes: peer.processes,
        diskStall: diskStallOf(peer.diskWait),
      }),
    );
    const own = withTraits(self(), {
      clusterId: membership.clusterId,
      isReplica,
      isStandby,
      processes: this.processes,
      diskStall: this.#diskStall,
    });
    const described = known.describe([own, ...others], errorOf).map((peer): PeerInfo => {
      return mesh.isOnlyReachedByOthers(peer.id) ? { ...peer, isReachedByOthers: true } : peer;
    });
    return this.respPorts.addTo(described);
  }

  /** Calls `onChange` if the list differs from the last announced one. */
  announce(): void {
    const peers = this.list();
    const text = JSON.stringify(peers);
    if (text !== this.#announced) this.#deps.onChange(peers);
    this.#announced = text;
  }
}

interface Traits
  extends Pick<RosterDeps, 'isReplica' | 'isStandby'>,
    Pick<PeerInfo, 'processes' | 'diskStall'> {
  readonly clusterId: string | undefined;
}

function withTraits(
  member: Member,
  { clusterId, isReplica, isStandby, processes, diskStall }: Traits,
): KnownProcess {
  return {
    ...member,
    ...(clusterId === zeroId && { isEmpty: true }),
    ...(isReplica && { isReplica }),
    ...(isStandby && { isStandby }),
    ...(processes && { processes }),
    ...(diskStall && { diskStall }),
  };
}
