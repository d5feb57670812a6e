/** Ctrl-C and the other signals that end the demo. */
import { once } from 'node:events';
import { Interrupted } from './failure.ts';

/** On Windows, `kill` terminates the process regardless of the signal, so peers can't be paused. */
export const canSendSignals = process.platform !== 'win32';

/** Termination signals. Windows reports Ctrl-Break as SIGBREAK, and a closed console as SIGHUP. */
export const END_SIGNALS = ['SIGINT', canSendSignals ? 'SIGTERM' : 'SIGBREAK', 'SIGHUP'] as const;

/** One Ctrl-C can arrive twice within this time: from the terminal, and forwarded by `npm`. */
const DUPLICATE_MS = 500;

/** Returns a signal that aborts with {@link Interrupted} on Ctrl-C. A second Ctrl-C exits immediately. */
export function interruption(): AbortSignal {
  const controller = new AbortController();
  let firstAtMs: number | undefined;
  for (const signal of END_SIGNALS) {
    process.on(signal, () => {
      const reason = new Interrupted(signal);
      firstAtMs ??= performance.now();
      if (performance.now() - firstAtMs > DUPLICATE_MS) process.exit(reason.exitCode);
      controller.abort(reason);
    });
  }
  return controller.signal;
}

/** Resolves to the reason of `signal` when it has aborted. */
export async function reasonOf(signal: AbortSignal): Promise<unknown> {
  if (!signal.aborted) await once(signal, 'abort');
  return signal.reason;
}
