/** The reports of restores and saves. */
import { HoldfastError } from '../../../base/errors.ts';
import type { Consistency } from '../../consistency.ts';
import type { UnsupportedKeys } from '../../unsupported.ts';

/** A key that could not be restored. */
export interface RefusedKey {
  /** Invalid UTF-8 is replaced. */
  readonly key: string;
  readonly code: string;
  readonly message: string;
}

/** The result of a restore. `keys` is the sum of the counts up to `unsent`. */
export interface RestoreReport extends Consistency {
  /** Number of keys in the file. */
  readonly keys: number;
  /** Number of restored keys. */
  readonly restored: number;
  /** Number of existing keys that were kept. */
  readonly skipped: number;
  /**
   * Number of keys that already existed when they were resent after a lost reply. Either the first attempt restored
   * them or they existed beforehand. Always 0 when replacing keys.
   */
  readonly unsure: number;
  /** Number of keys that the target refused, or cannot store. */
  readonly refused: number;
  /** Number of expired keys, which are skipped. */
  readonly expired: number;
  /** Number of empty collections, which are skipped. */
  readonly empty: number;
  /** Number of keys excluded by the filter. */
  readonly unwanted: number;
  /** The keys skipped by `skipUnsupported`. */
  readonly unsupported: UnsupportedKeys;
  /** Number of keys without a reply, which may have been restored. Only if the restore ended early. */
  readonly unanswered: number;
  /** Number of keys that were not restored. Only if the restore ended early. */
  readonly unsent: number;
  /** Number of function libraries in the file. */
  readonly functions: number;
  /** Number of restored libraries. An existing one is only replaced with `onConflict: 'replace'`. */
  readonly restoredFunctions: number;
  /** Number of records with other module data. They are not restored. */
  readonly moduleData: number;
  /** The first 100 refused keys. */
  readonly refusals: readonly RefusedKey[];
  /** Size of the file in bytes. */
  readonly bytes: number;
  /** Duration in milliseconds. */
  readonly durationMs: number;
}

/** The result of a save. */
export interface SaveReport extends Consistency {
  /** Number of keys in the file. */
  readonly keys: number;
  /** Size of the file in bytes. */
  readonly bytes: number;
  /** Number of servers that the data comes from. More than 1 only for a Redis Cluster. */
  readonly sources: number;
  /** `disabled` or `none` if the server does not write a checksum. */
  readonly checksum: 'right' | 'disabled' | 'none';
  /** With `stale`: an upper bound on how stale the data was when the save started, in milliseconds. */
  readonly stalenessMs?: number;
  /** Duration in milliseconds. */
  readonly durationMs: number;
}

/** Thrown when a restore stops early. `report` shows how far it got. */
export class RestoreError extends HoldfastError {
  readonly report: RestoreReport;

  constructor(code: string, message: string, report: RestoreReport, cause?: unknown) {
    super(code, message, { cause, mayTakeEffect: report.unanswered > 0 });
    this.report = report;
  }
}
