/** The writes that a cluster without `dir` may lose when a majority of its voters dies at once. */
import { AT_OPEN, type Call, type History, isOk } from '../history.ts';

/** The death of several voters. The sets contain the `peer` of calls. */
export interface MajorityLoss {
  readonly atMs: number;
  /** The processes that keep running until the cluster has returned. */
  readonly survivors: ReadonlySet<string>;
  /** All other processes that were started before the loss, whether they have died or closed. */
  readonly gone: ReadonlySet<string>;
}

/** Keys with the same hash tag are in the same shard. */
const hashTagOf = ({ key }: Call): string => /^\{.*?\}/.exec(key)?.[0] ?? '';

/**
 * Removes the calls that the promise does not cover from a history, so that the checkers can judge the others as
 * strictly as ever. Returns the number of acknowledged writes that were lost.
 *
 * All calls of the survivors stay. A survivor that has completed a write or an `open()` has the log of that shard up to
 * the start of this call, so each call of another process that had ended by then stays too. Of the later calls of the gone
 * processes, the reads are removed, and so are the writes that the final value lacks. If a survivor has read such a
 * write, the checkers then find a read of a write that was never sent.
 */
export function forgetPermittedLosses(history: History, { atMs, survivors, gone }: MajorityLoss): number {
  const safeUntilMs = new Map<string, number>();
  for (const call of history.calls) {
    const hasLog = isOk(call) && (call.kind === 'write' || call.way === AT_OPEN);
    if (!hasLog || !survivors.has(call.peer) || call.endedMs > atMs) continue;
    safeUntilMs.set(hashTagOf(call), Math.max(call.beganMs, safeUntilMs.get(hashTagOf(call)) ?? 0));
  }
  const isAtRisk = (call: Call) =>
    isOk(call) && gone.has(call.peer) && call.endedMs >= (safeUntilMs.get(hashTagOf(call)) ?? 0);
  let lost = 0;
  for (const { reads, writes, final } of history.keys.values()) {
    reads.splice(0, reads.length, ...reads.filter((read) => !isAtRisk(read)));
    for (const write of [...writes.values()].filter(isAtRisk)) {
      // A run that has ended early has no final values, so each of these writes may or may not have been kept.
      if (final === undefined) writes.set(write.id, { ...write, outcome: 'unknown', length: 0 });
      else if (!final.includes(write.id) && writes.delete(write.id)) lost++;
    }
  }
  return lost;
}
