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
 * A voter of a larger cluster serves only with a majority. Suppose that a node is partitioned, and the platform attaches its
 * volume to another one. The old process has been running for longer, but has served nothing since, and its log is outdated.
 */
export function prevails(one: Hello, other: Hello): boolean {
  const needMajority = [one, other].every(({ cluster }) => (cluster?.members.length ?? 0) > 1);
  if (needMajority && one.cluster?.isServing !== other.cluster?.isServing)
    return one.cluster?.isServing === true;
  return hasServedLonger(one, other);
}

/**
 * Whether `one` has served longer than `other`. For two different runs, exactly one order is true.
 *
 * The durations need no synchronized clocks, but they keep growing. If they are almost equal, two concurrent handshakes
 * could order them differently, and both processes would stop. `sinceMs` is constant for a run, so it decides close cases.
 */
function hasServedLonger(one: Hello, other: Hello): boolean {
  const [{ served: ours = NEVER }, { served: theirs = NEVER }] = [one, other];
  if (Math.abs(ours.forMs - theirs.forMs) > CLEAR_LEAD_MS) return ours.forMs > theirs.forMs;
  return ours.sinceMs === theirs.sinceMs ? one.runId < other.runId : ours.sinceMs < theirs.sinceMs;
}

/** Returns the error with which `own` stops, because `winner` has served longer. */
export function clonedDirectoryError(own: Hello, winner: Hello): HoldfastError {
  return new HoldfastError(
    'FOREIGN',
    `the data directory of ${own.name} is a copy of the one that ${describe(winner)} uses, which has served longer. ` +
      'This process has stopped and kept its files; writes that it has accepted are only in those files. ' +
      'Start it with an empty directory, and it copies the data from the cluster. ' +
      'If the directory came from a container image, exclude it in .dockerignore',
  );
}

/** Returns the error for the processes that have joined a copy which has lost against `winner`. They repair themselves (rule C10). */
export function joinedCloneError(winner: Hello): HoldfastError {
  const reason = `it was started from a copy of the directory of ${describe(winner)}, and has stopped`;
  return new HoldfastError(
    'LOST_STATE',
    `${reason}. Open this store again, and it copies the data from ${winner.name}`,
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
