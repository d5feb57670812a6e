import { resourceLimits } from 'node:worker_threads';
import { HoldfastError } from '../base/errors.ts';

/** The oldest major version of Node.js, as `engines` in package.json has it. */
const NODE_MIN = 26;

/** The first release of Bun, as major and minor version, that passes the tests. */
const BUN_MIN = [1, 5] as const;

/** A script that nests calls up to the limit of Lua needs almost 1 MB of stack on Linux. The rest is for its caller and other compilers. */
const STACK_MB_MIN = 2;

/**
 * Throws if this program runs in a runtime that holdfast is known to fail in. These failures would come late and
 * without a hint: a call of a built-in that an older Node.js does not have, a crash of an older Bun when a worker thread
 * ends, a `close()` that never returns in Deno, or a script that overflows the stack of a worker thread and so ends the
 * process.
 */
export function checkRuntime(): void {
  const { stackSizeMb = STACK_MB_MIN } = resourceLimits ?? {};
  if (stackSizeMb < STACK_MB_MIN)
    throw new HoldfastError(
      'NOT_SUPPORTED',
      `holdfast needs a stack of ${STACK_MB_MIN} MB, but this worker thread has ${stackSizeMb}; raise or omit resourceLimits.stackSizeMb`,
    );
  const runtime = unsupportedRuntime();
  if (runtime === undefined) return;
  const remedy = `run this program with Node.js ${NODE_MIN} or later, or with Bun ${BUN_MIN.join('.')} or later`;
  throw new HoldfastError('NOT_SUPPORTED', `holdfast does not support ${runtime}; ${remedy}`);
}

/** Names this runtime if it is not supported. Bun and Deno also report a version of Node.js, so they come first. */
function unsupportedRuntime(): string | undefined {
  const { bun, deno, node } = process.versions;
  if (deno !== undefined) return 'Deno, because its worker threads differ';
  const [major = 0, minor = 0] = (bun ?? node).split('.').map(Number);
  if (bun === undefined) return major < NODE_MIN ? `Node.js ${node}` : undefined;
  return (major - BUN_MIN[0] || minor - BUN_MIN[1]) < 0 ? `Bun ${bun}` : undefined;
}
