/** The lines of Node.js that are tested besides the one that runs all tests. */
import { spawnSync } from 'node:child_process';

export const LINES = ['22', '24', '26'];

/** Returns the program of a line: the value of `HOLDFAST_TEST_NODE_22`, for example, or else `node-22` on the `PATH`. */
export function nodeOf(line: string): string | undefined {
  const program = process.env[`HOLDFAST_TEST_NODE_${line}`] || `node-${line}`;
  const { stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
  return stdout?.startsWith(`v${line}.`) ? program : undefined;
}
