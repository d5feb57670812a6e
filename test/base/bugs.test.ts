import { readFileSync } from 'node:fs';
import { inspect } from 'node:util';
import { expect, test, vi } from 'vitest';
import { attempt, isBug, logBug } from '../../src/base/bugs.ts';
import { HoldfastError, internalError, ioError, reworded } from '../../src/base/errors.ts';
import { invariant } from '../../src/raft/invariant.ts';

function thrownBy(work: () => unknown): unknown {
  try {
    work();
  } catch (error) {
    return error;
  }
  throw new Error('nothing was thrown');
}

const BUGS = {
  'a broken invariant': thrownBy(() => invariant(false, 'planted')),
  'a wrong type': thrownBy(() => Reflect.get(undefined as never, 'field')),
  'a wrong argument for Node.js': thrownBy(() => readFileSync(undefined as never)),
  'a read beyond a buffer': thrownBy(() => Buffer.alloc(1).readUInt32LE()),
  'a message that cannot be posted': thrownBy(() => structuredClone(() => {})),
  'no error at all': undefined,
  'a bug that a request has hit': internalError(new TypeError('planted')),
};

const EXPECTED = {
  'a system error': thrownBy(() => readFileSync('no such file')),
  'a lack of memory': thrownBy(() => new ArrayBuffer(2 ** 52)),
  'an abort': AbortSignal.abort().reason,
  'a coded error': new HoldfastError('TIMEOUT', 'late'),
  "a script's own code": new HoldfastError('ERR_ASSERTION', 'from Lua'),
  'the bug of another process': new HoldfastError('INTERNAL', 'from a peer'),
};

const throwing = (thrown: unknown) => () => {
  throw thrown;
};

test.each(Object.entries(BUGS))('%s is passed on as a bug', (_, thrown) => {
  expect(thrownBy(() => attempt(throwing(thrown)))).toBe(thrown);
  expect(ioError(thrown, 'a file').code).toBe('INTERNAL');
  expect(isBug(ioError(thrown, 'a file'))).toBe(true);
});

test.each(Object.entries(EXPECTED))('%s is expected', (_, thrown) => {
  expect(attempt(throwing(thrown))).toBeUndefined();
  expect(isBug(ioError(thrown, 'a file'))).toBe(false);
});

test('a clean-up logs each bug once, with its stack', () => {
  using warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const bug = new TypeError('planted');
  for (const thrown of [bug, bug, ...Object.values(EXPECTED)]) logBug(thrown);
  expect(warn.mock.calls).toMatchObject([
    [expect.any(String), { code: 'HOLDFAST_BUG', detail: expect.stringContaining('bugs.test.ts') }],
  ]);
});

test.each([
  AbortSignal.abort().reason,
  Object.freeze(new HoldfastError('IO', 'old', { cause: 1 })),
  new TypeError('old'),
])('a reworded error keeps its class and properties, and leaves the original alone: %s', (original) => {
  const { name, code, cause, message } = original;
  const copy = reworded(original, 'new');
  expect(copy).toBeInstanceOf(original.constructor);
  expect([copy.name, copy.code, copy.cause, copy.message]).toEqual([name, code, cause, 'new']);
  expect(inspect(copy)).toContain(': new');
  expect(original.message).toBe(message);
});
