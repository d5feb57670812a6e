import { performance } from '../../../base/timers.ts';
import type { Consistency } from '../../consistency.ts';
import type { RequestStats } from '../../index.ts';
import type { RefusedKey, RestoreReport } from './report.ts';

/** Number of refused keys in the report. */
const NAMED_MAX = 100;

/** Counts what has become of the keys of a restore. */
export class Tally {
  /** What the check of the file has found. */
  file: Pick<RestoreReport, 'keys' | 'functions' | 'bytes'> & Consistency = {
    keys: 0,
    functions: 0,
    bytes: 0,
  };
  /** The keys that the reader of the file has left out so far. */
  readStats: RequestStats | undefined;
  readonly counts = { restored: 0, skipped: 0, unsure: 0, refused: 0, restoredFunctions: 0 };
  readonly #refusals: RefusedKey[] = [];
  readonly #startedMs = performance.now();

  refuse(key: Buffer, code: string, message: string): void {
    this.counts.refused++;
    if (this.#refusals.length < NAMED_MAX) this.#refusals.push({ key: key.toString(), code, message });
  }

  /** @param unanswered - The number of keys that were sent, and whose reply is lost. */
  report(unanswered: number): RestoreReport {
    const { expired = 0, empty = 0, unwanted = 0, moduleData = 0 } = this.readStats ?? {};
    const unsupported = this.readStats?.unsupported ?? { count: 0, keys: [] };
    const { restored, skipped, unsure, refused } = this.counts;
    const done = restored + skipped + unsure + refused + expired + empty + unwanted + unsupported.count;
    return {
      ...this.file,
      ...this.counts,
      expired,
      empty,
      unwanted,
      unsupported,
      unanswered,
      unsent: Math.max(0, this.file.keys - done - unanswered),
      moduleData,
      refusals: this.#refusals,
      durationMs: performance.now() - this.#startedMs,
    };
  }
}
