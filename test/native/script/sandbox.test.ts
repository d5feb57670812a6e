/** Scripts that try to leave the sandbox, to exceed its limits, or to disturb other threads. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { Keyspace } from 'holdfast';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { leaveSteps, leaveStepsAfterWrite } from './steps.ts';

const keyspace = new Keyspace();
beforeEach(() => keyspace.flushall());
afterAll(() => keyspace.close());

const SPEND_STEPS = leaveSteps(1);

/** Evaluates an expression with `keyspace` on another thread. Resolves to its value, or to the message of its error. */
async function inWorker(expression: string): Promise<unknown> {
  const code = `import('holdfast').then(({ Keyspace }) => {
    const keyspace = Keyspace.attach(${keyspace.id});
    return ${expression};
  }).catch((error) => error.message).then((value) => require('node:worker_threads').parentPort.postMessage(value));`;
  return (await once(new Worker(code, { eval: true }), 'message'))[0];
}

describe('the sandbox', () => {
  test.each([
    'os',
    'io',
    'debug',
    'require',
    'dofile',
    'loadfile',
    'print',
    'setfenv',
    'getfenv',
    'newproxy',
  ])('has no %s', (name) => {
    expect(() => keyspace.eval(`return ${name}`)).toThrow('nonexistent global');
  });

  test.each([
    ['redis.call = nil', 'readonly'],
    ["rawset(_G, 'x', 1)", 'readonly'],
    ['table.insert(math, 1)', 'readonly'],
    ["loadstring('x = 1')()", 'readonly'],
    ["coroutine.wrap(function() loadstring('x = 1')() end)()", 'readonly'],
    ['setmetatable(_G, nil)', 'protected metatable'],
    ["getmetatable('').__index.len = nil", 'index a boolean'],
    ["assert(loadstring('\\27Lua'))", 'binary chunk'],
    ['\x1bLua', 'binary chunk'],
    ['return unpack({}, -2^31, 2^31 - 1)', 'out of bounds'],
    ['coroutine.yield()', 'yield across'],
    ['local t = {} t[1] = t return t', 'stack limit'],
    ["cmsgpack.unpack(('\\145'):rep(1e5))", 'nested'],
    ["('a'):rep(1e5):find(('a?'):rep(1e5))", 'too complex'],
  ])('refuses %j', (script, message) => {
    expect(() => keyspace.eval(script)).toThrow(message);
  });

  test.each(["('a'):gsub('a', f)", 'coroutine.wrap(f)()', 'table.sort({ 1, 2 }, f)', 'load(f)'])(
    'the deepest recursion through %s fits on the stack of a worker',
    async (recurse) => {
      const script = `local t, depth = {}, 0 t.t = t
        local function f() depth = depth + 1 if depth > 190 then pcall(cjson.encode, t) end ${recurse} end f()`;
      expect(await inWorker(`keyspace.eval(${JSON.stringify(script)})`)).toContain('C stack overflow');
    },
  );
});

