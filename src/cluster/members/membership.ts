/**
 * Decides which processes belong to the cluster, founds it, and admits new processes (rules I1 to I6, C4).
 *
 * A cluster is founded once, by the winner of a roll call among processes that belong to no cluster. It creates the
 * founding record, with a cluster id and the first voters. A process without a record that meets a working cluster is offered
 * the record of this cluster, and accepts it if that is the cluster in its option `peers`.
 * It follows the logs without a vote, until it receives one from the leaders (`member-changes.ts`).
 *
 * A process that may have lost its data founds no cluster, and keeps its files until it receives the record (rule C10).
 */

import { shortageOf } from '../../base/shortage.js';
import { HoldfastError } from '../../errors.js';
import { versionError } from '../../log/entry-version.js';
import { differingLimit, type FoundingLimits } from '../../log/founding-limits.js';
import { copiesText, type FoundingRecord } from '../../log/identity.js';
import { type ClusterFacts, type Hello, type Served, zeroId } from '../../net/handshake.js';
import type { LinkPeer, Refusal } from '../../net/link.js';
import { isNew, type Member, memberIdOf } from '../../raft/configuration.js';
import { majority } from '../../raft/quorum.js';
import type { MemberId } from '../../raft/types.js';
import {
  awaitsMajority,
  clonedDirectoryError,
  cloneRefusal,
  followedCloneError,
  prevails,
} from './cloned-directory.js';
import { filledUp } from './diversity.js';
import type { Relation } from './own-cluster.js';
import { hasListed, leftBehindError, memberDigest, reasonToYield } from './rival-clusters.js';

const SAME_OPTION = 'Start each process with the value that the cluster had at its first start';
const SAME_STORAGE =
  'Either all processes that may vote have dir, or none. Only one with replica: true can differ';
const OTHER_HISTORY =
  'because the two go back to different copies of one directory. Start the one whose data you do not need with an empty directory';
const LISTED_RIVAL =
  ', but has been in peers for longer than listLagMs. If each lists the other, the newer cluster refuses all calls';

/** Dependencies of a {@link Membership}, with the facts that it repeats in each handshake. */
export interface MembershipDeps
  extends Omit<Hello, 'clusterId' | 'name' | 'address' | 'clusterVersion' | 'cluster' | 'served'> {
  /** Returns this process. With discovery, it learns its address only after its start. */
  readonly self: () => LinkPeer;
  /** Returns how long the directory of this process has been in use, or undefined without one. */
  readonly served: () => Served | undefined;
  /** I5: judges the cluster of these connected processes by the option `peers`. */
  readonly relationTo: (processes: readonly MemberId[], hasSamePeers: boolean) => Relation;
  /** Whether this process has a directory. */
  readonly isDurable: boolean;
  /** Limits for the encodings of collections, by name. */
  readonly limits: FoundingLimits;
  /** Returns the newest known members of the cluster. */
  readonly members: () => readonly Member[];
  /** Returns this process and the connected ones, as they would appear in a configuration. */
  readonly running: () => readonly Member[];
  /** With discovery: whether the list has had a process for longer than `listLagMs`. */
  readonly isLongListed: (id: MemberId) => boolean;
  /** The founding record in the data directory. */
  readonly founding: FoundingRecord | undefined;
  /** Called if this process can never take part, for example because the cluster uses a later version (rule V5). */
  readonly fail: (error: HoldfastError) => void;
  /** C16: reports a process of another cluster, once the list has had it for longer than `listLagMs`. */
  readonly reportRival?: (name: string, error: HoldfastError) => void;
  /** Creates a founding record for these members and this cluster version. */
  readonly found: (members: readonly Member[], version: number) => FoundingRecord;
  /** Makes the record durable. Throws if it cannot. */
  readonly store: (founding: FoundingRecord) => void;
  /** Returns the process with the lock of our directory, while this process is a standby. */
  readonly holder?: () => MemberId | undefined;
  /** Replaces the durable record of the same cluster. Throws if it cannot. */
  readonly update: (founding: FoundingRecord) => void;
  readonly send: (to: MemberId, founding: FoundingRecord) => void;
  /** Closes the connections to a process, with this reason. */
  readonly disconnect: (id: MemberId, error: HoldfastError) => void;
  /** Whether a majority of the members serves all shards. */
  readonly isServing: () => boolean;
  /** Called when this process belongs to a cluster. */
  readonly founded: (founding: FoundingRecord) => void;
}

