/** The members as `members.list()`, `holdfast members` and the console show them. */
import type { PeerStatus } from '../events.js';

/** Whether the process that has reported `peers` reaches too few voters for a majority. False before a cluster has voters. */
export function lacksMajority(peers: readonly Pick<PeerStatus, 'hasVote' | 'up'>[]): boolean {
  const voters = peers.filter(({ hasVote }) => hasVote);
  return voters.length > 0 && 2 * voters.filter(({ up }) => up).length <= voters.length;
}

function awaitedBy(member: PeerStatus, peers: readonly PeerStatus[]): string {
  if (member.up) return `the process at ${member.address} to stop`;
  if (!lacksMajority(peers)) return 'its vote, which it gets when it has copied the data';
  const absent = peers.filter(({ hasVote, up }) => hasVote && !up).map(({ name }) => name);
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
    if (peer !== member) return peer === next && !member.up ? [] : [{ ...peer, waitsFor }];
    return [
      member.up
        ? member
        : { ...next, isMember: true, ...(member.isLeaving && { isLeaving: true }), waitsFor },
    ];
  });
}
