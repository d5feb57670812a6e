import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

const built = (path: string) => JSON.stringify(new URL(`../../dist/${path}`, import.meta.url));
const PRINT = `console.log((await import(${built('base/heap.js')})).oldGenerationBytes() / 2 ** 20);`;
const PROGRAM = `${PRINT}
  const { startThread } = await import(${built('native/threads.js')});
  startThread(new URL(${JSON.stringify(`data:text/javascript,${encodeURIComponent(PRINT)}`)}), {});`;

test.each([
  [['--max-old-space-size=64'], ''],
  [['--max-semi-space-size=128'], '--max_old_space_size=64'],
  [['--max-old-space-size=64'], '--max-old-space-size=512'],
  [['--max-heap-size=448', '--max-semi-space-size=100'], ''],
])('each thread knows the size of its old generation: %j, NODE_OPTIONS=%s', (flags, options) => {
  const args = [...flags, '--input-type=module', '-e', PROGRAM];
  expect(execFileSync(process.execPath, args, { env: { NODE_OPTIONS: options }, encoding: 'utf8' })).toBe(
    '64\n64\n',
  );
});
