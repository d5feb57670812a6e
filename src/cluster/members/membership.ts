/**
 * Decides which processes belong to the cluster, bootstraps it, and admits new processes (rules I1 to I6, C4).
 *
 * A cluster is bootstrapped once, by the winner of a unanimous election (a roll call) among processes that have no
 * cluster. The winner creates the bootstrap record (`BootstrapRecord`), with the cluster id and initial voters. A
 * working cluster offers this record to each new process, which accepts it if its `peers` option describes that
 * cluster. The process then replicates the logs as a non-voter until the leaders promote it (`member-changes.ts`).
 *
 * A process that may have lost data never bootstraps, and keeps its files until it receives the record (rule C10).
 */

import { HoldfastError } from '../../base/errors.ts';
import { shortageOf } from '../../base/shortage.ts';
import { differingLimit } from '../../disk/bootstrap-limits.ts';
import { versionError } from '../../disk/entry-version.ts';
import { type BootstrapRecord, copiesText, type Identity } from '../../disk/identity.ts';
import { type ClusterFacts, type Hello, type Served, zeroId } from '../../net/handshake.ts';
import type { Refusal } from '../../net/link.ts';
import { isNew, type Member, memberIdOf, memberOf } from '../../raft/configuration.ts';
import { majority } from '../../raft/quorum.ts';
import type { Debug, MemberId } from '../../raft/types.ts';
import type { ConnectedPeer, Network } from '../transport.ts';
import {
  awaitsMajority,
  clonedDirectoryError,
  cloneRefusal,
  followedCloneError,
  prevails,
} from './cloned-directory.ts';
import { filledUp } from './diversity.ts';
import type { Relation } from './own-cluster.ts';
import { hasListed, leftBehindError, memberDigest, reasonToYield } from './rival-clusters.ts';

const SAME_OPTION = 'Start each process with the value that the cluster had at its first start';
const SAME_STORAGE =
  'Either all processes that may vote have dir, or none. Only one with replica: true can differ';
const OTHER_HISTORY =
  'because the two come from different copies of one directory. Either may have writes that the other is missing. Choose one, then move the directory of the other aside and restart it';
const LISTED_RIVAL =
  ', but has been in peers for longer than listLagMs. If each lists the other, the newer cluster refuses all calls';

/** The parts of a `Run` that a {@link Membership} uses. They are documented there. */
export interface MembershipRun {
  readonly debug?: Debug | undefined;
  readonly traits: Omit<Hello, 'clusterId' | 'address' | 'clusterVersion'>;
  readonly identity: Pick<Identity, 'rebootstrap' | 'members'> | undefined;
  readonly servedTime: { readonly served: Served | undefined } | undefined;
  readonly network: Pick<Network, 'connected'> & {
    readonly sockets: {
      readonly active: MemberId | undefined;
      disconnect(id: MemberId, error: HoldfastError): void;
    };
    readonly known: { readonly members: readonly Member[] | undefined };
    readonly service: { isServing(): boolean };
    readonly listed: {
      readonly self: Member;
      readonly list: { readonly ownAddress: string };
      relationTo(clusterId: string): Relation;
      isLongListed(id: MemberId): boolean;
      invite(id: MemberId, bootstrap: BootstrapRecord): void;
    };
  };
  failSoon(error: unknown): void;
  reportRefusal(name: string, error: HoldfastError): void;
  newBootstrap(members: readonly Member[], version: number): BootstrapRecord;
  storeBootstrap(bootstrap: BootstrapRecord): void;
  openShards(bootstrap: BootstrapRecord): unknown;
}

/** Tracks which cluster this process belongs to. `PartialModeMembership` extends it for partial replication. */
export class Membership {
  protected readonly run: MembershipRun;
  /** The names of members that belonged to another cluster when they were last reached. */
  readonly #foreignMembers = new Set<string>();
  /** C16: processes refused for belonging to another cluster. `#listedRivals` prunes them. */
  readonly #rivals = new Map<MemberId, { readonly hello: Hello; isReported: boolean }>();
  #hasYielded = false;
  #hasListened = false;
  #bootstrap: BootstrapRecord | undefined;
  #version = 0;

