/** Objects of another realm. A `vm` context, and so each test file in Jest, has its own `Map`, `Date` and `Error`. */
import { Writable } from 'node:stream';
import { runInNewContext } from 'node:vm';
import { Keyspace } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { codeOf, isAbortSignal, isMisuse, isUrl, messageOf } from '../../dist/base/kinds.js';
import { readRdb, writeRdb } from '../../dist/rdb/tools/index.js';

/** A signal of which `instanceof AbortSignal` is false. */
function foreignSignal(controller: AbortController): AbortSignal {
  const members = Object.getOwnPropertyDescriptors(AbortSignal.prototype);
  return Object.setPrototypeOf(controller.signal, Object.create(EventTarget.prototype, members));
}

describe('objects of another realm', () => {
  test('are taken as arguments of commands', () => {
    using keyspace = new Keyspace();
    expect(keyspace.hset('h', runInNewContext("new Map([['a', '1'], ['b', '2']])"))).toBe(2);
    keyspace.set('s', runInNewContext('new Uint8Array([118])'));
    expect(keyspace.get(runInNewContext('new Uint8Array([115])'))).toBe('v');
    expect(keyspace.exists(runInNewContext('new Uint8Array([115])'))).toBe(1);
    expect(keyspace.pexpireat('s', runInNewContext('new Date(4e12)'))).toBe(true);
    expect(keyspace.pexpiretime('s')).toBe(4e12);
    expect(keyspace.mget(runInNewContext("['s', 'h']"))).toEqual(['v', null]);
  });

  test('end a wait', async () => {
    using keyspace = new Keyspace();
    const controller = new AbortController();
    const signal = foreignSignal(controller);
    expect(signal instanceof AbortSignal).toBe(false);
    const popped = keyspace.blpop('q', { signal });
    controller.abort(new Error('enough'));
    await expect(popped).rejects.toThrow('enough');
  });

  test('are taken by the tools for RDB files', async () => {
    const chunks: Uint8Array[] = [];
    const target = new Writable({
      write(chunk: Uint8Array, _, done) {
        chunks.push(Uint8Array.from(chunk));
        done();
      },
    });
    const value = runInNewContext("new Map([['a', '1']])");
    await writeRdb(target, [{ key: 'h', type: 'hash', value }]);
    const source = runInNewContext('Uint8Array.from(bytes)', { bytes: Buffer.concat(chunks) });
    const keys = [];
    for await (const { key, type } of readRdb(source, { strings: true })) keys.push([key, type]);
    expect(keys).toEqual([['h', 'hash']]);
  });

  test('are recognised as errors, signals and URLs', () => {
    const error = runInNewContext("Object.assign(new RangeError('no'), { code: 'ENOENT' })");
    expect(error instanceof Error).toBe(false);
    expect([messageOf(error), codeOf(error), isMisuse(error)]).toEqual(['no', 'ENOENT', true]);
    expect([messageOf('text'), codeOf({ code: 'ENOENT' }), isMisuse(new Error())]).toEqual([
      'text',
      undefined,
      false,
    ]);
    expect([isAbortSignal(new AbortController().signal), isAbortSignal({}), isAbortSignal(null)]).toEqual([
      true,
      false,
      false,
    ]);
    expect([isUrl(new URL('file:///a')), isUrl({}), isUrl('file:///a')]).toEqual([true, false, false]);
  });
});
