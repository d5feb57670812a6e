/** Node.js forks for every `spawn`, and the new process has none of the addon's heap until it calls `exec`. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Keyspace } from 'holdfast';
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

/** Returns the memory in use that a fork leaves out: that of the mappings with the flag `dc`. */
function bytesLeftOut(): number {
  const mappings = readFileSync('/proc/self/smaps', 'utf8').split(/^Size:/m);
  const leftOut = mappings.filter((mapping) => /^VmFlags:.* dc /m.test(mapping));
  return leftOut.reduce((sum, mapping) => sum + 1024 * Number(/^Anonymous: +(\d+)/m.exec(mapping)?.[1]), 0);
}

test.runIf(process.platform === 'linux')('a fork leaves out the heap, also a value of 200 MB', async () => {
  const bytes = 200e6;
  using keyspace = new Keyspace();
  keyspace.setrange('long', bytes, 'x');
  await expect.poll(bytesLeftOut).toBeGreaterThan(bytes);
});