  /** @param bootstrap - The bootstrap record in the data directory, if there is one. */
  constructor(run: MembershipRun, bootstrap: BootstrapRecord | undefined) {
    this.run = run;
    this.#bootstrap = bootstrap;
  }

  get #peers(): ConnectedPeer[] {
    return [...this.run.network.connected.values()];
  }

  get #members(): readonly Member[] {
    return this.run.network.known.members ?? [];
  }

  /** The bootstrap record, or undefined until this process belongs to a cluster. */
  get bootstrap(): BootstrapRecord | undefined {
    return this.#bootstrap;
  }

  /** Whether this process belongs to a cluster. */
  get hasCluster(): boolean {
    return this.#bootstrap !== undefined;
  }

  /**
   * Whether this process is currently willing to bootstrap a cluster.
   *
   * A process in `peers` that already has a cluster blocks a bootstrap by staying out of the election, which must be
   * unanimous. A connected voter blocks it even if it is not in `peers`, because a new cluster would hide that voter's
   * data. A non-voter outside `peers` must not block it (rule C15), nor must a voter of another application that has
   * dialed a reused address (rule I5).
   */
  get mayBootstrap(): boolean {
    return !this.hasCluster && this.whyNotBootstrap() === undefined;
  }

  /** Returns why a process without a cluster will not bootstrap one. See {@link mayBootstrap}. */
  whyNotBootstrap(): string | undefined {
    if (this.run.traits.lostData) return 'it has lost data, and waits for the cluster to admit it (C10)';
    if (!this.#hasListened) return 'it first listens for an existing cluster (L7)';
    if (this.#clustersWithVoters().every((clusterId) => this.#relationTo(clusterId) === 'foreign'))
      return undefined;
    return 'it has no data, and waits to be admitted by the existing cluster that it has reached (C15)';
  }

  /** Returns the ids of the clusters that have a voter connected to this process. */
  #clustersWithVoters(): string[] {
    const voters = this.#peers.filter(({ cluster }) => cluster?.isVoter);
    return [...new Set(voters.map(({ clusterId }) => clusterId))];
  }

  /** I5: whether the `peers` option describes this cluster, judging by its connected processes. */
  isOwnCluster(clusterId: string): boolean {
    return this.#relationTo(clusterId) === 'own';
  }

  #relationTo(clusterId: string): Relation {
    return this.run.network.listed.relationTo(clusterId);
  }

  /** The connected processes that have offered a bootstrap record which this process has not accepted. */
  get offeredBy(): MemberId[] {
    return this.#peers.filter(({ offer }) => offer).map(({ id }) => id);
  }

  /** I6: whether this process is stopping in favor of one that runs on a copy of the same directory. */
  get hasYielded(): boolean {
    return this.#hasYielded;
  }

  /** The id of the cluster, or {@link zeroId}. */
  get clusterId(): string {
    return this.#bootstrap?.clusterId ?? zeroId;
  }

  /** Records a committed cluster version. The version never decreases. */
  setVersion(version: number): void {
    this.#version = Math.max(this.#version, version);
  }

  /** Returns the identity of this process for a handshake. */
  hello(): Hello {
    return {
      ...this.run.traits,
      address: this.run.network.listed.list.ownAddress,
      clusterId: this.clusterId,
      historyId: this.#bootstrap?.historyId,
      clusterVersion: Math.max(this.#version, this.#bootstrap?.version ?? 0),
      served: this.run.servedTime?.served,
      cluster: this.#bootstrap && this.#facts(this.#bootstrap),
    };
  }

  #facts({ bootstrappedAtMs = 0, ancestors, recovery }: BootstrapRecord): ClusterFacts {
    const members = this.#members;
    const isVoter = members.some(({ id }) => id === memberIdOf(this.run.traits.incarnation));
    const rivals = this.#listedRivals();
    return {
      ...(rivals.length > 0 && { rivals }),
      bootstrappedAtMs,
      ...(ancestors && { ancestors }),
      ...(recovery && { recovery }),
      isServing: this.run.network.service.isServing(),
      isVoter,
      members: members.filter((member) => !isNew(member)).map(memberDigest),
    };
  }

  /**
   * C16: returns the ids of other clusters that have a process in our peer list for longer than `listLagMs`, and
   * reports each such process once.
   *
   * The report cannot wait for the next refusal. If the rival listed us first, it shuts down as soon as our hello names
   * its cluster. That handshake fails with `IO`, which is not reported, and no further handshake follows.
   */
  #listedRivals(): string[] {
    for (const [id, rival] of this.#rivals) {
      if (!this.run.network.listed.isLongListed(id)) this.#rivals.delete(id);
      else if (!rival.isReported) {
        rival.isReported = true;
        const { code, message } = foreign(rival.hello, `belongs to another cluster${LISTED_RIVAL}`);
        this.run.reportRefusal(rival.hello.name, new HoldfastError(code, message));
      }
    }
    return [...new Set([...this.#rivals.values()].map(({ hello }) => hello.clusterId))];
  }

  /**
   * I3: whether a connected process has reported our cluster id. Two processes can connect before they have a cluster,
   * and then join different ones. So shard messages are only accepted once this is true.
   */
  sharesCluster(id: MemberId): boolean {
    return this.hasCluster && this.run.network.connected.get(id)?.clusterId === this.clusterId;
  }

  /** Returns why a process is refused, or undefined if it is accepted. */
  checkPeer(hello: Hello): Refusal | undefined {
    const {
      name: ownName,
      peerKind,
      isDurable,
      shards,
      copies,
      limits,
      peersDigest,
      voters,
    } = this.run.traits;
    // Compare cluster ids before checking for a copied directory. `holdfast recover` changes the cluster id but keeps
    // the directory's id, so an old and a recovered copy must be treated as two competing clusters (C16).
    if (this.#isForeign(hello)) return this.meetRival(hello);
    const cloned = this.#checkDirectory(hello);
    if (cloned !== undefined) return cloned;
    if (hello.shards !== shards)
      return foreign(hello, `has shards: ${hello.shards}, not ${shards}. ${SAME_OPTION}`);
    if (hello.copies !== copies)
      return foreign(hello, `has ${copiesText(hello.copies)}, not ${copiesText(copies)}. ${SAME_OPTION}`);
    const differing = differingLimit(hello.limits, limits);
    if (differing !== undefined) {
      const { name, left, right } = differing;
      return foreign(hello, `has limits.${name}: ${left}, not ${right}`);
    }
    if (hello.peerKind === 'replica' && this.#members.some(({ name }) => name === hello.name))
      return foreign(hello, `is a replica with the name of a member; ${replicaAdvice(hello.name)}`);
    // After a majority loss, voters without `dir` would presume a stopped voter dead, but one with a directory could
    // return and form a second majority.
    const mayBothVote = hello.peerKind === 'member' && peerKind === 'member';
    if (mayBothVote && Boolean(hello.isDurable) !== Boolean(isDurable))
      return foreign(hello, `has ${hello.isDurable ? 'dir' : 'no dir'}, unlike ${ownName}. ${SAME_STORAGE}`);
    const isBootstrapping = hello.clusterId === zeroId && this.#bootstrap === undefined;
    const bothBootstrap = isBootstrapping && canBootstrap(hello) && canBootstrap(this.run.traits);
    if (bothBootstrap && this.#hasEmptyNamesake(hello))
      return foreign(hello, 'is running twice; at the first start, each process needs its own name');
    if (bothBootstrap && hello.peersDigest !== peersDigest)
      return foreign(hello, 'has a different list of peers, so the two cannot form a cluster');
    if (bothBootstrap && hello.voters !== voters)
      return foreign(hello, `has voters: ${hello.voters}, not ${voters}, so the two cannot form a cluster`);
    return this.#checkVersions(hello);
  }

  /** I6: refuses a process started from a copied directory. Stops this process instead if it is the losing copy. */
  #checkDirectory(hello: Hello): Refusal | undefined {
    const id = memberIdOf(hello.incarnation);
    if (hello.incarnation === this.run.traits.incarnation) {
      const own = this.hello();
      if (prevails(own, hello)) return { ...cloneRefusal(hello, own), isMutual: true };
      if (awaitsMajority(own, hello)) return { ...cloneRefusal(own, hello), isMutual: true };
      this.run.failSoon(clonedDirectoryError(own, hello));
      this.#hasYielded = true;
      // Also stop the processes that would keep serving this losing copy's data: those waiting for our directory lock
      // and, if the two copies have grown into separate clusters (`isFork`), all peers in our cluster.
      const isFork = hello.historyId !== own.historyId;
      const dependent = this.#peers.filter(({ id: other, waiting }) => {
        return waiting?.active === id || (isFork && this.sharesCluster(other));
      });
      for (const other of dependent) this.run.network.sockets.disconnect(other.id, followedCloneError(hello));
      return { ...cloneRefusal(own, hello), isMutual: true };
    }
    if (this.#hasOtherHistory(hello)) {
      const refusal = foreign(hello, `has other data under the same cluster id, ${OTHER_HISTORY}`);
      // A process waiting for another member's directory lock may simply not have received `historyId` from that member
      // yet, so the mismatch may be temporary. The code `IO` makes it retry soon.
      return hello.waiting && hello.historyId === undefined ? { ...refusal, code: 'IO' } : refusal;
    }
    // Catches a copy of a member's directory started under another name while the original is down. Only a
    // single-member store may be renamed.
    const members = this.hasCluster ? this.#members : [];
    const member = members.length > 1 ? members.find((one) => one.id === id) : undefined;
    if (member !== undefined && member.name !== hello.name) return cloneRefusal(hello, member);
    // Two processes claim one directory's id. Keep the existing connection until they have settled which one continues.
    // A plain restart looks the same until the old connection closes, so refuse with `IO`, which makes the new process
    // retry soon.
    const connected = this.run.network.connected.get(id);
    if (connected === undefined || connected.runId === hello.runId) return undefined;
    const reason = `another process with the directory of ${hello.name}, or with a copy of it, is still connected`;
    return { code: 'IO', message: reason };
  }

  /**
   * I6: whether a process has our cluster id, but descends from a different copy of the first data directory.
   *
   * A hello from our own history may omit the history id in two cases. First, the process that chose the id may have
   * sent its hello just before that, on a different connection than the record. We recognize that process, because the
   * history id is its `runId`. Second, a process that shares our directory may have read the record before the id was
   * added, and will learn it from us.
   */
  #hasOtherHistory({ clusterId, historyId, runId, waiting }: Hello): boolean {
    const own = this.#bootstrap?.historyId;
    if (own === undefined || clusterId !== this.clusterId) return false;
    if ((historyId ?? runId) === own) return false;
    return historyId !== undefined || waiting?.active !== memberIdOf(this.run.traits.incarnation);
  }

  /** I6: adopts the `historyId` if `from` has locked our directory, and so has stored the id there. */
  #adoptHistory(from: MemberId, historyId: string | undefined): void {
    if (this.#bootstrap === undefined || historyId === undefined || from !== this.run.network.sockets.active)
      return;
    this.#bootstrap = { ...this.#bootstrap, historyId };
  }

  #isForeign({ clusterId }: Hello): boolean {
    return this.#bootstrap !== undefined && clusterId !== zeroId && clusterId !== this.#bootstrap.clusterId;
  }

  /**
   * Whether the name in `hello` is already used by this process, or by another one that has no cluster yet. Names in a
   * bootstrap record must be unique.
   */
  #hasEmptyNamesake({ name, incarnation }: Hello): boolean {
    const empty = this.#peers.filter(({ clusterId }) => clusterId === zeroId);
    return (
      name === this.run.traits.name ||
      empty.some((other) => other.name === name && other.incarnation !== incarnation)
    );
  }

  /** C16: refuses a process of another cluster, and stops this process if that cluster has superseded ours. */
  protected meetRival(rival: Hello): Refusal {
    const own = this.hello();
    // Record the rival only after building `own`. It then affects which cluster must stop from the next handshake on,
    // so the conflict is reported to the application before either side shuts down.
    this.#rivals.set(memberIdOf(rival.incarnation), { hello: rival, isReported: hasListed(own, rival) });
    const reason = reasonToYield(own, rival) ?? this.#leftBehind(own, rival);
    if (reason !== undefined) this.run.failSoon(reason);
    // If the rival is the one that must stop, it will be restarted without a cluster. After a `FOREIGN` refusal we
    // would redial only seconds later, by which time the new process could have bootstrapped yet another cluster. The
    // code `IO` makes us redial soon.
    const code = reasonToYield(rival, own) === undefined ? 'FOREIGN' : 'IO';
    const isSecond = hasListed(own, rival) ? LISTED_RIVAL : '';
    return { ...foreign(rival, `belongs to another cluster${isSecond}`), code, isMutual: true };
  }

  /**
   * C15: returns an error if this process is a non-voter and a majority of its members has moved to another cluster. A
   * non-voter outside `peers` does not block a bootstrap, so members that all restart without data can form a new
   * cluster while it is still running. Without this check, it would serve the old data forever.
   */
  #leftBehind({ cluster }: Hello, rival: Hello): HoldfastError | undefined {
    const names = this.#members.map(({ name }) => name);
    if (cluster?.isVoter || cluster?.isServing) return undefined;
    if (this.#isSupersededBy(rival)) return leftBehindError([`${rival.name} and the other peers`]);
    if (!names.includes(rival.name)) return undefined;
    this.#foreignMembers.add(rival.name);
    const gone = names.filter((name) => this.#foreignMembers.has(name));
    return gone.length >= majority(names.length) ? leftBehindError(gone) : undefined;
  }

  /**
   * C15: whether the cluster of the discovered process `rival` has replaced ours. Generated names are never reused, so
   * the evidence must come from the peer list. `rival` has been in that list for too long to be a reused address, and a
   * cluster without directories only bootstraps when no listed process belongs to another cluster.
   */
  #isSupersededBy(rival: Hello): boolean {
    const isAlone = this.#peers.every(({ id }) => !this.sharesCluster(id));
    const isListed = this.run.network.listed.isLongListed(memberIdOf(rival.incarnation));
    return this.#bootstrap?.isDurable === false && isAlone && isListed && rival.cluster?.isServing === true;
  }

  /**
   * Returns a refusal if the two processes have incompatible versions. If the cluster uses a version that this release
   * does not support, this process stops (rule V5). If the peer is the outdated one, it is not refused for that: it
   * must complete the handshake to verify that we know the secret, and then stops by itself.
   */
  #checkVersions(hello: Hello): Refusal | undefined {
    const { versions } = this.run.traits;
    if (hello.clusterVersion > versions.newest) {
      this.run.failSoon(versionError(hello.clusterVersion, versions, `peer ${hello.name}`));
      return {
        code: 'VERSION',
        message: `the release of peer ${this.run.traits.name} does not support cluster version ${hello.clusterVersion}`,
      };
    }
    const { oldest, newest } = hello.versions;
    if (oldest <= versions.newest && newest >= versions.oldest) return undefined;
    const ranges = `${oldest} to ${newest}, not ${versions.oldest} to ${versions.newest}`;
    const message = `peer ${hello.name} supports the cluster versions ${ranges}; deploy a release between them first`;
    return { code: 'VERSION', message };
  }

  /** Called when a process that passed {@link checkPeer} has connected. */
  up({ id, name, historyId }: ConnectedPeer): void {
    this.#adoptHistory(id, historyId);
    if (this.sharesCluster(id)) this.#foreignMembers.delete(name);
    this.#disconnectForeign();
    this.admit();
  }

  /** Called when a connected process reports which cluster it belongs to. */
  onClusterReported(id: MemberId, { clusterId, historyId }: Pick<Hello, 'clusterId' | 'historyId'>): void {
    const peer = this.run.network.connected.get(id);
    if (peer === undefined || (peer.clusterId === clusterId && peer.historyId === historyId)) return;
    peer.clusterId = clusterId;
    peer.historyId = historyId;
    this.#adoptHistory(id, historyId);
    this.#disconnectForeign();
  }

  /**
   * Offers the bootstrap record to connected processes that have no cluster. Called periodically.
   *
   * C15: apart from the initial members, processes are admitted only while the cluster has a majority. Otherwise they
   * could neither vote in this cluster nor bootstrap a new one, and would spread the dead cluster's record further.
   */
  admit(): void {
    const initialMembers = this.#bootstrap?.members.map(({ id }) => id) ?? [];
    this.#admit((id) => initialMembers.includes(id) || this.run.network.service.isServing());
  }

  /**
   * L3: offers the bootstrap record to `ids` even without a majority, because the election after a majority loss needs
   * the votes of these processes.
   */
  admitListed(ids: readonly MemberId[]): void {
    this.#admit((id) => ids.includes(id));
  }

  #admit(mayJoin: (id: MemberId) => boolean): void {
    if (!this.hasCluster) return;
    for (const peer of this.run.network.connected.values()) {
      if (peer.clusterId !== zeroId || peer.isAdmitted) continue;
      if (!mayJoin(peer.id)) {
        this.run.debug?.(
          `does not admit ${peer.name}, which has no data: the cluster has no working majority (C15)`,
        );
        continue;
      }
      const bootstrap = this.#withHistoryId();
      if (bootstrap === undefined) return;
      this.run.debug?.(`admits ${peer.name}, which has no cluster yet (C4)`);
      peer.isAdmitted = true;
      this.run.network.listed.invite(peer.id, bootstrap);
    }
  }

  /**
   * I6: returns the bootstrap record, first persisting a `historyId` if needed. Undefined if that fails; the next call
   * retries.
   */
  #withHistoryId(): BootstrapRecord | undefined {
    if (this.#bootstrap === undefined || this.#bootstrap.historyId !== undefined) return this.#bootstrap;
    // Only the process with the directory lock can persist the id. If a process waiting for the lock chose its own, the
    // two would refuse each other.
    if (this.run.network.sockets.active !== undefined) return undefined;
    const bootstrap = { ...this.#bootstrap, historyId: this.run.traits.runId };
    try {
      this.run.identity?.rebootstrap(bootstrap, this.run.identity.members);
    } catch (error) {
      if (shortageOf(error) === undefined) this.run.failSoon(error);
      return undefined;
    }
    this.#bootstrap = bootstrap;
    return bootstrap;
  }

  /** Hook for subclasses, called when a process has disconnected. */
  down(_peer: ConnectedPeer): void {}

  /** Allows bootstrapping from now on. Called once an existing cluster has had time to contact this process. */
  allowBootstrap(): void {
    this.#hasListened = true;
  }

  /** Remembers a bootstrap record that another process has offered. {@link join} decides whether to accept it. */
  received(from: MemberId, bootstrap: BootstrapRecord): void {
    this.onClusterReported(from, bootstrap);
    const peer = this.run.network.connected.get(from);
    if (!this.hasCluster && peer !== undefined) peer.offer = bootstrap;
  }

  /**
   * I5: joins an offered cluster if the `peers` option describes it, and returns the process that made the offer.
   * Retried whenever the peer list or a report changes, because an offer can arrive before the evidence for it.
   */
  join(): MemberId | undefined {
    if (this.hasCluster) return undefined;
    const inviter = this.#peers.find(({ offer }) => offer && this.#mayJoin(offer));
    if (inviter?.offer) this.#setBootstrap(inviter.offer);
    return inviter?.id;
  }

  #mayJoin({ clusterId, members, ancestors }: BootstrapRecord): boolean {
    // The sender may have just bootstrapped a cluster because it could not reach the existing one. While this process
    // is connected to a voter of the existing cluster, it waits to be admitted there.
    const others = this.#clustersWithVoters().filter((id) => id !== clusterId && !ancestors?.includes(id));
    const relations = others.map((id) => this.#relationTo(id));
    // If this process is among the initial members, it voted to bootstrap the offered cluster, so it needs no further
    // evidence that the cluster is its own.
    const isInitialMember = members.some(({ id }) => id === memberIdOf(this.run.traits.incarnation));
    if (isInitialMember) return relations.every((relation) => relation === 'foreign');
    return this.isOwnCluster(clusterId) && !relations.includes('own');
  }

  /** Switches to the recovered cluster and disconnects from the old one. The caller must persist the record first. */
  rebootstrap(bootstrap: BootstrapRecord): void {
    this.#bootstrap = bootstrap;
    // A process that we admitted before the recovery may not have reported the old cluster id yet. `#disconnectForeign`
    // would assume that it has no cluster, and keep the connection.
    for (const { id } of this.#peers.filter(({ isAdmitted }) => isAdmitted))
      this.run.network.sockets.disconnect(id, new HoldfastError('IO', 'the cluster was recovered'));
    this.#disconnectForeign();
  }

  /**
   * Disconnects processes that turn out to belong to another cluster. The code `IO` lets them reconnect immediately.
   * The new handshake describes both clusters, so it can report the reason and apply rule C16.
   */
  #disconnectForeign(): void {
    for (const peer of this.#peers) {
      if (this.#isForeign(peer) || this.#hasOtherHistory(peer))
        this.run.network.sockets.disconnect(peer.id, new HoldfastError('IO', 'the clusters differ'));
    }
  }

  /**
   * Bootstraps a cluster after all `initialMembers` have voted for this process. Does nothing if one of them has
   * disconnected.
   */
  bootstrapCluster(initialMembers: readonly MemberId[]): void {
    const self = { ...this.run.network.listed.self, versions: this.run.traits.versions };
    const running = [self, ...this.#peers].filter(({ id }) => initialMembers.includes(id));
    if (running.length < initialMembers.length) return;
    const { voters = running.length, runId } = this.run.traits;
    const chosen = filledUp([], running.map(memberOf), voters);
    const members = chosen.toSorted((one, other) => (one.name < other.name ? -1 : 1));
    const version = Math.min(...[self, ...running].map(({ versions }) => versions.newest));
    const bootstrap = this.run.newBootstrap(members, version);
    this.#setBootstrap(initialMembers.length > 1 ? { ...bootstrap, historyId: runId } : bootstrap);
  }

  /**
   * Joins the cluster of `bootstrap`. The record is persisted before it is used or sent. Otherwise a process that
   * crashed after sending it would bootstrap a second cluster on restart.
   */
  #setBootstrap(bootstrap: BootstrapRecord): void {
    const { versions } = this.run.traits;
    if (bootstrap.version > versions.newest) throw versionError(bootstrap.version, versions, 'the cluster');
    this.run.debug?.(
      `joins the cluster that was bootstrapped by ${bootstrap.members.map(({ name }) => name).join(', ')} (I5)`,
    );
    this.run.storeBootstrap(bootstrap);
    this.#bootstrap = bootstrap;
    for (const peer of this.#peers) peer.offer = undefined;
    this.#disconnectForeign();
    this.admit();
    this.run.openShards(bootstrap);
  }
}

const canBootstrap = ({ peerKind, lostData }: Pick<Hello, 'peerKind' | 'lostData'>): boolean =>
  peerKind !== 'replica' && !lostData;

/**
 * Advice for a replica that has a member's name. Lowering `statefulSet.members` can cause this, because it turns a
 * member's pod into a replica without changing the pod's own options.
 */
const replicaAdvice = (name: string): string =>
  `each process needs its own name. If it was this member, raise statefulSet.members again, or run \`holdfast members remove ${name}\``;

function foreign(hello: Hello, reason: string): Refusal {
  return { code: 'FOREIGN', message: `peer ${hello.name} ${reason}` };
}
