/** What a function library can do at its top level, and what remains of it after a call. */
import { join } from 'node:path';
import { Keyspace, open } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { loadFile } from '../../../dist/rdb/index.js';
import { startPrimary } from '../../store/upstream/support.ts';
import { temporaryDirectory } from '../../support/cluster.ts';

const library = (top: string, body: string, name = 'f'): string =>
  `#!lua name=${name}\n${top} redis.register_function('${name}', function(keys, args) ${body} end)`;

describe('a variable of a library', () => {
  test.each([
    ['local n = 0', 'n = n + 1'],
    ["local n = ''", 'local last = n n = args[1]'],
    ['local n = 0 local function count() n = n + 1 end count()', 'count()'],
    ['local function new() local n = 0 return function() n = n + 1 end end local count = new()', 'count()'],
  ])('cannot carry a value to the next call: %s', (top, body) => {
    using keyspace = new Keyspace();
    keyspace.functionLoad(library(top, `${body} redis.call('set', 'used', 1)`));
    expect(() => keyspace.fcall('f', { args: ['a'] })).toThrow("library's variable 'n' would be lost");
    expect(keyspace.get('used')).toBeNull();
  });

  test.each([
    ['is a constant', 'local n = 1 n = n + 1', 'return n'],
    ['is computed on first use', 'local n', 'if not n then n = 1 end n = n + 1 return n'],
    [
      'marks an initialization',
      'local done, n = false, 0',
      'if not done then done, n = true, 2 end return n',
    ],
    ['is a cache', 'local cache = {}', 'cache.n = cache.n or 2 return cache.n'],
    ['is reset by each call', 'local n = 0 local function add() n = n + 1 end', 'n = 0 add() add() return n'],
    [
      'belongs to the call',
      '',
      'local function new() local n = 1 return function() n = n + 1 return n end end return new()()',
    ],
  ])('works if it %s', (_, top, body) => {
    using keyspace = new Keyspace();
    keyspace.functionLoad(library(top, body));
    expect([keyspace.fcall('f'), keyspace.fcall('f')]).toEqual([2, 2]);
  });
});

describe('the top level of a library', () => {
  /** Uses about `millions` million steps in a few milliseconds. */
  const spend = (millions: number): string =>
    `local mb = ('x'):rep(1e6) for _ = 1, ${millions} do (''):format(mb) end`;

  test.each(['while true do end', spend(60)])('has a tenth of the steps of a script: %s', (top) => {
    using keyspace = new Keyspace();
    expect(() => keyspace.functionLoad(library(top, ''))).toThrow(
      /^SCRIPT_LIMIT loading the library needs more than 50000000 steps/,
    );
  });

  test('has this limit in a file and on a followed server, too', { timeout: 120_000 }, async () => {
    using directory = temporaryDirectory();
    await using primary = await startPrimary(['--dir', directory.path]);
    // Redis accepts this, because it looks at its clock only after 100,000 instructions.
    const compare = "local s = 'x' for _ = 1, 20 do s = s .. s end for _ = 1, 1000 do local _ = s <= s end";
    await primary.client.function('LOAD', library(compare, ''));
    await primary.client.save();
    await using store = await open({ dir: join(directory.path, 'store'), timeoutMs: 60_000 });
    const reason = 'loading the library needs more than';
    await expect(store.load(join(directory.path, 'dump.rdb'))).rejects.toThrow(reason);
    await expect(store.upstream.follow(primary.url)).rejects.toThrow(reason);
    expect(await store.functionList()).toEqual([]);
  });

  test('counts towards one limit for all libraries of a payload or a file', async () => {
    using source = new Keyspace();
    using target = new Keyspace();
    for (let i = 0; i < 20; i++) source.functionLoad(library(spend(40), '', `f${i}`));
    const payload = source.bytes.call('FUNCTION', 'DUMP') as Buffer;
    expect(() => target.call('FUNCTION', 'RESTORE', payload)).toThrow(/^SCRIPT_LIMIT loading the libraries/);
    expect(target.functionList()).toEqual([]);

    using directory = temporaryDirectory();
    await source.save(join(directory.path, 'dump.rdb'));
    await expect(loadFile(join(directory.path, 'dump.rdb'), target.id)).rejects.toThrow(
      'loading the libraries',
    );
    expect(target.functionList()).toEqual([]);
  });
});
