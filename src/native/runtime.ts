import { resourceLimits } from 'node:worker_threads';
import { HoldfastError } from '../base/errors.ts';

/** The first release of Bun, as major and minor version, that passes the tests. */
const BUN_MIN = [1, 5] as const;

/** A script that nests calls up to the limit of Lua needs almost 1 MB of stack on Linux. The rest is for its caller and other compilers. */
const STACK_MB_MIN = 2;

/**
 * Throws if this program runs in a runtime that holdfast is known to fail in. These failures would come late and
 * without a hint: a crash of Bun 1.3 when a worker thread ends, a `close()` that never returns in Deno, or a
 * script that overflows the stack of a worker thread and so ends the process.
 */
export function checkRuntime(): void {
  const { stackSizeMb = STACK_MB_MIN } = resourceLimits ?? {};
  if (stackSizeMb < STACK_MB_MIN)
    throw new HoldfastError(
      'NOT_SUPPORTED',
      `holdfast needs a stack of ${STACK_MB_MIN} MB, but this worker thread has ${stackSizeMb}; raise or omit resourceLimits.stackSizeMb`,
    );
  const { bun, deno } = process.versions;
  const remedy = `run this program with Node.js, or with Bun ${BUN_MIN.join('.')} or later`;
  if (deno !== undefined)
    throw new HoldfastError(
      'NOT_SUPPORTED',
      `holdfast does not support Deno, because its worker threads differ; ${remedy}`,
    );
  if (bun === undefined) return;
  const [major = 0, minor = 0] = bun.split('.').map(Number);
  if ((major - BUN_MIN[0] || minor - BUN_MIN[1]) < 0)
    throw new HoldfastError('NOT_SUPPORTED', `holdfast does not support Bun ${bun}; ${remedy}`);
}
