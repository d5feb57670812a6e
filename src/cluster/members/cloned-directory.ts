/**
 * Decides which of two processes keeps running if both were started from copies of one data directory (rule I6). The
 * copies have the same incarnation, and so the same Raft id. If both ran, each would serve its own version of the data.
 */
import { HoldfastError } from '../../base/errors.ts';
import type { Hello, Served } from '../../net/handshake.ts';
import type { Refusal } from '../../net/link.ts';

/**
 * If two copies' total times in service differ by less than this, they tie, because handshake latency could explain the
 * gap.
 */
const CLEAR_LEAD_MS = 10_000;
const NEVER: Served = { forMs: 0, sinceMs: Number.MAX_SAFE_INTEGER };

/**
 * Whether `one` keeps running and `other` must stop.
 *
 * Both run on copies of one data directory, and normally the copy with more time in service wins. But if only one is in
 * a working majority of several voters, that one wins (rule I9). Otherwise a forgotten copy that has been idling for
 * longer could stop a live cluster. So could the old process on a partitioned node whose volume the platform has
 * reattached to another node.
 */
export function prevails(one: Hello, other: Hello): boolean {
  if (hasMajority(one) !== hasMajority(other)) return hasMajority(one);
  // While neither has a majority, their time-in-service counters do not advance, so even a small difference is
  // reliable.
  const areWaiting = [one, other].every((hello) => hasPeers(hello) && !hasMajority(hello));
  return hasServedLonger(one, other, areWaiting ? 0 : CLEAR_LEAD_MS);
}

/**
 * Whether `loser` must keep running for now, although `winner` runs on a copy of the same directory and currently takes
 * priority.
 *
 * A copy that has grown into its own cluster has no majority during a restart or an election. Stopping it then would
 * also stop its followers, and a forgotten copy would win by lucky timing. Waiting is safe, because `loser` cannot
 * acknowledge writes without a majority. The first handshake after it regains its majority decides.
 */
export function awaitsMajority(loser: Hello, winner: Hello): boolean {
  return loser.historyId !== winner.historyId && hasPeers(loser) && !hasMajority(loser);
}

const hasPeers = ({ cluster }: Hello): boolean => (cluster?.members.length ?? 0) > 1;
const hasMajority = (hello: Hello): boolean => hasPeers(hello) && hello.cluster?.isServing === true;

/**
 * Whether `one` has served longer than `other`. For two different processes, this is true in exactly one direction.
 *
 * Comparing `forMs` needs no synchronized clocks, but the values keep growing. If they are almost equal, two concurrent
 * handshakes could order them differently, and both processes would stop. So close cases are decided by `sinceMs`,
 * which is constant until the process restarts.
 */
function hasServedLonger(one: Hello, other: Hello, clearLeadMs: number): boolean {
  const ours = one.served ?? NEVER;
  const theirs = other.served ?? NEVER;
  if (Math.abs(ours.forMs - theirs.forMs) > clearLeadMs) return ours.forMs > theirs.forMs;
  return ours.sinceMs === theirs.sinceMs ? one.runId < other.runId : ours.sinceMs < theirs.sinceMs;
}

/**
 * Returns the error that stops the process `own` because `winner` runs on a copy of the same directory and takes
 * priority.
 */
export function clonedDirectoryError(own: Hello, winner: Hello): HoldfastError {
  const reason = hasMajority(winner) ? 'has a working majority' : 'has served longer';
  return new HoldfastError(
    'FOREIGN',
    `${own.name} and ${describe(winner)} run on copies of one data directory, and the other process ${reason}. ` +
      'This process has stopped and kept its files, which are the only place with the writes that it has accepted. ' +
      'Move its directory aside, and it copies the data from the cluster at its next start. If this directory has the data ' +
      'that you need, do that with the other one instead. If the copies came from a container image, exclude the directory in .dockerignore',
  );
}

/** The error code that {@link followedCloneError} has on the wire. The receiver fails with `FOREIGN`. */
export const CLONED = 'CLONED';

/**
 * Returns the error for processes that replicate from a copied directory whose process must stop in favor of `winner`.
 */
export function followedCloneError(winner: Hello): HoldfastError {
  const reason = `this peer's data comes from a copy of the directory of ${describe(winner)}, which continues instead`;
  return new HoldfastError(
    CLONED,
    `${reason}. All files are kept. Move the directory aside, and start again`,
  );
}

/** Returns the refusal for a process whose directory is a copy of the one that `owner` uses. */
export function cloneRefusal(clone: Hello, owner: Pick<Hello, 'name' | 'address'>): Refusal {
  const reason = `the directory of ${describe(clone)} is a copy of the one that ${describe(owner)} uses`;
  return { code: 'FOREIGN', message: `${reason}; each process needs its own directory` };
}

function describe({ name, address }: Pick<Hello, 'name' | 'address'>): string {
  return address === '' ? name : `${name} at ${address}`;
}
