/**
 * One test for each change that Redis has made to its Lua. No audit tool knows these C sources, so the table in
 * docs/guides/scripts.md and this file are the record. The last test keeps the two equal.
 */
import { readFileSync } from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { Keyspace } from 'holdfast';
import { expect, test, vi } from 'vitest';

// These scripts run up to their limits, which takes long on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

const PARAMETERS = Array.from({ length: 150 }, (_, i) => `p${i}`).join();

/** The name in the table, a script, and its reply or a pattern for its error. */
const PATCHES: [name: string, script: string, expected: unknown][] = [
  [
    'hash of all bytes',
    `local t, order = {}, '' for i = 1, 9 do t[('x'):rep(40) .. i .. 'x'] = i end
      for _, i in pairs(t) do order = order .. i end return order`,
    '193527486',
  ],
  ['random numbers', 'math.randomseed(7) return math.random(100)', 27],
  [
    'arrays of cjson',
    "cjson.decode_array_with_array_mt(true) return cjson.encode(cjson.decode('[[]]'))",
    '[[]]',
  ],
  [
    'CVE-2014-5461',
    `local function f(${PARAMETERS}, ...) return p149 end
      local function at(depth) if depth == 0 then return (f()) end return (at(depth - 1)) end
      for depth = 0, 200 do coroutine.wrap(at)(depth) end return 1`,
    1,
  ],
  [
    'CVE-2015-4335',
    "local code = '\\27Lua' return select(2, load(function() local c = code code = nil return c end))",
    'attempt to load a binary chunk',
  ],
  ['CVE-2015-8080', "struct.pack('>I2147483648', '10')", /integral size overflow/],
  ['CVE-2020-14147', "struct.size('c4294967297')", /integral size overflow/],
  ['CVE-2018-11218', "return #cmsgpack.pack(('a'):rep(7000):byte(1, -1))", 7000],
  ['CVE-2018-11219', "struct.unpack('bc0', '\\255', 2^63)", /data string too short/],
  ['CVE-2021-32626', 'local t = {} for _ = 1, 1e5 do t = { t } end return t', /stack limit/],
  ['CVE-2021-32672', 'return tostring(redis.breakpoint())', 'false'],
  ['CVE-2022-0543', 'return package', /nonexistent global/],
  ['CVE-2022-24735', "rawset(redis, 'call', type)", /readonly/],
  ['CVE-2022-24736', 'setmetatable(_G, { __index = function() end })', /protected metatable/],
  ['CVE-2022-24834', "local s = ('x'):rep(1e8) cjson.encode({ s, s, s, s, s, s })", /SCRIPT_LIMIT/],
  ['CVE-2024-31449', 'return bit.tohex(65535, -2147483648)', '0000FFFF'],
  [
    'CVE-2024-46981',
    "collectgarbage('setstepmul', 1) collectgarbage('step') return newproxy",
    /nonexistent global/,
  ],
  ['CVE-2025-46817', 'return { unpack({ 1, 2, 3 }, -2, 2147483647) }', /out of bounds/],
  [
    'CVE-2025-46818',
    "return { getmetatable(''), (pcall(setmetatable, cjson.null, {})), (pcall(function() return getfenv end)) }",
    [null, null, null],
  ],
  ['CVE-2025-46819', "loadstring('return [' .. ('='):rep(1.3e8) .. '[')", /SCRIPT_LIMIT/],
  [
    'CVE-2025-49844',
    `local part = ('x'):rep(1e6) for i = 1, 100 do local _ = part .. i end
      for i = 1, 2e4 do
        local _, message = loadstring('return "' .. part:sub(1, 5000) .. i .. '" +', '=name' .. i .. '\\0unused')
        if message:match('^name(%d+):') ~= tostring(i) then return message end
      end return 1`,
    1,
  ],
  ['CVE-2025-67733', "error({ err = 'ERR a\\r\\n+OK' })", /ERR a {2}\+OK/],
];

test.each(PATCHES)('%s', (_, script, expected) => {
  using keyspace = new Keyspace();
  if (expected instanceof RegExp) expect(() => keyspace.eval(script)).toThrow(expected);
  else expect(keyspace.eval(script)).toEqual(expected);
  expect(keyspace.eval('return 1')).toBe(1);
});

const REPLACED_WHILE_RUNNING = 'CVE-2026-23631';

test(REPLACED_WHILE_RUNNING, async () => {
  using keyspace = new Keyspace();
  const code = `#!lua name=a
    redis.register_function('f', function() local t = {} for i = 1, 1e4 do t[i] = {} end return #t end)`;
  keyspace.functionLoad(code);
  const replace = `import('holdfast').then(({ Keyspace }) => {
    const keyspace = Keyspace.attach(${keyspace.id});
    const payload = keyspace.bytes.call('FUNCTION', 'DUMP');
    for (let i = 0; i < 50; i++) keyspace.call('FUNCTION', 'RESTORE', payload, 'FLUSH');
  });`;
  let exitCode: number | undefined;
  new Worker(replace, { eval: true }).on('exit', (code) => {
    exitCode = code;
  });
  while (exitCode === undefined) {
    expect(keyspace.fcall('f')).toBe(10_000);
    await setImmediate();
  }
  expect(exitCode).toBe(0);
});

test('the documentation lists the same patches', () => {
  const page = readFileSync(new URL('../../../docs/guides/scripts.md', import.meta.url), 'utf8');
  const table = page.slice(page.indexOf('## Lua patches')).match(/^\| [^|]+/gm) ?? [];
  expect(table.slice(1).map((cell) => cell.slice(2).trim())).toEqual([
    ...PATCHES.map(([name]) => name),
    REPLACED_WHILE_RUNNING,
  ]);
});
