#!/usr/bin/env node
/** Entry point of the command line. With a static import, Node.js would report a missing addon with a stack trace. */
import('./run.js').catch((error: Error) => {
  process.stderr.write(`${error.message}\n`);
  process.exitCode = 1;
});
