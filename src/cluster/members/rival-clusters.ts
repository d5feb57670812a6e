/**
 * Decides what happens when processes of two different clusters connect (rule C16). They always refuse each other. But
 * if one cluster has superseded the other, both could acknowledge writes for the same application (split brain). So the
 * process of the superseded cluster must also stop.
 */

import { digestOf } from '../../base/digest.ts';
import { HoldfastError } from '../../base/errors.ts';
import type { ClusterFacts, Hello } from '../../net/handshake.ts';
import type { LinkPeer } from '../../net/link.ts';

/** Returns the short hash of name and address that identifies a member in a handshake. */
export function memberDigest({ name, address }: LinkPeer): string {
  return digestOf([name, address]).slice(0, 12);
}

/** Returns why `process` must stop in favor of `rival`, or undefined if it need not. Both sides compute this. */
export function reasonToYield(process: Hello, rival: Hello): HoldfastError | undefined {
  const own = process.cluster;
  const other = rival.cluster;
  if (own === undefined || !other?.isServing) return undefined;
  const ownAncestors = own.ancestors ?? [];
  const otherAncestors = other.ancestors ?? [];
  if (ownAncestors.includes(rival.clusterId)) return undefined;
  // If `holdfast recover` was run on two peers of one cluster, neither result descends from the other. The cluster with
  // more recoveries wins, and then the lower id. Comparing ids alone could form a cycle: A loses to B, B loses to A's
  // ancestor, and that ancestor loses to A.
  const isTwin = ownAncestors.some((id) => otherAncestors.includes(id));
  const lead = otherAncestors.length - ownAncestors.length;
  const isBeaten = isTwin && (lead === 0 ? rival.clusterId < process.clusterId : lead > 0);
  if (otherAncestors.includes(process.clusterId) || isBeaten) {
    const text = `the cluster was recovered without this process, and continues on ${rival.name}`;
    return new HoldfastError(
      'LOST_STATE',
      `${text}. When this store is opened again, it copies the data from there`,
    );
  }
  if (isTwin) return undefined;
  // Only trust a voter's claim that its cluster has a working majority (`isServing`). A replica believes that its
  // cluster works until the last leader reports are two seconds old. In that time all voters may have died, and their
  // replacements may have bootstrapped a cluster.
  if (!other.isVoter) return undefined;
  const isYounger =
    own.bootstrappedAtMs === other.bootstrappedAtMs
      ? process.clusterId > rival.clusterId
      : own.bootstrappedAtMs > other.bootstrappedAtMs;
  const hasLost = isInPlaceOf(own, other) && (isYounger || !isInPlaceOf(other, own));
  const listEachOther = hasListed(process, rival) && hasListed(rival, process);
  const mustYield = hasLost || (isYounger && listEachOther);
  if (!mustYield) return undefined;
  return new HoldfastError(
    'FOREIGN',
    `${process.name} runs a second cluster, while the first one still works on ${rival.name}. ` +
      'Writes to the second cluster are not in the first. To join the first, list all members in peers, and start ' +
      `${process.name} again. If it has a directory, first move that aside, and keep it for those writes`,
  );
}

/**
 * Whether every member of `cluster` is or was a voter of `other`, by name and address. That means that `cluster` was
 * bootstrapped by members of `other` that had lost their data. A single match proves nothing: two clusters deployed
 * from one template have the same names, and a platform can reassign an address from one cluster to the other.
 */
function isInPlaceOf(cluster: ClusterFacts, other: ClusterFacts): boolean {
  return cluster.members.length > 0 && cluster.members.every((member) => other.members.includes(member));
}

/**
 * Whether a discovered process has had the cluster of `rival` in its peer list for longer than `listLagMs`. A stale,
 * reused address would be gone by then. So if this holds in both directions, both clusters serve the same application.
 */
export function hasListed({ cluster }: Hello, rival: Hello): boolean {
  return cluster?.rivals?.includes(rival.clusterId) === true;
}

/** Returns the error for a non-voter whose members have bootstrapped a new cluster without it. */
export function leftBehindError(names: readonly string[]): HoldfastError {
  return new HoldfastError(
    'FOREIGN',
    `this process's cluster no longer exists: ${names.join(', ')} belong to a new one. ` +
      'If this process has a directory, keep it: it may be the last copy of the old data, which `holdfast recover` can use. ' +
      'To join the new cluster, move that directory aside, and start this process again',
  );
}
