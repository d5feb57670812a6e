import { type Hello, zeroId } from '../../net/handshake.ts';
import type { Link } from '../../net/link.ts';
import { type Member, memberOf } from '../../raft/configuration.ts';
import type { MemberId } from '../../raft/types.ts';
import { type DiskWait, diskStallOf } from '../../status/disk-stall.ts';
import type { RespPort } from '../../status/status.ts';
import type { KnownMembers, KnownProcess } from '../members/known-members.ts';
import type { Membership } from '../members/membership.ts';
import type { Mesh } from '../members/mesh.ts';
import type { PeerInfo, WorkerSetup } from '../protocol.ts';
import type { Network, Report } from '../transport.ts';
import { RespPorts } from './resp-ports.ts';

/** Dependencies of a {@link Roster}. */
export interface RosterDeps extends Pick<Network, 'connected'> {
  readonly run: { readonly setup: WorkerSetup; readonly membership: Membership };
  readonly sockets: { readonly link: Pick<Link, 'lastErrors'> | undefined };
  readonly listed: { readonly self: Member };
  readonly known: KnownMembers;
  readonly mesh: Mesh;
}

/** Builds the list of members and other running processes that the application sees in the status and in events. */
export class Roster {
  /** The address of this process's RESP server. */
  resp: RespPort | undefined;
  readonly #respPorts = new RespPorts();
  readonly #deps: RosterDeps;
  /** What the log writes of this process were waiting for at its last report. */
  diskWait: DiskWait | undefined;
  /** S5: how many processes were waiting for this process's directory lock at the last check, connected or not. */
  liveStandbys = 0;

  constructor(deps: RosterDeps) {
    this.#deps = deps;
  }

  /** W8: this process and those waiting for its directory lock. Undefined if none is waiting. */
  get processes(): PeerInfo['processes'] {
    const { run, listed, connected } = this.#deps;
    const others = [...connected.values()].flatMap(({ waiting }) =>
      waiting?.active === listed.self.id ? { pid: waiting.pid, hasLock: false } : [],
    );
    return others.length === 0 ? undefined : [{ pid: run.setup.pid, hasLock: true }, ...others];
  }

  /** S5: whether a member's directory has more standbys than are connected to this process, as when one is paused. */
  get hasAbsentStandby(): boolean {
    const peers = [...this.#deps.connected.values()];
    const isMissingOne = (member: MemberId, liveStandbys = 0) =>
      peers.filter(({ waiting }) => waiting?.active === member).length < liveStandbys;
    if (isMissingOne(this.#deps.listed.self.id, this.liveStandbys)) return true;
    return peers.some(({ id, report }) => isMissingOne(id, report?.liveStandbys));
  }

  list(): PeerInfo[] {
    const { run, sockets, listed, connected, known, mesh } = this.#deps;
    const others = [...connected.values()].map((peer) =>
      processOf(peer, peer.waiting !== undefined, peer.report),
    );
    const self = {
      ...listed.self,
      clusterId: run.membership.clusterId,
      peerKind: run.setup.settings.peerKind,
    };
    const own = processOf(self, run.setup.standbyOf !== undefined, this);
    const errorOf = (name: string) => sockets.link?.lastErrors().get(name);
    const described = known.describe([own, ...others], errorOf).map((peer): PeerInfo => {
      return mesh.isOnlyReachedByOthers(peer.id) ? { ...peer, isReachedByOthers: true } : peer;
    });
    const portOf = (id: MemberId) => (id === self.id ? this.resp : connected.get(id)?.report?.resp);
    return this.#respPorts.addTo(described, portOf);
  }
}

function processOf(
  process: Member & Pick<Hello, 'clusterId' | 'peerKind'>,
  isStandby: boolean,
  { processes, diskWait }: Pick<Report, 'processes' | 'diskWait'> = {},
): KnownProcess {
  const diskStall = diskStallOf(diskWait);
  return {
    ...memberOf(process),
    ...(process.clusterId === zeroId && { isEmpty: true }),
    ...(process.peerKind === 'replica' && { isReplica: true }),
    ...(isStandby && { isStandby }),
    ...(processes && { processes }),
    ...(diskStall && { diskStall }),
  };
}
