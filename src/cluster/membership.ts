/**
 * Decides which processes belong to the cluster, founds it, and admits new processes (rules I1 to I3, C4).
 *
 * A cluster is founded once, by the peer with the first name. It waits until it is connected to all others
 * and none of them belongs to a cluster. It then creates the founding record, with a cluster id and the id of
 * each member. A process without a record that meets a cluster receives the record of this cluster. It
 * follows the logs without a vote, until it receives one from the leaders (`member-changes.ts`).
 *
 * A process that may have lost its data founds no cluster, and keeps its files until the cluster works without
 * it. Only then it receives the record (rule C10).
 */

import type { HoldfastError } from '../errors.js';
import { type VersionRange, versionError } from '../log/entry-version.js';
import { differingLimit, type FoundingLimits, type FoundingRecord } from '../log/identity.js';
import { type Hello, type PeerRole, zeroId } from '../net/handshake.js';
import type { LinkPeer } from '../net/link.js';
import { memberIdOf } from '../net/member-id.js';
import type { Member } from '../raft/configuration.js';
import type { MemberId } from '../raft/types.js';
import { memberOf, twoWitnesses, witnessConflict } from './witness-members.js';

/** Why a process is refused. */
export interface Refusal {
  readonly code: 'FOREIGN' | 'VERSION';
  readonly message: string;
}

/** Dependencies of a {@link Membership}. */
export interface MembershipDeps {
  readonly self: LinkPeer;
  readonly role: PeerRole;
  /** Whether this process may have lost the data of a cluster. */
  readonly lostData: boolean;
  /** The peers that found the cluster, from the options. */
  readonly peers: readonly LinkPeer[];
  readonly incarnation: string;
  readonly runId: string;
  readonly shards: number;
  /** A digest of the list of peers. */
  readonly peersDigest: string;
  /** Limits for the encodings of collections, by name. */
  readonly limits: FoundingLimits;
  /** Whether a member of the cluster has this name. */
  readonly isMember: (name: string) => boolean;
  /** The founding record in the data directory. */
  readonly founding: FoundingRecord | undefined;
  /** The cluster versions of this release. */
  readonly versions: VersionRange;
  /** Called if the cluster uses a later version, so that this process can never take part (rule V5). */
  readonly outdated: (error: HoldfastError) => void;
  /** Creates a founding record for these members and this cluster version. */
  readonly found: (members: readonly Member[], version: number) => FoundingRecord;
  /** Makes the record durable. Throws if it cannot. */
  readonly store: (founding: FoundingRecord) => void;
  readonly send: (to: MemberId, founding: FoundingRecord) => void;
  /** Whether a majority of the members serves all shards. */
  readonly isServing: () => boolean;
  /** Called when this process belongs to a cluster. */
  readonly founded: (founding: FoundingRecord) => void;
}

/** The cluster of one process. */
export class Membership {
  readonly #deps: MembershipDeps;
  readonly #connected = new Map<MemberId, Hello>();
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

  /** This cluster version is committed. */
  setVersion(version: number): void {
    this.#version = Math.max(this.#version, version);
  }

