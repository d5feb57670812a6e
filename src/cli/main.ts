#!/usr/bin/env node
/** Entry point of the command line. */
import { constants } from 'node:os';

// Linux discards a signal for process 1 of a container unless the process handles it. A command that is still loading, or
// that installs no handler, would keep running until it is killed. So exit as any other process would. This comes before
// the import, which takes most of the startup time. Only an init process can cover the time before this line.
if (process.pid === 1) {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.on(signal, () => {
      const hasOwnHandler = process.listenerCount(signal) > 1;
      if (!hasOwnHandler) process.exit(128 + constants.signals[signal]);
    });
  }
}

// With a static import, Node.js would report a missing addon with a stack trace.
import('./run.ts').catch((error: Error) => {
  // Catch-all: any error is printed, and fails the command.
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
});
