/**
 * The few helpers that the demo borrows from inside the package, mostly for the differences of Windows. They are no public
 * API. All that the demo does with a store uses `holdfast` and `holdfast/console`, as an application would.
 */
export { codeOf, messageOf } from '../../dist/base/kinds.js';
export { native } from '../../dist/native/addon.js';
export { withoutPreloads } from '../../dist/native/threads.js';
export { canSendSignals, END_SIGNALS, SHELL } from '../../dist/platform/processes.js';