  /** Returns the identity of this process for a handshake. */
  hello(): Hello {
    const { self, role, lostData, incarnation, runId, shards, peersDigest, limits } = this.#deps;
    const clusterId = this.#founding?.clusterId ?? zeroId;
    const process = { ...self, role, lostData, incarnation, runId };
    const clusterVersion = Math.max(this.#version, this.#founding?.version ?? 0);
    return {
      clusterId,
      ...process,
      versions: this.#deps.versions,
      clusterVersion,
      shards,
      peersDigest,
      limits,
    };
  }

  /** Returns why a process is refused, or undefined if it is accepted. */
  checkPeer(hello: Hello): Refusal | undefined {
    const { shards, limits, peersDigest } = this.#deps;
    const clusterId = this.#founding?.clusterId ?? zeroId;
    if (hello.shards !== shards) return foreign(hello, `has ${hello.shards} shards, not ${shards}`);
    const differing = differingLimit(hello.limits, limits);
    if (differing !== undefined) {
      const { name, left, right } = differing;
      return foreign(hello, `has limits.${name}: ${left}, not ${right}`);
    }
    if (hello.clusterId !== zeroId && clusterId !== zeroId && hello.clusterId !== clusterId)
      return foreign(hello, 'belongs to another cluster');
    if (hello.role === 'replica' && this.#deps.isMember(hello.name))
      return foreign(hello, 'is a replica with the name of a member; each process needs its own name');
    const isFounding = hello.clusterId === zeroId && clusterId === zeroId;
    const bothFound = isFounding && canFound(hello) && canFound(this.#deps);
    if (bothFound && hello.role === 'witness' && this.#deps.role === 'witness')
      return { code: 'FOREIGN', message: twoWitnesses(this.#deps.self.name, hello.name) };
    return bothFound && hello.peersDigest !== peersDigest
      ? foreign(hello, 'has a different list of peers, so they cannot found a cluster')
      : this.#checkVersions(hello);
  }

  /** An outdated process is not refused. It receives the proof of this one, and then stops by itself. */
  #checkVersions(hello: Hello): Refusal | undefined {
    const { versions, outdated } = this.#deps;
    if (hello.clusterVersion > versions.newest) {
      const error = versionError(hello.clusterVersion, versions, `peer ${hello.name}`);
      outdated(error);
      return {
        code: 'VERSION',
        message: `the release of peer ${this.#deps.self.name} lacks cluster version ${hello.clusterVersion}`,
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
    if (this.#founding === undefined) this.#foundCluster();
    else this.admit();
  }

  /** Sends the founding record to connected processes without one. Called regularly. */
  admit(): void {
    const founding = this.#founding;
    if (founding === undefined) return;
    for (const [id, hello] of this.#connected) {
      if (hello.clusterId !== zeroId || (hello.lostData && !this.#deps.isServing())) continue;
      this.#connected.set(id, { ...hello, clusterId: founding.clusterId });
      this.#deps.send(id, founding);
    }
  }

  /** A process is no longer connected. */
  down(peer: MemberId): void {
    this.#connected.delete(peer);
  }

  /** Founds a cluster if this process is its only member. */
  start(): void {
    if (this.#founding === undefined) this.#foundCluster();
  }

  /** Handles a founding record from another process. Returns why it is refused, or undefined. */
  received(founding: FoundingRecord): Refusal | undefined {
    if (this.#founding === undefined) this.#setFounding(founding);
    else if (this.#founding.clusterId !== founding.clusterId)
      return { code: 'FOREIGN', message: 'another cluster was founded with this peer' };
    return undefined;
  }

  #foundCluster(): void {
    const { self, peers, found } = this.#deps;
    const [first] = peers.map(({ name }) => name).sort();
    if (!canFound(this.#deps) || self.name !== first) return;
    const connected = [...this.#connected.values()];
    // A cluster exists: its record arrives soon.
    if (connected.some(({ clusterId }) => clusterId !== zeroId)) return;
    const members = peers.flatMap(({ name, address }) => {
      const hello = connected.find((other) => other.name === name && canFound(other));
      const its = name === self.name ? this.#deps : hello;
      return its === undefined ? [] : memberOf({ name, address, id: memberIdOf(its.incarnation) }, its.role);
    });
    const version = Math.min(...[this.#deps, ...connected].map(({ versions }) => versions.newest));
    if (members.length === peers.length && witnessConflict(members) === undefined)
      this.#setFounding(found(members, version));
  }

  /** Stores the record before it is used or sent, so that it survives a crash. */
  #setFounding(founding: FoundingRecord): void {
    const { versions } = this.#deps;
    if (founding.version > versions.newest) throw versionError(founding.version, versions, 'the cluster');
    this.#deps.store(founding);
    this.#founding = founding;
    this.admit();
    this.#deps.founded(founding);
  }
}

const canFound = ({ role, lostData }: Pick<Hello, 'role' | 'lostData'>): boolean =>
  role !== 'replica' && !lostData;

function foreign(hello: Hello, reason: string): Refusal {
  return { code: 'FOREIGN', message: `peer ${hello.name} ${reason}` };
}
