/**
 * Parts of the command `holdfast`, so that the demo parses flags, reports errors and handles Ctrl-C in the same way. They are
 * no public API. They have a file apart from `internals.ts`, because the peer processes need not load them.
 */
export { port, seconds, wholeNumber } from '../../dist/cli/arguments.js';
export { hasDesktop, openInBrowser } from '../../dist/cli/browser.js';
export { describeFailure, EXIT, exitCodeOf, UsageError } from '../../dist/cli/failure.js';
export { Interrupted, onInterrupt, reasonOf } from '../../dist/cli/interrupt.js';
export { exitWhenStdoutCloses, ignoreClosedStdout, printLine } from '../../dist/cli/output.js';
export { tableOf } from '../../dist/cli/table.js';
