/**
 * Decides what happens when processes of two different clusters meet (rule C16). They always refuse each other. But if
 * one cluster has taken the place of the other, both could acknowledge writes for the same application. So the process of
 * the wrong one must also stop.
 */

import { digestOf } from '../../base/digest.js';
import { HoldfastError } from '../../errors.js';
import type { ClusterFacts, Hello } from '../../net/handshake.js';
import type { LinkPeer } from '../../net/link.js';

/** Returns what a hello contains for each member of its cluster. */
export function memberDigest({ name, address }: LinkPeer): string {
  return digestOf([name, address]).slice(0, 12);
}

/** Returns why `process` must stop after it has met `rival`, or undefined if it may continue. Both sides compute this alike. */
export function reasonToYield(process: Hello, rival: Hello): HoldfastError | undefined {
  const [own, other] = [process.cluster, rival.cluster];
  if (own === undefined || !other?.isServing) return undefined;
  const [ownAncestors, otherAncestors] = [own.ancestors ?? [], other.ancestors ?? []];
  if (ownAncestors.includes(rival.clusterId)) return undefined;
  // If two survivors of one cluster were recovered, neither has the better claim. The number of recoveries decides before the
  // ids do. Otherwise a cluster could lose against a twin which itself loses against an ancestor of that cluster.
  const isTwin = ownAncestors.some((id) => otherAncestors.includes(id));
  const lead = otherAncestors.length - ownAncestors.length;
  const isBeaten = isTwin && (lead === 0 ? rival.clusterId < process.clusterId : lead > 0);
  if (otherAncestors.includes(process.clusterId) || isBeaten) {
    const text = `the cluster was recovered without this peer, and continues on ${rival.name}`;
    return new HoldfastError(
      'LOST_STATE',
      `${text}. When this peer is opened again, it copies the data from there`,
    );
  }
  if (isTwin) return undefined;
  // A replica takes its cluster for working until the last reports of the leaders are two seconds old. Within that time, all
  // voters can have died and their successors can have founded a cluster. Only a living voter shows that this has not happened.
  if (!other.isVoter) return undefined;
  const isYounger =
    own.foundedAtMs === other.foundedAtMs
      ? process.clusterId > rival.clusterId
      : own.foundedAtMs > other.foundedAtMs;
  const hasLost = isInPlaceOf(own, other) && (isYounger || !isInPlaceOf(other, own));
  if (!hasLost && !(isYounger && hasListed(process, rival) && hasListed(rival, process))) return undefined;
  return new HoldfastError(
    'FOREIGN',
    `${process.name} runs a second cluster, while the first one still works on ${rival.name}. ` +
      'Writes to the second cluster are not in the first. To join the first, list all members in peers, and start ' +
      `${process.name} again without data (with an empty directory, if it has one)`,
  );
}

/**
 * Whether each member of `cluster` has voted in `other`, with its name and address. It was then founded by members of
 * `other` that had lost their data. A single equal member proves nothing: two clusters from one template have the same
 * names, and a platform can give the address of a process of one cluster to a process of the other.
 */
function isInPlaceOf(cluster: ClusterFacts, other: ClusterFacts): boolean {
  return cluster.members.length > 0 && cluster.members.every((member) => other.members.includes(member));
}

/**
 * Whether the list of a discovered process has had the cluster of `rival` for longer than `listLagMs`. A reused address is
 * gone from a list by then. So if this holds in both directions, the two clusters serve the same application.
 */
export function hasListed({ cluster }: Hello, rival: Hello): boolean {
  return cluster?.rivals?.includes(rival.clusterId) === true;
}

/** Returns the error of a process without a vote, after its members have started a new cluster without it. */
export function leftBehindError(names: readonly string[]): HoldfastError {
  return new HoldfastError(
    'FOREIGN',
    `the cluster of this process has ended: ${names.join(', ')} belong to a new one. ` +
      'To join it, start this process again without data (with an empty directory, if it has one)',
  );
}
