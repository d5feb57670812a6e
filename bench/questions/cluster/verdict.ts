/** Analyses the journals from one fault. The functions are pure, so tests can feed them known histories. */
import type { JournalEntry } from '../../applications/journal.ts';
import type { Point } from '../../harness/result.ts';

/** One process's entries, in the order written. */
export type Journal = readonly JournalEntry[];

/** Counts of the calls made around a fault, and of guarantee violations. */
export interface Verdict {
  readonly acknowledged: number;
  /** Writes that were rejected or never answered. Each may or may not have taken effect. */
  readonly failed: number;
  /** Acknowledged writes that no longer exist. */
  readonly lost: number;
  /** Writes that took effect more than once. */
  readonly duplicated: number;
  readonly reads: number;
  /** Reads that missed a write which had been acknowledged before they started. */
  readonly stale: number;
}

/** A period during which one process had no writes acknowledged. */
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

/** Checks the journals against the final data. `counts` is how many times each key's write took effect. */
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
 * Returns the longest pause, in any process, that ends after `sinceMs`. A journal's start bounds a pause. So
 * does its end, unless a later acknowledgement follows: a process that never recovers must still show a
 * pause.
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
  // Drop the first and last steps, which the load only partly covers.
  const [first, last] = [Math.min(...steps) + 1, Math.max(...steps) - 1];
  return Array.from({ length: Math.max(0, last - first + 1) }, (_, at): Point => {
    const writes = steps.filter((step) => step === first + at).length;
    return [((first + at + 0.5) * stepMs) / 1_000, (writes * 1_000) / stepMs];
  });
}
