/**
 * What a question of the suite implements, and what the harness provides to it.
 *
 * Each question runs in a process of its own, which leads a process group. When the question returns, fails, exceeds
 * its time or is interrupted, the harness kills the whole group and removes the scratch directory. So a question may
 * start programs with `spawn`, unless it sets `detached` or the program becomes a daemon. It only has to stop those
 * that would disturb its own next measurement. `processes.ts` starts TypeScript files.
 */
import type { Figure, Size } from './result.js';

/** The means of one running question. */
export interface Context {
  readonly size: Size;
  /** An empty directory that the harness removes. It is also `TMPDIR` of this process and its children. */
  readonly scratch: string;
  /** Aborts shortly before the harness kills the processes, after Ctrl-C or when the question exceeds its time. */
  readonly signal: AbortSignal;
  /** Displays the current step, such as "etcd, kill 3 of 5". `done` is the finished part of the question, 0 to 1. */
  progress(step: string, done?: number): void;
  /**
   * Adds a figure to the result, or replaces the one with the same `id`. A question calls it after each system, so
   * that an interruption or a crash keeps the rows that exist. Figures without rows are left out.
   */
  show(figure: Figure): void;
  /** Names a rival or a measurement that cannot run here. `reason` includes the remedy, such as a program to install. */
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
   * The expected duration on two cores with all rivals. A run omits the question if its size is absent here, unless
   * the question is named on the command line. The harness ends a question after five times this duration plus two
   * minutes. All questions together have 240 s in `quick` and 1,020 s in `default`.
   */
  readonly seconds: Readonly<Partial<Record<Size, number>>>;
  run(context: Context): Promise<void>;
}
