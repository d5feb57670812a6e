/** Weighs the cost of replaying a log against the cost of a snapshot, which grows with the data (rule S5). */
import { limits } from '../../base/limits.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { StateMachine } from '../shard/state-machine.ts';

/** A slow core loads a snapshot of small keys at about this many bytes of memory per millisecond. */
const LOADED_BYTES_PER_MS = 200_000;
/**
 * A replay may take this many times as long as loading the data. A process that stops during the resulting snapshot
 * also has to replay the entries that arrived meanwhile.
 */
const REPLAY_TO_LOAD = 1.6;
/** Keeps a small store that runs many scripts from taking snapshots back to back. */
const REPLAY_MS_MIN = 1_500;
/** The log on disk may grow to this fraction of the data's memory, which is about half the size of its snapshot. */
const LOG_TO_DATA = 1 / 3;

/** Estimates how long it takes to load keys that use `dataBytes` of memory. */
export const loadMs = (dataBytes: number): number => dataBytes / LOADED_BYTES_PER_MS;

/** Returns the execution time of a log at which a snapshot should replace it. */
export const replayMsMax = (dataBytes: number): number =>
  Math.max(REPLAY_MS_MIN, REPLAY_TO_LOAD * loadMs(dataBytes));

/** Returns the size of a log on disk at which a snapshot should replace it. */
export const replayBytesMax = (dataBytes: number): number =>
  Math.max(limits.snapshotLogBytes, LOG_TO_DATA * dataBytes);

/** Returns the highest index from which the entries up to `end` took more than `workMs` to execute, or 0. */
export function indexBeforeWork(
  machine: Pick<StateMachine, 'workMsAfter'>,
  end: LogIndex,
  workMs: number,
): LogIndex {
  const limitMs = machine.workMsAfter(end) + workMs;
  let low = 0;
  let high = end;
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (machine.workMsAfter(middle) > limitMs) low = middle;
    else high = middle;
  }
  return low;
}
