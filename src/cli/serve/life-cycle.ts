/** The start and the end of a process that only runs a store, for `holdfast serve` and `holdfast dev`. */
import { once } from 'node:events';
import type { HoldfastError } from '../../base/errors.ts';
import type { OpenOptions } from '../../options/open.ts';
import type { Health } from '../../status/health.ts';
import { STEPS, stepText } from '../../status/progress.ts';
import { open } from '../../store/open/open.ts';
import type { Store } from '../../store/store.ts';
import { asUsage } from '../common/failure.ts';
import { abortOnInterrupt, Interrupted } from '../common/interrupt.ts';
import { ProgressLine } from '../common/progress.ts';

const PROGRESS_EVERY_MS = 250;

/** Opens a store, and shows a progress bar on the terminal during a long start. */
export function openWithProgress(options: OpenOptions & { readonly health: Health }): Promise<Store> {
  const line = new ProgressLine('');
  const timer = setInterval(() => {
    const { work } = options.health;
    if (work === undefined) return line.end();
    line.begin(stepText(work), work.done);
    line.show(work.done, work.total, STEPS[work.step].isBytes);
  }, PROGRESS_EVERY_MS);
  return open(options).finally(() => {
    clearInterval(timer);
    line.end();
  });
}

/** A Redis client has ended the process. */
class Shutdown extends Error {}

/** What a command does in each phase of its store. */
export interface LifeCycle {
  /** Opens the store. Its options must include `ending`, through which signals, faults and `SHUTDOWN` end it. */
  open(ending: Required<Pick<OpenOptions, 'signal' | 'on'>>): Promise<Store>;
  ready(store: Store): void | Promise<void>;
  closing?(reason: string | undefined): void;
  closed?(): void;
  /** Runs last, also if `open` has failed. */
  cleanUp(): Promise<void>;
}

/**
 * Runs a store until a signal or `SHUTDOWN` ends it. Rejects after a fault, unless a restart is unsafe. A second signal ends
 * the process immediately.
 */
export async function runStore(phases: LifeCycle): Promise<void> {
  const ending = new AbortController();
  const listening = abortOnInterrupt(ending);
  try {
    await runPhases(phases, ending);
  } catch (error) {
    // A signal can also arrive while `open` waits for the other peers.
    if (!(error instanceof Interrupted || error instanceof Shutdown)) throw error;
  } finally {
    await phases.cleanUp();
    listening.stop();
  }
}

/** Always rejects, with the reason for the end. */
async function runPhases(phases: LifeCycle, ending: AbortController): Promise<never> {
  let store: Store | undefined;
  const on = {
    // A supervisor would restart this process, which must not happen while its only directory is missing.
    fault: (error: HoldfastError) => store?.health.isLive || ending.abort(error),
    shutdown: ({ client }: { client: string }) => ending.abort(new Shutdown(`SHUTDOWN from ${client}`)),
  };
  store = await asUsage(() => phases.open({ signal: ending.signal, on }));
  try {
    await phases.ready(store);
  } catch (error) {
    // Catch-all: it is rethrown below, after the store has closed.
    ending.abort(error);
  }
  if (!ending.signal.aborted) await once(ending.signal, 'abort');
  const { reason } = ending.signal;
  phases.closing?.(reason instanceof Error ? reason.message : undefined);
  await store.close();
  phases.closed?.();
  throw reason;
}
