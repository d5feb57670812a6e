/**
 * The interface between the harness and a question, which is one benchmark in the suite.
 *
 * Each question runs in its own process group. When it returns, fails, times out or is interrupted, the
 * harness kills the group and removes the scratch directory. A question can therefore `spawn` programs
 * freely, as long as they are not `detached` and don't daemonize. It only has to stop those that would
 * disturb its next measurement. `processes.ts` starts TypeScript files.
 */
import type { Figure, Size } from './result.ts';

/** What the harness provides to a running question. */
export interface Context {
  readonly size: Size;
  /** An empty directory that the harness removes. It is also `TMPDIR` of this process and its children. */
  readonly scratch: string;
  /** With `--builds`, the URL of the main module of the build that takes turns with this one. */
  readonly otherBuild: string | undefined;
  /** The text of each `--only`. A turn runs if its name contains any of them, or if the list is empty. */
  readonly only: readonly string[];
  /** Aborts on Ctrl-C or a timeout, shortly before the harness kills the processes. */
  readonly signal: AbortSignal;
  /**
   * Displays the current step, such as "etcd, kill 3 of 5". `done` is the fraction completed, from 0 to 1.
   */
  progress(step: string, done?: number): void;
  /**
   * Adds a figure to the result, or replaces the one with the same `id`. A question calls it after each system, so
   * that an interruption or a crash keeps the rows that exist. Figures without rows are left out.
   */
  show(figure: Figure): void;
  /**
   * Reports a rival or measurement that can't run here. `reason` includes the fix, such as what to install.
   */
  missing(name: string, reason: string): void;
  /**
   * Runs one measurement. If `measure` throws, the error is recorded under `name` and the result is undefined, so
   * the other systems are still measured. Rejects only after `signal` has aborted.
   */
  attempt<T>(name: string, measure: () => Promise<T>): Promise<T | undefined>;
}

/** A question that a user has before choosing a store, and the measurement for it. */
export interface Question {
  /** The name on the command line, of lowercase letters, digits and hyphens. `ycsb` also selects `ycsb-a`. */
  readonly id: string;
  /** The question in the words of the user, such as "How long do writes pause when a process dies?". */
  readonly title: string;
  /** A short paragraph for the page about what runs and what is counted. */
  readonly method: string;
  /**
   * The expected duration on two cores with all rivals, by run size. If a size is absent, runs of that size
   * skip the question unless it is named on the command line. A question times out after five times this
   * duration plus two minutes. The budget for all questions is 240 s in `quick` and 1,020 s in `default`.
   */
  readonly seconds: Readonly<Partial<Record<Size, number>>>;
  /** The expected duration in a size that runs the question only if it is named. */
  readonly secondsIfNamed?: Question['seconds'];
  run(context: Context): Promise<void>;
}
