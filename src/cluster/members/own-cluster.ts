/**
 * Decides whether a cluster that an empty process has met is the one that its option `peers` describes (rule I5).
 *
 * The secret does not prove that, because two applications can share it. Neither does a connection, because platforms
 * reuse addresses: our list can still contain an address that now belongs to another application, and the list of that
 * application can still contain ours.
 */
import type { LinkTarget } from '../../net/link-targets.js';
import type { Member } from '../../raft/configuration.js';
import type { Milliseconds } from '../../raft/types.js';
import type { PeerList } from '../discovery/peer-list.js';
import type { ConnectedPeer } from '../transport.js';

/**
 * - `own`: the process may join the cluster.
 * - `undecided`: it may not join yet, but must not bootstrap a second cluster either.
 * - `foreign`: the cluster belongs to another application, as far as the process can tell.
 */
export type Relation = 'own' | 'undecided' | 'foreign';

/** The options of the empty process. */
export interface Applicant {
  readonly list: PeerList;
  readonly listLagMs: Milliseconds;
  readonly isReplica: boolean;
  /** Whether it accepts connections. */
  readonly listens: boolean;
}

/** A cluster, as seen through its connected processes. */
export interface MetCluster {
  readonly processes: readonly ConnectedPeer[];
  /** Whether one of them has the same option `peers` as the applicant. All functions count as the same. */
  readonly hasSamePeers: boolean;
}

/** Whether a target refers to this process, and not just to another one with its name. */
export function refersTo(target: LinkTarget, process: Member): boolean {
  const isSameId = process.id !== 0 && target.id === process.id;
  return target.name === process.name && (isSameId || target.address === process.address);
}

/** What an empty process knows about one cluster. The getters are public so that the simulator can break each one on purpose. */
export class Evidence {
  readonly #applicant: Applicant;
  readonly #cluster: MetCluster;
  /** The list without the applicant itself. */
  readonly #others: readonly LinkTarget[];

  constructor(applicant: Applicant, cluster: MetCluster) {
    const { list } = applicant;
    this.#applicant = applicant;
    this.#cluster = cluster;
    this.#others = list.targets().filter(({ address }) => address !== list.ownAddress);
  }

  get relation(): Relation {
    if (this.#isOwn) return 'own';
    const { processes } = this.#cluster;
    // `listsUs` is undefined until the first report of a process arrives.
    const mayBeOwn = processes.some(({ listsUs }) => listsUs === undefined || (listsUs && this.hasSamePeers));
    return mayBeOwn ? 'undecided' : 'foreign';
  }

  get #isOwn(): boolean {
    if (this.isCurrent) return this.overlaps || (this.isMutual && (this.hasSamePeers || this.#isAlone));
    // Each listed address of this cluster may be left over from a process of our own that has exited. Waiting for
    // `listLagMs` would settle that, but would delay every rollout that closely follows another. So all other signs must
    // agree instead. A replica is never listed, and has to do without that sign.
    return this.hasSamePeers && this.overlaps && (this.isMutual || this.#applicant.isReplica);
  }

  get hasSamePeers(): boolean {
    return this.#cluster.hasSamePeers;
  }

  /**
   * Whether our list means this cluster, rather than the previous owner of an address. An answer is at most `listLagMs`
   * old (rule M5), so that holds for a process which had its address even earlier. A fixed list never catches up.
   */
  get isCurrent(): boolean {
    const { list, listLagMs } = this.#applicant;
    if (list.constant !== undefined) return true;
    const { addresses = [], askedAtMs = 0 } = list.answer ?? {};
    return addresses.some((address) => {
      const found = list.processAt(address);
      if (found === undefined || askedAtMs - found.startedAtMs < listLagMs) return false;
      return this.#cluster.processes.some(({ id }) => id === found.id);
    });
  }

  /** Whether we list a process of the cluster, and that process lists us. */
  get isMutual(): boolean {
    return this.#cluster.processes.some((process) => {
      // A discovered cluster lists whoever runs at an address, so only a named one can mean us by name.
      const isNamed = process.listing !== undefined && process.listing.voters === undefined;
      return process.listsUs && (this.#isAlone ? isNamed : this.#lists(process));
    });
  }

  /** A named process that is alone in `peers` can only be found by its cluster, for example after `holdfast members add`. */
  get #isAlone(): boolean {
    return this.#applicant.list.fixed !== undefined && this.#others.length === 0;
  }

  /**
   * Whether our list contains most members of the cluster. Replicas and named peers may list only some of the members, so
   * for them it is also enough that most of their list belongs to the cluster. One reused address among several is neither.
   */
  get overlaps(): boolean {
    const { list, isReplica } = this.#applicant;
    const { processes } = this.#cluster;
    const otherAddresses = list.answer?.addresses.filter((address) => address !== list.ownAddress) ?? [];
    return processes.some(({ members: reported }) => {
      const members = reported?.members.filter(({ address }) => address !== list.ownAddress) ?? [];
      const known = [...members, ...processes];
      const inCluster = this.#others.filter((target) => known.some((one) => this.#leadsTo(target, one)));
      const isMostOfList = 2 * inCluster.length > otherAddresses.length;
      if (isMostOfList && (isReplica || list.fixed !== undefined)) return true;
      const listed = members.filter((member) => this.#lists(member)).length;
      // Without names, one reused address is all it takes to list "most members" of a single store.
      const isEnough = listed > 1 || list.fixed !== undefined || isMostOfList || this.isMutual;
      return 2 * listed > members.length && isEnough;
    });
  }

  #lists(process: Member): boolean {
    return this.#others.some((target) => this.#leadsTo(target, process));
  }

  /**
   * A process that accepts no connections has dialed each connected process at its listed address. That address can
   * differ from the one that the process states, for example behind NAT.
   */
  #leadsTo(target: LinkTarget, process: Member): boolean {
    if (refersTo(target, process)) return true;
    const isConnected = this.#cluster.processes.some(({ id }) => id === process.id);
    return !this.#applicant.listens && isConnected && target.name === process.name;
  }
}