describe('limits', () => {
  test.each([
    'while true do end',
    'local function f() while true do pcall(f) end end f()',
    'local function f() while true do end end xpcall(f, f)',
    'local function f() while true do coroutine.resume(coroutine.create(f)) end end f()',
    "('a'):rep(99):find(('a*'):rep(30) .. 'b')",
    "('a'):rep(1e12)",
    "for _ = 1, 1000 do redis.call('scan', 0) end",
    'table.insert({}, -1e9, 1)',
    'local t = {} for _ = 1, 60 do t = { t, t } end return t',
    'local t = {} for _ = 1, 60 do t = { t, t } end cjson.encode(t)',
  ])('stop %s', (script) => {
    expect(() => keyspace.eval(SPEND_STEPS + script)).toThrow(/^SCRIPT_LIMIT .* steps/);
    expect(keyspace.eval(`${SPEND_STEPS} return 1`)).toBe(1);
  });

  test.each([
    'local _ = text < other',
    "local _ = text .. '1'",
    'local _ = text + 1',
    'table.sort{ text, other }',
    'text:byte(1, 7000)',
    'next(emptied)',
    "redis.call('sunionstore', 'to', 'set')",
    "redis.call('zinterstore', 'to', 1, 'set')",
    "redis.call('sort', 'set', 'limit', 0, 1)",
    "redis.call('sscan', 'set', 0, 'match', 'none', 'count', 1e6)",
    "redis.call('copy', 'set', 'to', 'replace')",
    "redis.call('setrange', 'to', 1e5, 'x') redis.call('del', 'to')",
  ])('count the size of the data in %s', (statement) => {
    const script = `${leaveStepsAfterWrite(1)} local text, emptied = ('0'):rep(1e5), {} local other = text .. '1'
      for i = 1, 5000 do emptied[i] = i end for i = 1, 5000 do emptied[i] = nil end
      for i = 1, 500 do redis.call('sadd', 'set', i) end
      for _ = 1, ARGV[1] do ${statement} end`;
    expect(keyspace.eval(script, { args: [1] })).toBeNull();
    expect(() => keyspace.eval(script, { args: [500] })).toThrow(/^SCRIPT_LIMIT .* steps/);
  });

  test('stop a script that needs too much memory, also in pcall', () => {
    const script = `local s = ('x'):rep(1e7) pcall(function() return s${' .. s'.repeat(60)} end)`;
    expect(() => keyspace.eval(script)).toThrow(/^SCRIPT_LIMIT .* memory/);
  });

  test('garbage above the memory limit is collected', () => {
    expect(
      keyspace.eval("local s, t = ('x'):rep(1e6) for i = 1, 600 do t = s .. s:sub(1, i) end return #t"),
    ).toBe(1_000_600);
  });

  test('a script that outgrows the shared state runs each command once', () => {
    const script = `local drawn = math.random(1e9) redis.call('rpush', 'list', drawn)
      local large = ('x'):rep(2e6) redis.call('rpush', 'list', drawn) return tostring(drawn)`;
    const drawn = keyspace.eval(script);
    expect(keyspace.lrange('list', 0, -1)).toEqual([drawn, drawn]);
  });

  test('do not depend on earlier scripts', () => {
    const script = `local depth = 0 local function f() depth = depth + 1 f() end pcall(f) redis.call('set', 'depth', depth)
      ${leaveStepsAfterWrite(2)} for i = 1, 1e9 do redis.call('set', 'last', ('x'):rep(99) .. i) end`;
    const results = [0, 1].map(() => {
      expect(() => keyspace.eval(script)).toThrow('SCRIPT_LIMIT');
      keyspace.eval("for i = 1, 500 do local _ = ('x'):rep(99) .. i end");
      return keyspace.mget(['depth', 'last']);
    });
    expect(results[0]).toEqual(results[1]);
    expect(results[0]).not.toContain(null);
  });

  test('a write doubles the memory, garbage does not use it up, and lua-memory-limit raises it', {
    timeout: 60_000,
  }, () => {
    using own = new Keyspace();
    const script = `if ARGV[2] then redis.call('set', 'k', 1) end
      local part, kept = ('x'):rep(1e5), {}
      for i = 1, ARGV[1] * 10 do kept[i] = part .. i end
      for i = 1, 2000 do local _ = i .. part end`;
    own.call('holdfast.config', 'lua-memory-limit', '128mb');
    expect(() => own.eval(script, { args: [200] })).toThrow(/ 128 MiB .* written nothing/);
    expect(own.eval(script, { args: [200, 'write'] })).toBeNull();
    expect(() => own.eval(script, { args: [300, 'write'] })).toThrow(/ 256 MiB .* after it had written/);
    own.call('holdfast.config', 'lua-memory-limit', '1gb');
    expect(own.eval(script, { args: [550] })).toBeNull();
    expect(() => own.eval(`local s = ('x'):rep(1e7) return s${' .. s'.repeat(60)}`)).toThrow('single string');
  });

  test('a cache full of loaded scripts still keeps the script of an EVAL', () => {
    using own = new Keyspace();
    for (let i = 0; i < 8; i++) own.scriptLoad(`--${i}`.padEnd(4_000_000));
    const source = 'return redis.sha1hex(ARGV[1]) --'.padEnd(4_000_000);
    expect(own.scriptExists([String(own.eval(source, { args: [source] }))])).toEqual([true]);
  });

  test('the oldest scripts are removed', () => {
    const shas = Array.from({ length: 9 }, (_, i) => keyspace.scriptLoad(`--${i}`.padEnd(4_000_000)));
    expect(keyspace.scriptExists(shas.slice(0, 2))).toEqual([false, true]);
    expect(() => keyspace.scriptLoad(' '.repeat(5_000_000))).toThrow('SCRIPT_LIMIT');
  });
});

describe('other threads', () => {
  test('kill a script that has not written', async () => {
    const killer = inWorker("(() => { for (;;) try { return keyspace.call('SCRIPT', 'KILL') } catch {} })()");
    expect(() => keyspace.eval("while true do redis.pcall('get', 'k') end")).toThrow('killed');
    expect(await killer).toBe('OK');
  });

  test('see scripts as atomic, and do not deadlock with them', async () => {
    const keys = JSON.stringify([...'0123456789']);
    const move = `keyspace.eval("redis.call('incr', math.random(0, 9)) redis.call('decr', math.random(0, 9)) return 0")`;
    const sum = `keyspace.mget(${keys}).reduce((sum, n) => sum + Number(n), 0)`;
    const all = "keyspace.multi().incr('1').dbsize().decr('2').exec() && 0";
    const repeat = (step: string) => `(() => {
      for (let i = 1; Number(keyspace.get('done')) < 4; i++) {
        if (i === 1000) keyspace.incr('done');
        if ((${step}) !== 0) return keyspace.set('done', 4) && 'torn';
      }
      return 'whole';
    })()`;
    expect(await Promise.all([move, move, sum, all].map(repeat).map(inWorker))).toEqual(
      Array(4).fill('whole'),
    );
  });
});
