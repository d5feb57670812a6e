/** What the command lines of `test:upgrade` and `test:soak` share. */
import { statSync } from 'node:fs';
import { constants } from 'node:os';
import { resolve } from 'node:path';
import type { Command } from 'commander';

/** Returns the absolute path of the first argument, or exits if it is not a file. */
export function tarballOf(program: Command): string {
  // npm runs scripts in the root of the package, wherever the user is.
  const tarball = resolve(process.env.INIT_CWD ?? '', program.args[0] ?? '');
  if (!statSync(tarball, { throwIfNoEntry: false })?.isFile())
    program.error(`error: ${tarball} is not a file`);
  return tarball;
}

/** Makes Ctrl-C abort `stopping` instead of the process, so that the caller can clean up. `stopped` rejects on any abort. */
export function stopOnSignals(): { stopping: AbortController; stopped: Promise<never> } {
  const stopping = new AbortController();
  const { signal } = stopping;
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(name, () => {
      process.exitCode = 128 + constants.signals[name];
      stopping.abort(new Error(`stopped by ${name}`));
    });
  const stopped = new Promise<never>((_, reject) =>
    signal.addEventListener('abort', () => reject(signal.reason)),
  );
  // A signal may arrive before the caller awaits the promise.
  stopped.catch(() => undefined);
  return { stopping, stopped };
}
