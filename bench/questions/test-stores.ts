/** The cost of `holdfast/testing` for a test suite. */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { holdfastVersion } from '../harness/machine.ts';
import type { Question } from '../harness/question.ts';
import type { Size } from '../harness/result.ts';
import { cost, table } from './cluster/figures.ts';
import { counted } from './process/measuring.ts';

const PROGRAM = fileURLToPath(new URL('../../test/testing/programs/many-stores.mjs', import.meta.url));
const STORES: Readonly<Record<Size, number>> = { tiny: 10, quick: 1_000, default: 10_000, full: 10_000 };

/** The time to load the package and to create a test store, and the memory that closed stores leave. */
export const testStores: Question = {
  id: 'test-stores',
  title: 'How much time and memory does holdfast/testing add to my tests?',
  method:
    'A fresh process imports holdfast/testing. It then repeatedly creates a store, connects a socket, subscribes, and ' +
    'closes the store but not the socket. The first 300 stores are a warm-up. Times are CPU time across all threads.',
  seconds: { full: 40 },
  async run(context) {
    const count = STORES[context.size];
    const add = table(context, {
      id: 'cost',
      title: `${counted(count)} test stores`,
      columns: [
        cost('import', 'ms'),
        cost('per store and connection', 'ms'),
        cost('resident memory growth', 'bytes'),
      ],
    });
    const system = {
      name: 'holdfast/testing',
      version: holdfastVersion(),
      setup: 'testRedis() with one key',
      acknowledged: "in one process's memory",
    };
    await context.attempt(system.name, async () => {
      const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', PROGRAM, String(count)]);
      const { importMs, storeMs, residentBytes } = JSON.parse(stdout);
      add(system, undefined, [importMs, storeMs, Math.max(0, residentBytes)]);
    });
  },
};
