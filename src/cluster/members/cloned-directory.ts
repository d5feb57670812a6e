/**
 * Decides which of two processes continues if they were started from copies of one directory (rule I6). Both have the same
 * incarnation, and so the same vote. Each would otherwise serve its own version of the data.
 */
import { HoldfastError } from '../../errors.js';
import type { Hello, Served } from '../../net/handshake.js';
import type { Refusal } from '../../net/link.js';

/** A smaller difference between two durations can come from the delay of a handshake. */
const CLEAR_LEAD_MS = 10_000;
const NEVER: Served = { forMs: 0, sinceMs: Number.MAX_SAFE_INTEGER };

/**
 * Whether `one` continues, and `other` stops.
 *
 * A working majority of several voters comes first (rule I9). Otherwise a forgotten copy that has idled for longer would stop
 * a cluster, and so would the old process of a partitioned node whose volume the platform has attached to another one.
 */
export function prevails(one: Hello, other: Hello): boolean {
  if (hasMajority(one) !== hasMajority(other)) return hasMajority(one);
  // While both wait for a majority, their durations stand still, so even a small difference is reliable.
  const areWaiting = [one, other].every((hello) => hasPeers(hello) && !hasMajority(hello));
  return hasServedLonger(one, other, areWaiting ? 0 : CLEAR_LEAD_MS);
}

/**
 * Whether `loser` must keep running although `winner` prevails for now.
 *
 * A copy that has grown into a cluster of its own has no majority during a restart or an election. If it stopped then,
 * it would take its followers with it, and a forgotten copy would win by lucky timing. It acknowledges no write without a
 * majority, so it can safely wait. The next handshake after it has a majority again decides.
 */
export function awaitsMajority(loser: Hello, winner: Hello): boolean {
  return loser.historyId !== winner.historyId && hasPeers(loser) && !hasMajority(loser);
}

const hasPeers = ({ cluster }: Hello): boolean => (cluster?.members.length ?? 0) > 1;
const hasMajority = (hello: Hello): boolean => hasPeers(hello) && hello.cluster?.isServing === true;

/**
 * Whether `one` has served longer than `other`. For two different runs, exactly one order is true.
 *
 * The durations need no synchronized clocks, but they keep growing. If they are almost equal, two concurrent handshakes
 * could order them differently, and both processes would stop. `sinceMs` is constant for a run, so it decides close cases.
 */
function hasServedLonger(one: Hello, other: Hello, clearLeadMs: number): boolean {
  const [{ served: ours = NEVER }, { served: theirs = NEVER }] = [one, other];
  if (Math.abs(ours.forMs - theirs.forMs) > clearLeadMs) return ours.forMs > theirs.forMs;
  return ours.sinceMs === theirs.sinceMs ? one.runId < other.runId : ours.sinceMs < theirs.sinceMs;
}

/** Returns the error with which `own` stops, because `winner` continues. */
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

/** The code of {@link followedCloneError} on the connection. The receiver is faulted with `FOREIGN`. */
export const CLONED = 'CLONED';

/** Returns the error for the standbys and followers of a copy that has lost against `winner`. */
export function followedCloneError(winner: Hello): HoldfastError {
  const reason = `our data goes back to a copy of the directory of ${describe(winner)}, which continues instead`;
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
