/**
 * Parts of the command `holdfast`, so that the demo parses flags, reports errors and handles Ctrl-C in the same way. They are
 * no public API. They have a file apart from `internals.ts`, because the peer processes need not load them.
 */
export { port, seconds, wholeNumber } from '../../dist/cli/common/arguments.js';
export { hasDesktop, openInBrowser } from '../../dist/cli/common/browser.js';
export { describeFailure, EXIT, exitCodeOf, UsageError } from '../../dist/cli/common/failure.js';
export { Interrupted, onInterrupt, reasonOf } from '../../dist/cli/common/interrupt.js';
export { exitWhenStdoutCloses, ignoreClosedStdout, printLine } from '../../dist/cli/common/output.js';
export { tableOf } from '../../dist/cli/common/table.js';