/** The cluster of one process. With the option `copies`, `SpreadMembership` extends it. */
export class Membership {
  readonly #deps: MembershipDeps;
  /** The connected processes, each with the cluster id that it has stated last. */
  readonly #connected = new Map<MemberId, Hello>();
  /** The connected processes that were sent the founding record. */
  readonly #admitted = new Set<MemberId>();
  /** The founding records that connected processes have offered, while this process has none. */
  readonly #offers = new Map<MemberId, FoundingRecord>();
  /** The names of members that belonged to another cluster when they were last reached. */
  readonly #foreignMembers = new Set<string>();
  /** C16: each process that was refused for its cluster, and is still listed. */
  readonly #rivals = new Map<MemberId, { readonly hello: Hello; isReported: boolean }>();
  #hasYielded = false;
  #hasListened = false;
  #founding: FoundingRecord | undefined;
  #version = 0;

  constructor(deps: MembershipDeps) {
    this.#deps = deps;
    this.#founding = deps.founding;
  }

  /** The founding record, or undefined before this process belongs to a cluster. */
  get founding(): FoundingRecord | undefined {
    return this.#founding;
  }

  /** Whether this process belongs to a cluster. */
  get hasRecord(): boolean {
    return this.#founding !== undefined;
  }

  /**
   * Whether this process takes part in a founding now.
   *
   * A listed process with a record prevents a founding, because it takes no part in the roll call. A connected voter does
   * so even if it is not listed, because a new cluster would hide its data. An unlisted replica or spare must not (rule C15),
   * and neither must a voter of another application that has dialed a reused address (rule I5).
   */
  get mayFound(): boolean {
    if (this.hasRecord || !this.#hasListened || this.#deps.lostData) return false;
    return this.#clustersWithVoters().every((clusterId) => this.#relationTo(clusterId) === 'foreign');
  }

  /** Returns the ids of the clusters of which a voter is connected. */
  #clustersWithVoters(): string[] {
    const voters = [...this.#connected.values()].filter(({ cluster }) => cluster?.isVoter);
    return [...new Set(voters.map(({ clusterId }) => clusterId))];
  }

  /** I5: whether the option `peers` describes this cluster, as far as its connected processes show. */
  isOwnCluster(clusterId: string): boolean {
    return this.#relationTo(clusterId) === 'own';
  }

  #relationTo(clusterId: string): Relation {
    const processes = [...this.#connected].filter(([, hello]) => hello.clusterId === clusterId);
    const hasSamePeers = processes.some(([, { peersDigest }]) => peersDigest === this.#deps.peersDigest);
    return this.#deps.relationTo(
      processes.map(([id]) => id),
      hasSamePeers,
    );
  }

  /** The connected processes whose founding record this process has not accepted. */
  get offeredBy(): MemberId[] {
    return [...this.#offers.keys()];
  }

  /** I6: whether this process has lost against a copy of its directory. */
  get hasYielded(): boolean {
    return this.#hasYielded;
  }

  /** The id of the cluster, or {@link zeroId}. */
  get clusterId(): string {
    return this.#founding?.clusterId ?? zeroId;
  }

  /** This cluster version is committed. */
  setVersion(version: number): void {
    this.#version = Math.max(this.#version, version);
  }

  /** Returns the identity of this process for a handshake. */
  hello(): Hello {
    const { self, role, lostData, incarnation, runId, shards, peersDigest, limits } = this.#deps;
    const { copies, zone, syncsFirst, isDurable, voters } = this.#deps;
    const { clusterId } = this;
    const process = { ...self(), role, lostData, incarnation, runId };
    const clusterVersion = Math.max(this.#version, this.#founding?.version ?? 0);
    return {
      clusterId,
      historyId: this.#founding?.historyId,
      ...process,
      versions: this.#deps.versions,
      clusterVersion,
      shards,
      copies,
      ...(zone !== undefined && { zone }),
      ...(isDurable && { isDurable }),
      ...(syncsFirst && { syncsFirst }),
      peersDigest,
      voters,
      served: this.#deps.served(),
      limits,
      cluster: this.#founding && this.#facts(this.#founding),
    };
  }

  #facts({ foundedAtMs = 0, ancestors, recovery }: FoundingRecord): ClusterFacts {
    const { incarnation, isServing } = this.#deps;
    const members = this.#deps.members();
    const isVoter = members.some(({ id }) => id === memberIdOf(incarnation));
    const rivals = this.#listedRivals();
    return {
      ...(rivals.length > 0 && { rivals }),
      foundedAtMs,
      ...(ancestors && { ancestors }),
      ...(recovery && { recovery }),
      isServing: isServing(),
      isVoter,
      members: members.filter((member) => !isNew(member)).map(memberDigest),
    };
  }

  /**
   * C16: returns the cluster ids of the rivals that are listed for longer than `listLagMs`, and reports each such rival once.
   *
   * The report cannot wait for the next refusal. If the rival has listed this cluster first, it yields as soon as a hello
   * names its cluster. That handshake ends with the code `IO`, which is not reported, and no further one follows.
   */
  #listedRivals(): string[] {
    for (const [id, rival] of this.#rivals) {
      if (!this.#deps.isLongListed(id)) this.#rivals.delete(id);
      else if (!rival.isReported) {
        rival.isReported = true;
        const { code, message } = foreign(rival.hello, `belongs to another cluster${LISTED_RIVAL}`);
        this.#deps.reportRival?.(rival.hello.name, new HoldfastError(code, message));
      }
    }
    return [...new Set([...this.#rivals.values()].map(({ hello }) => hello.clusterId))];
  }

  /** Returns the identity of a connected process, with the cluster that it has stated last. */
  helloOf(id: MemberId): Hello | undefined {
    return this.#connected.get(id);
  }

  /**
   * I3: whether a connected process has stated that it belongs to this cluster. Two processes can connect before one of
   * them has a cluster, and then join different ones. So only this statement allows messages of the shards.
   */
  sharesCluster(id: MemberId): boolean {
    return this.#founding !== undefined && this.#connected.get(id)?.clusterId === this.#founding.clusterId;
  }

  /** Returns why a process is refused, or undefined if it is accepted. */
  checkPeer(hello: Hello): Refusal | undefined {
    const { shards, copies, limits, peersDigest, voters } = this.#deps;
    // A recovery keeps the incarnation, so C16 must decide between a recovered directory and its old self.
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
    if (hello.role === 'replica' && this.#deps.members().some(({ name }) => name === hello.name))
      return foreign(hello, `is a replica with the name of a member; ${replicaAdvice(hello.name)}`);
    // A roll call would take a stopped voter with a directory for dead, and it could return with a majority.
    if (
      hello.role === 'member' &&
      this.#deps.role === 'member' &&
      (hello.isDurable ?? false) !== this.#deps.isDurable
    )
      return foreign(
        hello,
        `has ${hello.isDurable ? 'dir' : 'no dir'}, unlike ${this.#deps.self().name}. ${SAME_STORAGE}`,
      );
    const isFounding = hello.clusterId === zeroId && this.#founding === undefined;
    const bothFound = isFounding && canFound(hello) && canFound(this.#deps);
    if (bothFound && this.#hasEmptyNamesake(hello))
      return foreign(hello, 'runs twice; at the first start, each process needs its own name');
    if (bothFound && hello.peersDigest !== peersDigest)
      return foreign(hello, 'has a different list of peers, so the two cannot form a cluster');
    if (bothFound && hello.voters !== voters)
      return foreign(hello, `has voters: ${hello.voters}, not ${voters}, so the two cannot form a cluster`);
    return this.#checkVersions(hello);
  }

  /** I6: refuses a process that was started from a copy of a directory. Stops this process if it is that copy. */
  #checkDirectory(hello: Hello): Refusal | undefined {
    const id = memberIdOf(hello.incarnation);
    if (hello.incarnation === this.#deps.incarnation) {
      const own = this.hello();
      if (prevails(own, hello)) return { ...cloneRefusal(hello, own), isMutual: true };
      if (awaitsMajority(own, hello)) return { ...cloneRefusal(own, hello), isMutual: true };
      this.#deps.fail(clonedDirectoryError(own, hello));
      this.#hasYielded = true;
      // Standbys would take over this directory, and followers of our own history would keep serving it.
      const isFork = hello.historyId !== own.historyId;
      const dependent = [...this.#connected].filter(([other, { waiting }]) => {
        return waiting?.holder === id || (isFork && this.sharesCluster(other));
      });
      for (const [other] of dependent) this.#deps.disconnect(other, followedCloneError(hello));
      return { ...cloneRefusal(own, hello), isMutual: true };
    }
    if (this.#hasOtherHistory(hello)) {
      const refusal = foreign(hello, `has other data under the same cluster id, ${OTHER_HISTORY}`);
      // The standby of another member may be about to learn the history id. The code `IO` makes it retry soon.
      return hello.waiting && hello.historyId === undefined ? { ...refusal, code: 'IO' } : refusal;
    }
    // The original may be down, while its copy is started under another name. Only a single store may change its name.
    const members = this.hasRecord ? this.#deps.members() : [];
    const member = members.length > 1 ? members.find((one) => one.id === id) : undefined;
    if (member !== undefined && member.name !== hello.name) return cloneRefusal(hello, member);
    // The connected run keeps its connection until the two have settled which one continues. A restart looks the same until
    // the connection of the previous run has closed, so the code `IO` makes the process retry soon.
    const connected = this.#connected.get(id);
    if (connected === undefined || connected.runId === hello.runId) return undefined;
    const reason = `another process with the directory of ${hello.name}, or with a copy of it, is still connected`;
    return { code: 'IO', message: reason };
  }

  /**
   * I6: whether a process has our cluster id, but goes back to another copy of the first directory.
   *
   * A hello from our own history can omit the history id in two cases. First, the run that chose the id may have sent the hello
   * just before that, on another connection than the record. The history id is the id of that run, so we recognize it.
   * Second, our own standby may have read the record before the id was added, and is about to learn it from us.
   */
  #hasOtherHistory({ clusterId, historyId, runId, waiting }: Hello): boolean {
    const own = this.#founding?.historyId;
    if (own === undefined || clusterId !== this.clusterId || (historyId ?? runId) === own) return false;
    return historyId !== undefined || waiting?.holder !== memberIdOf(this.#deps.incarnation);
  }

  /** I6: a standby takes the history id from the process with the lock, which has stored it in their directory. */
  #adoptHistory(from: MemberId, historyId: string | undefined): void {
    if (this.#founding === undefined || historyId === undefined || from !== this.#deps.holder?.()) return;
    this.#founding = { ...this.#founding, historyId };
  }

  #isForeign({ clusterId }: Hello): boolean {
    return this.#founding !== undefined && clusterId !== zeroId && clusterId !== this.#founding.clusterId;
  }

  /**
   * Whether this process, or another empty one, already has the name in `hello`. A founding record has one
   * process for each name.
   */
  #hasEmptyNamesake({ name, incarnation }: Hello): boolean {
    const empty = [...this.#connected.values()].filter(({ clusterId }) => clusterId === zeroId);
    return (
      name === this.#deps.self().name ||
      empty.some((other) => other.name === name && other.incarnation !== incarnation)
    );
  }

  /** C16: refuses a process of another cluster, and ends this process if that cluster has taken the place of its own. */
  protected meetRival(rival: Hello): Refusal {
    const own = this.hello();
    // This counts from the next handshake on, so that this process has reported the rival before either one yields.
    this.#rivals.set(memberIdOf(rival.incarnation), { hello: rival, isReported: hasListed(own, rival) });
    const reason = reasonToYield(own, rival) ?? this.#leftBehind(own, rival);
    if (reason !== undefined) this.#deps.fail(reason);
    // If the rival must yield, it stops and is started again, without a cluster. After a refusal with
    // `FOREIGN`, this process would dial it only seconds later. By then the new process could have founded
    // yet another cluster. The code `IO` makes this process dial again soon.
    const code = reasonToYield(rival, own) === undefined ? 'FOREIGN' : 'IO';
    const isSecond = hasListed(own, rival) ? LISTED_RIVAL : '';
    return { ...foreign(rival, `belongs to another cluster${isSecond}`), code, isMutual: true };
  }

  /**
   * Returns an error if this process has no vote, and a majority of its members now belongs to another
   * cluster (rule C15). A replica or spare does not prevent a founding. So when all members restart without
   * data, they start a new cluster while it still runs. It would otherwise serve the old data for ever.
   */
  #leftBehind({ cluster }: Hello, rival: Hello): HoldfastError | undefined {
    const names = this.#deps.members().map(({ name }) => name);
    if (cluster?.isVoter || cluster?.isServing) return undefined;
    if (this.#hasSucceeded(rival)) return leftBehindError([`${rival.name} and the other peers`]);
    if (!names.includes(rival.name)) return undefined;
    this.#foreignMembers.add(rival.name);
    const gone = names.filter((name) => this.#foreignMembers.has(name));
    return gone.length >= majority(names.length) ? leftBehindError(gone) : undefined;
  }

  /**
   * C15: whether the cluster of a discovered process has taken the place of this one. Made-up names never return, so the list
   * has to show that. It has had `rival` for too long to be a reused address, and a cluster without directories is only
   * founded when no listed process belongs to another one.
   */
  #hasSucceeded(rival: Hello): boolean {
    const isAlone = [...this.#connected.keys()].every((id) => !this.sharesCluster(id));
    const isListed = this.#deps.isLongListed(memberIdOf(rival.incarnation));
    return this.#founding?.isDurable === false && isAlone && isListed && rival.cluster?.isServing === true;
  }

  /**
   * Returns why the versions of two processes do not fit, or undefined. If the cluster uses a version that
   * this release lacks, this process stops (rule V5). In the opposite case the other process is not refused.
   * It must complete the handshake to verify that this one knows the secret, and then stops by itself.
   */
  #checkVersions(hello: Hello): Refusal | undefined {
    const { versions, fail } = this.#deps;
    if (hello.clusterVersion > versions.newest) {
      const error = versionError(hello.clusterVersion, versions, `peer ${hello.name}`);
      fail(error);
      return {
        code: 'VERSION',
        message: `the release of peer ${this.#deps.self().name} does not support cluster version ${hello.clusterVersion}`,
      };
    }
    const { oldest, newest } = hello.versions;
    if (oldest <= versions.newest && newest >= versions.oldest) return undefined;
    const ranges = `${oldest} to ${newest}, not ${versions.oldest} to ${versions.newest}`;
    const message = `peer ${hello.name} supports the cluster versions ${ranges}; deploy a release between them first`;
    return { code: 'VERSION', message };
  }

  /** A process that was accepted is connected. */
  up(hello: Hello): void {
    const id = memberIdOf(hello.incarnation);
    this.#connected.set(id, hello);
    this.#adoptHistory(id, hello.historyId);
    if (this.sharesCluster(id)) this.#foreignMembers.delete(hello.name);
    this.#disconnectForeign();
    this.admit();
  }

  /** A connected process has stated its cluster. */
  stated(id: MemberId, { clusterId, historyId }: Pick<Hello, 'clusterId' | 'historyId'>): void {
    const hello = this.#connected.get(id);
    if (hello === undefined || (hello.clusterId === clusterId && hello.historyId === historyId)) return;
    this.#connected.set(id, { ...hello, clusterId, historyId });
    this.#adoptHistory(id, historyId);
    this.#disconnectForeign();
  }

  /**
   * Sends the founding record to connected processes without one. Called regularly.
   *
   * C15: only a working cluster admits a process that is not among its founders. A process with the record of a cluster
   * without a majority could neither vote there nor found a new one. It would also pass the record on.
   */
  admit(): void {
    const founders = this.#founding?.members.map(({ id }) => id) ?? [];
    this.#admit((id) => founders.includes(id) || this.#deps.isServing());
  }

  /** L3: sends the record although the cluster does not work, because a roll call needs the votes of these processes. */
  admitListed(ids: readonly MemberId[]): void {
    this.#admit((id) => ids.includes(id));
  }

  #admit(isAdmitted: (id: MemberId) => boolean): void {
    if (!this.hasRecord) return;
    for (const [id, hello] of this.#connected) {
      if (hello.clusterId !== zeroId || this.#admitted.has(id) || !isAdmitted(id)) continue;
      const founding = this.#withHistoryId();
      if (founding === undefined) return;
      this.#admitted.add(id);
      this.#deps.send(id, founding);
    }
  }

  /** I6: returns the record for another process. Undefined if its history id cannot be stored; the next call tries again. */
  #withHistoryId(): FoundingRecord | undefined {
    if (this.#founding === undefined || this.#founding.historyId !== undefined) return this.#founding;
    // Only the process with the lock can store the id. If a standby chose another one, the two would refuse each other.
    if (this.#deps.holder?.() !== undefined) return undefined;
    const founding = { ...this.#founding, historyId: this.#deps.runId };
    try {
      this.#deps.update(founding);
    } catch (error) {
      if (shortageOf(error) === undefined) this.#deps.fail(error as HoldfastError);
      return undefined;
    }
    this.#founding = founding;
    return founding;
  }

  /** A process is no longer connected. */
  down(peer: MemberId): void {
    this.#connected.delete(peer);
    this.#admitted.delete(peer);
    this.#offers.delete(peer);
  }

  /** An existing cluster has had the time to reach this process, so it takes part in a founding from now on. */
  start(): void {
    this.#hasListened = true;
  }

  /** Notes the founding record that another process has offered. {@link join} decides about it. */
  received(from: MemberId, founding: FoundingRecord): void {
    this.stated(from, founding);
    if (!this.hasRecord && this.#connected.has(from)) this.#offers.set(from, founding);
  }

  /**
   * I5: joins an offered cluster if it is the one in the option `peers`, and returns the process that has offered it.
   * Called again whenever the list or a report changes, because an offer can arrive before the evidence for it.
   */
  join(): MemberId | undefined {
    const accepted = [...this.#offers].find(([, founding]) => this.#mayJoin(founding));
    if (accepted !== undefined) this.#setFounding(accepted[1]);
    return accepted?.[0];
  }

  #mayJoin({ clusterId, members, ancestors }: FoundingRecord): boolean {
    // The sender may have just bootstrapped a cluster because it could not reach the existing one. While this process is
    // connected to a voter of the existing cluster, it waits to be admitted there.
    const others = this.#clustersWithVoters().filter((id) => id !== clusterId && !ancestors?.includes(id));
    const relations = others.map((id) => this.#relationTo(id));
    // A record names this process only if this process has voted for the bootstrap.
    const isFounder = members.some(({ id }) => id === memberIdOf(this.#deps.incarnation));
    if (isFounder) return relations.every((relation) => relation === 'foreign');
    return this.isOwnCluster(clusterId) && !relations.includes('own');
  }

  /** Continues as a new cluster after a recovery, and ends all contact with the previous one. The record is stored. */
  refound(founding: FoundingRecord): void {
    this.#founding = founding;
    // A process that was sent the previous record may not have stated it yet, so `#disconnectForeign` would
    // take it for an empty one.
    for (const id of [...this.#admitted])
      this.#deps.disconnect(id, new HoldfastError('IO', 'the cluster was recovered'));
    this.#disconnectForeign();
  }

  /**
   * Disconnects the processes that have turned out to belong to another cluster. The code `IO` lets them
   * connect again at once. That handshake has the facts of both clusters, so it reports the reason and
   * applies rule C16.
   */
  #disconnectForeign(): void {
    for (const [id, hello] of [...this.#connected]) {
      if (this.#isForeign(hello) || this.#hasOtherHistory(hello))
        this.#deps.disconnect(id, new HoldfastError('IO', 'the clusters differ'));
    }
  }

  /** Founds a cluster, after this process has won a roll call of `founders`. Does nothing if one of them has just ended. */
  found(founders: readonly MemberId[]): void {
    const running = this.#deps.running().filter(({ id }) => founders.includes(id));
    if (running.length < founders.length) return;
    const { voters = running.length, found } = this.#deps;
    const members = filledUp([], running, voters).toSorted((one, other) => (one.name < other.name ? -1 : 1));
    const hellos = founders.flatMap((id) => this.#connected.get(id) ?? []);
    const founding = found(
      members,
      Math.min(...[this.#deps, ...hellos].map(({ versions }) => versions.newest)),
    );
    this.#setFounding(founders.length > 1 ? { ...founding, historyId: this.#deps.runId } : founding);
  }

  /**
   * Joins the cluster of `founding`. The record is stored before it is used or sent. A founder that crashed
   * after sending it would otherwise found a second cluster at its next start.
   */
  #setFounding(founding: FoundingRecord): void {
    const { versions } = this.#deps;
    if (founding.version > versions.newest) throw versionError(founding.version, versions, 'the cluster');
    this.#deps.store(founding);
    this.#founding = founding;
    this.#offers.clear();
    this.#disconnectForeign();
    this.admit();
    this.#deps.founded(founding);
  }
}

const canFound = ({ role, lostData }: Pick<Hello, 'role' | 'lostData'>): boolean =>
  role !== 'replica' && !lostData;

/** A pod becomes a replica without any change of its own options if `statefulSet.members` is lowered. */
const replicaAdvice = (name: string): string =>
  `each process needs its own name. If it was this member, raise statefulSet.members again, or run \`holdfast members remove ${name}\``;

function foreign(hello: Hello, reason: string): Refusal {
  return { code: 'FOREIGN', message: `peer ${hello.name} ${reason}` };
}
