/**
 * Decides what happens when processes of two different clusters meet (rule C16). They always refuse each other. But if
 * one cluster has taken the place of the other, both could acknowledge writes for the same application. So the process of
 * the wrong one must also stop.
 */

import { digestOf } from '../../digest.js';
import { HoldfastError } from '../../errors.js';
import { type Hello, zeroId } from '../../net/handshake.js';
import type { LinkPeer } from '../../net/link.js';

/** Returns what a hello contains for each member of its cluster. */
export function memberDigest({ name, address }: LinkPeer): string {
  return digestOf([name, address]).slice(0, 12);
}

/** Returns why `process` must stop after it has met `rival`, or undefined if it may continue. Both sides compute this alike. */
export function reasonToYield(process: Hello, rival: Hello): HoldfastError | undefined {
  const [own, other] = [process.cluster, rival.cluster];
  if (own === undefined || !other?.isServing) return undefined;
  // If two survivors of one cluster were recovered, neither has the better claim, so the ids decide.
  const isTwin = own.recoveredFrom !== zeroId && own.recoveredFrom === other.recoveredFrom;
  if (other.recoveredFrom === process.clusterId || (isTwin && rival.clusterId < process.clusterId)) {
    const text = `the cluster was recovered without this peer, and continues on ${rival.name}`;
    return new HoldfastError(
      'LOST_STATE',
      `${text}. When this peer is opened again, it copies the data from there`,
    );
  }
  if (isTwin || own.recoveredFrom === rival.clusterId) return undefined;
  // Only a cluster in which this name and address have voted has a claim to the process. Another one may just dial an
  // address that has been reused. If the own cluster has a claim to members of the other one, too, the older one continues.
  const self = memberDigest(process);
  if (!other.members.includes(self)) return undefined;
  const isMutual = own.members.some((member) => member !== self && other.members.includes(member));
  if (isMutual && other.foundedAtMs >= own.foundedAtMs) return undefined;
  return new HoldfastError(
    'FOREIGN',
    `${process.name} runs a second cluster: it is a member of another one, which still works on ${rival.name}. ` +
      'Writes to the second cluster are not in that one. To join it, list all members in peers, and start ' +
      `${process.name} again without data (with an empty directory, if it has one)`,
  );
}

/** Returns the error of a process without a vote, after its members have started a new cluster without it. */
export function leftBehindError(names: readonly string[]): HoldfastError {
  return new HoldfastError(
    'FOREIGN',
    `the cluster of this process has ended: ${names.join(', ')} belong to a new one. ` +
      'To join it, start this process again without data (with an empty directory, if it has one)',
  );
}
