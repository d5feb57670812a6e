/** What the journals of one fault show. These functions only compute, so that a test can feed them known histories. */
import type { JournalEntry } from '../../applications/journal.js';
import type { Point } from '../../harness/result.js';

/** The entries of one process, in the order in which it has written them. */
export type Journal = readonly JournalEntry[];

/** The counts of the calls around a fault, and of the promises that were broken. */
export interface Verdict {
  readonly acknowledged: number;
  /** Writes that were rejected, or had no reply in the end. Each may have taken effect or not. */
  readonly failed: number;
  /** Acknowledged writes that no longer exist. */
  readonly lost: number;
  /** Writes that took effect more than once. */
  readonly duplicated: number;
  readonly reads: number;
  /** Reads that missed a write which had been acknowledged before they started. */
  readonly stale: number;
}

/** A time without an acknowledged write in one process. */
export interface Pause {
  readonly fromMs: number;
  readonly ms: number;
}

function calls(journals: readonly Journal[], kind: JournalEntry['kind']): { key: string; atMs: number }[] {
  return journals.flat().flatMap((entry) => (entry.kind === kind && 'key' in entry ? [entry] : []));
}

/** Returns the keys of all writes that were sent. */
export const writtenKeys = (journals: readonly Journal[]): string[] =>
  calls(journals, 'sent').map(({ key }) => key);

/** Compares the journals with the final data. `counts` has for each key how often its write took effect. */
export function judge(journals: readonly Journal[], counts: ReadonlyMap<string, number>): Verdict {
  const acknowledgedMs = new Map(calls(journals, 'acknowledged').map(({ key, atMs }) => [key, atMs]));
  const absent = calls(journals, 'absent');
  return {
    acknowledged: acknowledgedMs.size,
    failed: writtenKeys(journals).length - acknowledgedMs.size,
    lost: [...acknowledgedMs.keys()].filter((key) => !counts.get(key)).length,
    duplicated: [...counts.values()].filter((count) => count > 1).length,
    reads: absent.length + calls(journals, 'found').length,
    stale: absent.filter(({ key, atMs }) => (acknowledgedMs.get(key) ?? atMs) < atMs).length,
  };
}

/**
 * Returns the longest pause of any process that ends after `sinceMs`. The begin of a journal bounds a pause. So does its
 * end, unless a later acknowledgement follows: a process that never recovers must not count as one without a pause.
 */
export function longestPause(journals: readonly Journal[], sinceMs: number): Pause {
  let longest: Pause = { fromMs: sinceMs, ms: 0 };
  for (const journal of journals) {
    const bounds = journal
      .filter(({ kind }) => kind === 'begin' || kind === 'acknowledged')
      .map(({ atMs }) => atMs);
    const endMs = journal.find(({ kind }) => kind === 'end')?.atMs ?? Number.NEGATIVE_INFINITY;
    for (const [at, fromMs] of bounds.entries()) {
      const toMs = bounds[at + 1] ?? endMs;
      if (toMs > sinceMs && toMs - fromMs > longest.ms) longest = { fromMs, ms: toMs - fromMs };
    }
  }
  return longest;
}

/** Returns the acknowledged writes per second in steps of `stepMs`, against the seconds since `zeroMs`. */
export function writeRates(journals: readonly Journal[], zeroMs: number, stepMs: number): Point[] {
  const steps = calls(journals, 'acknowledged').map(({ atMs }) => Math.floor((atMs - zeroMs) / stepMs));
  // The load covers only a part of the first and of the last step.
  const [first, last] = [Math.min(...steps) + 1, Math.max(...steps) - 1];
  return Array.from({ length: Math.max(0, last - first + 1) }, (_, at): Point => {
    const writes = steps.filter((step) => step === first + at).length;
    return [((first + at + 0.5) * stepMs) / 1_000, (writes * 1_000) / stepMs];
  });
}
