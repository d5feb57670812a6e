/**
 * Decides whether a cluster that a new process has contacted is the one that its `peers` option describes (rule I5).
 *
 * The secret does not prove that, because two applications can share it. Neither does a connection, because platforms
 * reuse addresses: our peer list can still contain an address that now belongs to another application, and that
 * application's list can still contain ours.
 */
import type { LinkTarget } from '../../net/link-targets.ts';
import type { Member } from '../../raft/configuration.ts';
import type { MemberId, Milliseconds } from '../../raft/types.ts';
import type { PeerList } from '../discovery/peer-list.ts';
import type { ConnectedPeer } from '../transport.ts';

/**
 * - `own`: the process may join the cluster.
 * - `undecided`: it may not join yet, but must not bootstrap a second cluster either.
 * - `foreign`: the cluster belongs to another application, as far as the process can tell.
 */
export type Relation = 'own' | 'undecided' | 'foreign';

/** The options of the process that wants to join a cluster. */
export interface Applicant {
  readonly id: MemberId;
  readonly list: PeerList;
  readonly listLagMs: Milliseconds;
  readonly isReplica: boolean;
  /** Whether the process accepts incoming connections. */
  readonly listens: boolean;
}

/** A cluster, as seen through its connected processes. */
export interface MetCluster {
  readonly processes: readonly ConnectedPeer[];
  /**
   * Whether one of `processes` has the same `peers` option as the process that wants to join. Any two functions count
   * as equal.
   */
  readonly hasSamePeers: boolean;
}

/** Whether a target refers to this process, and not just to another one with its name. */
export function refersTo(target: LinkTarget, process: Member): boolean {
  const isSameId = process.id !== 0 && target.id === process.id;
  return target.name === process.name && (isSameId || target.address === process.address);
}

/**
 * What a process that wants to join knows about one cluster. The getters are public so that the simulator can inject a
 * bug into each one.
 */
export class Evidence {
  readonly #applicant: Applicant;
  readonly #cluster: MetCluster;
  /** The peer list without the joining process itself. */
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
    const mayBeOwn = processes.some((one) => !one.report || (this.#isListedBy(one) && this.hasSamePeers));
    return mayBeOwn ? 'undecided' : 'foreign';
  }

  get #isOwn(): boolean {
    if (this.isCurrent) return this.overlaps || (this.isMutual && (this.hasSamePeers || this.#isAlone));
    // Every address of this cluster in our peer list may be a stale entry for one of our own processes that has exited.
    // Waiting for `listLagMs` would settle that, but would delay every rollout that closely follows another. So require
    // three other signs instead: the same `peers` option, mostly the same addresses, and the cluster listing us in
    // return. Replicas are never listed, so they are exempt from the last.
    return this.hasSamePeers && this.overlaps && (this.isMutual || this.#applicant.isReplica);
  }

  get hasSamePeers(): boolean {
    return this.#cluster.hasSamePeers;
  }

  /**
   * Whether our peer list really refers to this cluster, rather than to the previous owner of an address. A lookup
   * result is at most `listLagMs` out of date (rule M5), so this holds if a process of the cluster has had its address
   * for longer than that. A fixed list is always taken as current, because waiting would not change it.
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

  /**
   * Whether our peer list contains a process of the cluster, and that process has us in its peer list or among its
   * members.
   */
  get isMutual(): boolean {
    return this.#cluster.processes.some((process) => {
      // If our `peers` option lists nobody else, the only evidence is that the other process lists us. That counts only
      // if it lists peers by name, because discovery lists whichever process happens to run at an address.
      const isNamed = process.listing !== undefined && process.listing.voters === undefined;
      return this.#isListedBy(process) && (this.#isAlone ? isNamed : this.#lists(process));
    });
  }

  /**
   * Whether `peers` is a named list that contains no other process. Such a process has nobody to dial, and must wait
   * for its cluster to dial it, for example after `holdfast members add`.
   */
  get #isAlone(): boolean {
    return this.#applicant.list.fixed !== undefined && this.#others.length === 0;
  }

  /**
   * Whether our peer list contains most members of the cluster. Replicas and named peers may list only some members, so
   * for them it is also enough that most of their list belongs to the cluster. One reused address among several
   * satisfies neither condition.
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
      // With discovery, a single match is not enough by itself: one stale address, now reused by an unrelated
      // single-member cluster, would count as a majority of that cluster's members.
      const isEnough = listed > 1 || list.fixed !== undefined || isMostOfList || this.isMutual;
      return 2 * listed > members.length && isEnough;
    });
  }

  #isListedBy({ report }: ConnectedPeer): boolean {
    return report?.listedEmpty?.includes(this.#applicant.id) === true;
  }

  #lists(process: Member): boolean {
    return this.#others.some((target) => this.#leadsTo(target, process));
  }

  /**
   * Whether the peer list entry `target` refers to `process`, which may advertise another spelling of that address. A probe
   * tells. If we accept no incoming connections, we dialed each connected process at its listed address, so a matching name
   * is enough.
   */
  #leadsTo(target: LinkTarget, process: Member): boolean {
    const found = this.#applicant.list.processAt(target.address);
    if (refersTo(target, process) || found?.id === process.id) return true;
    const isConnected = this.#cluster.processes.some(({ id }) => id === process.id);
    return !this.#applicant.listens && isConnected && target.name === process.name;
  }
}
