/** Questions about the list of peers in a status. */
import { majority } from '../raft/quorum.ts';
import type { PeerStatus } from './status.ts';

/** Whether the process that has reported `peers` reaches too few voters for a majority. False before a cluster has voters. */
export function lacksMajority(peers: readonly Pick<PeerStatus, 'hasVote' | 'isConnected'>[]): boolean {
  const voters = peers.filter(({ hasVote }) => hasVote);
  return voters.length > 0 && 2 * voters.filter(({ isConnected }) => isConnected).length <= voters.length;
}

/**
 * Given the zone of each voter, returns a zone with several voters whose failure would leave no majority. Five voters in
 * three zones must share zones, so sharing alone is harmless.
 */
export function criticalZoneOf(zones: readonly (string | undefined)[]): string | undefined {
  return zones.find((zone) => {
    const count = zones.filter((other) => other === zone).length;
    return zone !== undefined && count > 1 && zones.length - count < majority(zones.length);
  });
}

function awaitedBy(member: PeerStatus, peers: readonly PeerStatus[]): string {
  if (member.isConnected) return `the process at ${member.address} to stop`;
  if (!lacksMajority(peers)) return 'its vote, which it gets when it has copied the data';
  const absent = peers.filter(({ hasVote, isConnected }) => hasVote && !isConnected).map(({ name }) => name);
  return `a majority that can give it a vote: start ${absent.join(' or ')} with the previous data, or use \`holdfast recover\``;
}

/**
 * Joins each member that is down with its next process, and says what that process waits for.
 *
 * If c starts again without its data, the vote stays with the ended process until a majority has passed it on. So `peers` has
 * c twice, often at one address: as a member that refuses connections, and as a process that runs. While both processes run,
 * as in a blue-green deployment, each keeps its row.
 */
export function memberRows<Peer extends PeerStatus>(peers: readonly Peer[]): (Peer & PeerStatus)[] {
  return peers.flatMap((peer) => {
    const member = peers.find(({ name, isMember }) => name === peer.name && isMember);
    const next = peers.find(({ name, isMember }) => name === peer.name && !isMember);
    if (member === undefined || next === undefined) return [peer];
    const waitsFor = awaitedBy(member, peers);
    if (peer !== member) return peer === next && !member.isConnected ? [] : [{ ...peer, waitsFor }];
    return [
      member.isConnected
        ? member
        : { ...next, isMember: true, ...(member.isLeaving && { isLeaving: true }), waitsFor },
    ];
  });
}

/**
 * Returns one entry for each name, for formats that identify a peer by its name. During a deployment a member can have two
 * processes. The one with the vote represents it, unless only the other one runs.
 */
export function onePerName(peers: readonly PeerStatus[]): PeerStatus[] {
  const byName = new Map<string, PeerStatus>();
  for (const peer of peers) {
    const first = byName.get(peer.name);
    if (first === undefined) byName.set(peer.name, peer);
    else if (!first.isConnected) byName.set(peer.name, { ...peer, isMember: first.isMember });
  }
  return [...byName.values()];
}

/** Returns the members without any connected process of that name. */
export function missingMembers<Peer extends PeerStatus>(peers: readonly Peer[]): Peer[] {
  return peers.filter(
    ({ name, isMember }) => isMember && !peers.some((peer) => peer.name === name && peer.isConnected),
  );
}

/** Returns the names as a text such as `a, b, c`. */
export function namesOf(peers: readonly { readonly name: string }[]): string {
  return peers.map(({ name }) => name).join(', ');
}

/** Returns a text as the start of a sentence. */
export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
