/** Node.js forks for every `spawn`, and the new process has none of the addon's heap until it calls `exec`. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const program = fileURLToPath(new URL('./spawn-program.ts', import.meta.url));

test.runIf(process.platform === 'linux').each(['main', 'worker'])(
  'each thread can spawn a process beside a loaded keyspace, if the %s thread loaded the addon first',
  { timeout: 60_000 },
  async (first) => {
    const { stdout } = await promisify(execFile)(process.execPath, [program, first]);
    const spawned = { code: 0, signal: null, output: 'spawned\n' };
    expect(JSON.parse(stdout)).toEqual({ main: spawned, worker: spawned });
  },
);
