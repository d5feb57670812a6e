/**
 * Tracks which processes are connected to each other, according to their reports (rules C17 and C18).
 *
 * A process's own connections say nothing about those between its peers. In a rolling update, b and c restart at new IP
 * addresses, and each still has the other's old address in its DNS cache. Both reach a, so from a everything looks
 * healthy. But if a stops, b and c cannot elect a leader until a cache entry expires.
 */

import { isIP } from 'node:net';
import { formatAddress, splitAddress } from '../../net/address.ts';
import type { LinkTarget } from '../../net/link-targets.ts';
import type { Member } from '../../raft/configuration.ts';
import { type Electorate, hasQuorum } from '../../raft/quorum.ts';
import type { MemberId } from '../../raft/types.ts';
import { namesOf } from '../../status/peers.ts';
import type { PeerInfo } from '../protocol.ts';
import type { ConnectedPeer, ReportedLink } from '../transport.ts';

/** Dependencies of a {@link Mesh}. */
export interface MeshDeps {
  readonly self: MemberId;
  readonly connected: ReadonlyMap<MemberId, ConnectedPeer>;
  /** Whether a connected process belongs to our cluster. The reports of other processes are ignored. */
  readonly sharesCluster: (id: MemberId) => boolean;
}

/** The connection graph of the processes that may vote, as seen by this process. */
export class Mesh {
  readonly #deps: MeshDeps;

  constructor(deps: MeshDeps) {
    this.#deps = deps;
  }

  /** The connections that this process reports. Replicas are left out, because there can be hundreds of them. */
  get ownLinks(): ReportedLink[] {
    return [...this.#deps.connected.values()].flatMap(({ id, peerKind, host }) =>
      peerKind === 'replica' ? [] : { id, host },
    );
  }

  /** Whether two processes are connected. Unless one of them is this process, both must have reported it. */
  areConnected(one: MemberId, other: MemberId): boolean {
    const { self, connected } = this.#deps;
    if (one === other) return true;
    if (one === self || other === self) return connected.has(one === self ? other : one);
    return this.#linkOf(one, other) !== undefined && this.#linkOf(other, one) !== undefined;
  }

  /** Whether a process is not connected to this one, although another process reports a connection to it. */
  isOnlyReachedByOthers(id: MemberId): boolean {
    return !this.areConnected(this.#deps.self, id) && this.#linksTo(id).length > 0;
  }

  /**
   * C17: if missing connections keep `remaining` from forming a fully connected majority, returns the voters that are
   * missing one. Returns an empty array if they do form such a majority, or if they are too few for any majority.
   */
  splitAmong(electorate: Electorate, remaining: readonly MemberId[]): MemberId[] {
    const isMajority = (ids: readonly MemberId[]) => hasQuorum(electorate, (id) => ids.includes(id));
    if (!isMajority(remaining) || isMajority(this.#fullyConnected(remaining))) return [];
    return remaining.filter((id) => this.#missingLinks(id, remaining) > 0);
  }

  /**
   * C13: whether this process is missing a connection that the remaining voters would need to form a majority if one
   * more voter stopped.
   */
  blocksNextStop(electorate: Electorate): boolean {
    const { self, connected } = this.#deps;
    // A process that has just acquired the directory lock has the data, but cannot know which connections are missing
    // until it has reconnected and received a report.
    const hasNoReport = [...connected.values()].every(
      ({ peerKind, report }) => peerKind === 'replica' || !report?.links,
    );
    if (hasNoReport && electorate.voters.length > 1 && electorate.voters.includes(self)) return true;
    const unreached = electorate.voters.filter((id) => this.isOnlyReachedByOthers(id));
    if (unreached.length === 0) return false;
    const running = [...electorate.voters.filter((id) => this.areConnected(self, id)), ...unreached];
    return running.some((next) => {
      const remaining = running.filter((id) => id !== next);
      return this.splitAmong(electorate, remaining).includes(self);
    });
  }

  /**
   * C18: returns the IP addresses at which other processes reach those of `members` that this process does not reach.
   * An IP address in the log needs no lookup, so only members with a host name or without an address are considered.
   *
   * @param sharedPort - The port for a member without an address: a discovered process that is not in the peer list
   * yet.
   */
  learnedTargets(members: readonly Member[], sharedPort: number | undefined): LinkTarget[] {
    const targets = members.flatMap(({ id, name, address }) => {
      const { host: stated, port } = address === '' ? { host: '', port: sharedPort } : splitAddress(address);
      if (port === undefined || isIP(stated) !== 0 || !this.isOnlyReachedByOthers(id)) return [];
      return this.#linksTo(id).flatMap(({ host }) =>
        host === undefined ? [] : { id, name, address: formatAddress({ host, port }), isLearned: true },
      );
    });
    return [...new Map(targets.map((target) => [`${target.id} ${target.address}`, target])).values()];
  }

  /**
   * Returns a subset of `ids` in which all pairs are connected, by dropping the worst-connected process until no
   * connection is missing. That finds the largest subset among up to four processes. Among more it may find a smaller
   * one, which only delays a stop, whereas an exact search could take exponential time.
   */
  #fullyConnected(ids: readonly MemberId[]): readonly MemberId[] {
    const missing = ids.map((id) => this.#missingLinks(id, ids));
    const most = Math.max(0, ...missing);
    return most === 0 ? ids : this.#fullyConnected(ids.toSpliced(missing.indexOf(most), 1));
  }

  #missingLinks(id: MemberId, others: readonly MemberId[]): number {
    return others.filter((other) => !this.areConnected(id, other)).length;
  }

  #linksTo(id: MemberId): ReportedLink[] {
    return [...this.#deps.connected.keys()].flatMap((from) => this.#linkOf(from, id) ?? []);
  }

  #linkOf(from: MemberId, to: MemberId): ReportedLink | undefined {
    const { connected, sharesCluster } = this.#deps;
    return sharesCluster(from) ? connected.get(from)?.report?.links?.find(({ id }) => id === to) : undefined;
  }
}

/** Returns the result of {@link Mesh.splitAmong} as a reason for users, or undefined if it is empty. */
export function describeSplit(split: readonly MemberId[], peers: readonly PeerInfo[]): string | undefined {
  if (split.length === 0) return undefined;
  return `the voters ${namesOf(peers.filter(({ id }) => split.includes(id)))} are not connected to each other`;
}
