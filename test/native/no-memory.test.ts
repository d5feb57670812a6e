/** Calls that need more memory than there is, or more than a string can have, fail. They do not end the process. */

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Keyspace } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { variants } from '../support/effort.ts';

const program = fileURLToPath(new URL('../support/workers/no-memory.mjs', import.meta.url));

test.skipIf(process.platform !== 'linux')(
  'without memory, a command is refused and a replica is faulted',
  async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [program]);
    expect(JSON.parse(stdout)).toEqual({
      arguments: 'OOM',
      result: 'OOM',
      // Other peers execute the entry, so this one must not refuse it.
      entry: 'FAULTED',
      next: 'FAULTED',
      others: ['v', 0],
    });
  },
);

const filler = fileURLToPath(new URL('../support/workers/full-memory.mjs', import.meta.url));

async function full(kind: string, env = process.env): Promise<unknown> {
  const { stdout } = await promisify(execFile)(process.execPath, [filler, kind], { env });
  return JSON.parse(stdout);
}

describe.skipIf(process.platform !== 'linux')('when the memory is full', { timeout: 60_000 }, () => {
  test.each(variants(['list', 'set'], ['hash', 'zset', 'stream']))('a %s stays as it is', async (kind) => {
    expect(await full(kind)).toEqual({ code: 'OOM', isUnchanged: true, copy: 'OOM', read: 'v', next: 1 });
  });

  test.each([
    ['writes', 'scattered'],
    ['the values of a write without any reserve', 'exhausted'],
  ])('after scattered deletions, %s do not each search the heap for a free block', async (_, kind) => {
    const env = { ...process.env, MIMALLOC_SHOW_ERRORS: '1', MIMALLOC_MAX_ERRORS: '100000' };
    const options = { env, maxBuffer: 64 * 1024 * 1024 };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [filler, kind], options);
    expect(JSON.parse(stdout)).toEqual({ code: 'OOM', writes: [true] });
    const failuresIn = (text: string) => text.match(/unable to allocate memory/g)?.length ?? 0;
    const [whileFilling, whileWriting] = stderr.split('the writes begin').map(failuresIn);
    expect(whileFilling).toBeGreaterThan(0);
    expect(whileWriting).toBeLessThan(100);
  });

  test('long replies are refused', async () => {
    const replies = { strings: 'OOM', buffers: 'OOM', transaction: 'OOM', list: 'OOM' };
    expect(await full('replies')).toEqual({ ...replies, read: 'v', write: true });
  });

  test('the entry of a log faults its replica only', async () => {
    // The program builds each entry in new buffers. If the last successful allocation of the addon leaves no room for them,
    // V8 crashes before the addon has seen a failure. With this variable, glibc takes that room before the limit is set.
    const env = { ...process.env, MALLOC_TOP_PAD_: String(128 * 1024 * 1024) };
    expect(await full('log', env)).toEqual({ code: 'FAULTED', read: 'v' });
  });
});

test.skipIf(process.platform !== 'linux')('the reserve needs no more than its size', async () => {
  // With this arena size, the first arena has three free chunks, one for each block. A block is an ordinary allocation of the
  // largest size that the reserve must serve, so this also fails if a build option adds a header to such allocations.
  const env = { ...process.env, MIMALLOC_VERBOSE: '1', MIMALLOC_ARENA_RESERVE: '128MiB' };
  const program = "new (require('holdfast').Keyspace)().close()";
  const { stderr } = await promisify(execFile)(process.execPath, ['-e', program], { env });
  expect(stderr.match(/reserved \d+ KiB memory/g)).toEqual(['reserved 131072 KiB memory']);
});

test('a request has a limit', () => {
  using keyspace = new Keyspace();
  // The memory of this array is not used.
  const zeros = new Uint8Array(512 * 1024 * 1024);
  expect(() => keyspace.exists([zeros, zeros, 'x'])).toThrow(RangeError);
});

// The value and its copy take 1 GiB. To clear and copy it needs 3 s of processor time, on a busy machine ten times as long.
test('a value that is too long for a string comes with the error', { timeout: 120_000 }, () => {
  using keyspace = new Keyspace();
  keyspace.setbit('k', 2 ** 32 - 1, 1);
  let thrown: unknown;
  try {
    keyspace.getdel('k');
  } catch (error) {
    thrown = error;
  }
  expect(thrown).toMatchObject({ code: 'TOO_LARGE', mayTakeEffect: true });
  const { cause, message } = thrown as Error & { cause: Buffer };
  expect(message).toContain('536870912 bytes');
  expect([cause.length, cause.at(-1)]).toEqual([2 ** 29, 1]);
  expect(keyspace.exists('k')).toBe(0);
});
