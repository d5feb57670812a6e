/** A script controls the amount of some work and memory inside of Lua. The meter has to count all of it. */
import { Keyspace } from 'holdfast';
import { afterAll, expect, test, vi } from 'vitest';
import { leaveSteps, leaveStepsAfterWrite } from './steps.ts';

// These scripts run up to their limits, which takes long on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

const keyspace = new Keyspace();
afterAll(() => keyspace.close());

/** Returns `count` strings of 8 letters that share a bucket in Lua's table of strings. */
function collidingStrings(count: number): string[] {
  const found: string[] = [];
  const letter = (number: number, at: number): number => 97 + ((number >>> (4 * at)) & 15);
  for (let number = 0; found.length < count; number++) {
    let hash = 8;
    for (let at = 7; at >= 0; at--) hash ^= (hash << 5) + (hash >>> 2) + letter(number, at);
    if (hash % 2 ** 17 !== 0) continue;
    found.push(String.fromCharCode(...Array.from({ length: 8 }, (_, at) => letter(number, at))));
  }
  return found;
}

/** The hash of a number is the sum of its two halves. */
const COLLIDING_NUMBERS = `local function key(i) return (struct.unpack('d', struct.pack('I4I4', i, 2^30 - i))) end
  local t, missing = {}, key(501) for i = 1, 500 do t[key(i)] = i end`;

/** The comparison decides the order as late as it can, so that each pivot is the worst (McIlroy, 1999). */
const WORST_ORDER = `local order, items, next, candidate = {}, {}, 0
  for i = 1, 500 do items[i], order[i] = i, 1e9 end
  table.sort(items, function(a, b)
    if order[a] == 1e9 and order[b] == 1e9 then next = next + 1 order[a == candidate and a or b] = next end
    candidate = order[a] == 1e9 and a or order[b] == 1e9 and b or candidate
    return order[a] < order[b]
  end)`;

const MANY_VALUES = `local values = { mb:byte(1, 7000) } local function none() end
  local function call(rounds, ...) for _ = 1, rounds do none(...) end end
  local function back(depth) if depth == 0 then return unpack(values) end return 0, back(depth - 1) end`;

const LOCALS = Array.from({ length: 190 }, (_, i) => `v${i}`).join();

// The statement runs once in 10 million steps, but not `rounds` times. Without its hidden work it would.
test.each([
  ['keys with the same hash', COLLIDING_NUMBERS, 'local _ = t[missing]', 2e4],
  [
    'strings in the same bucket',
    `local all = { '${collidingStrings(60).join("', '")}' } local a, b = all[1]:sub(1, 4), all[1]:sub(5)`,
    'local _ = a .. b',
    2e5,
  ],
  [
    'a new hash part beside a large array',
    'local t = {} for i = 1, 2^16 do t[i] = i end',
    't[-round], t[round + 0.5] = 1, 1 t[-round], t[round + 0.5] = nil',
    2000,
  ],
  [
    'the length of a table with keys up to 2^31',
    `local code = 'return {' for i = 0, 31 do code = code .. '[2^' .. i .. '] = 1,' end
      for i = 1, 1100 do code = code .. '[' .. i .. '] = 1,' end local t = loadstring(code .. '}')()`,
    'local _ = #t',
    2e4,
  ],
  [
    'a chain of __index',
    'local t = {} for _ = 1, 98 do t = setmetatable({}, { __index = t }) end',
    'local _ = t.x',
    1e5,
  ],
  ['the worst order for sort', WORST_ORDER, 'table.sort({ unpack(order) })', 150],
  ['many arguments', MANY_VALUES, 'call(100, unpack(values))', 200],
  ['many results', MANY_VALUES, 'back(100)', 200],
  ['printing a number', '', "local _ = 0.1 .. ''", 4e5],
  ['formatting a long number', '', "('%.99f'):format(1e308)", 2e4],
  ['the remainder of distant numbers', '', 'math.fmod(1e308, 1e-300)', 5e4],
  [
    'the search for the name in an error message',
    "local f = loadstring('local a = 1 ' .. ('a = a + 1 '):rep(1e4) .. 'return ({}).x.y')",
    'pcall(f)',
    500,
  ],
  [
    'the level of an error',
    'local function deep(n, f) if n == 0 then f() else deep(n - 1, f) end end',
    "deep(5000, function() for _ = 1, 100 do pcall(error, 'x', 5000) end end)",
    40,
  ],
  [
    'compiling a long condition',
    "local code = 'local a return ' .. ('a or '):rep(2000) .. 'a'",
    'loadstring(code)',
    20,
  ],
  [
    'compiling names below many variables',
    `local code = ('local ${LOCALS} return function() '):rep(20) .. ('x=x '):rep(2000) .. ('end '):rep(20)`,
    'assert(loadstring(code))',
    20,
  ],
  [
    'closures below many captured variables',
    `local f = loadstring([[local ${LOCALS} local _ = { ${LOCALS.replace(/v\d+/g, 'function() return $& end')} }
      for _ = 1, 1000 do local _ = function() return v0 end end]])`,
    'f()',
    100,
  ],
  ['a string without an end in struct.unpack', '', "pcall(struct.unpack, 's', mb)", 500],
])('steps count %s', (_, setup, statement, rounds) => {
  const script = `${leaveSteps(10)} ${setup} for round = 1, ARGV[1] do ${statement} end`;
  expect(keyspace.eval(script, { args: [1] })).toBeNull();
  expect(() => keyspace.eval(script, { args: [rounds] })).toThrow(/^SCRIPT_LIMIT .* steps/);
});

test('steps count the mode of weak tables, which the garbage collector reads for each of them', () => {
  const script = `local weak, all, part = { __mode = ('x'):rep(ARGV[1]) }, {}, ('x'):rep(1e6)
    for i = 1, 2e4 do all[i] = setmetatable({}, weak) end
    for i = 1, 100 do local _ = part .. i end for _ = 1, 1e5 do local _ = {} end`;
  expect(keyspace.eval(script, { args: [1] })).toBeNull();
  expect(() => keyspace.eval(script, { args: [1e6] })).toThrow(/^SCRIPT_LIMIT .* steps/);
});

test('the name of loaded code is cut, because each error reads it', () => {
  const script = "return select(2, pcall(loadstring('error(1)', '@' .. ('x'):rep(300) .. 'end')))";
  expect(keyspace.eval(script)).toMatch(/xxx:1: 1$/);
});

test.each([
  ['a buffer of a library', "local _ = ('x'):rep(3e8)"],
  ['the reply', "local s = ('x'):rep(1e8) local kept = s .. s return { s, s, s }"],
])('the memory limit counts %s', (_, script) => {
  expect(() => keyspace.eval(script)).toThrow(/^SCRIPT_LIMIT .* memory/);
});

test('long values that differ in few bytes take linear time', () => {
  const job = (id: number): string => JSON.stringify({ id, type: 'email', body: 'x'.repeat(460) });
  for (let id = 100_000; id < 120_000; id++) keyspace.call('RPUSH', 'jobs', job(id));
  const before = process.cpuUsage();
  expect(keyspace.eval(`${leaveSteps(10)} return #redis.call('LRANGE', 'jobs', 0, -1)`)).toBe(20_000);
  // Comparing each value with all earlier ones takes 10 seconds of the processor, whatever else the machine does.
  expect(process.cpuUsage(before).user / 1e6).toBeLessThan(2);
});

test('the work of XREADGROUP with CLAIM follows its result, not the pending entries', () => {
  keyspace.xgroupCreate('idle', 'g', '0', { mkstream: true });
  for (let id = 1; id <= 10_000; id++) keyspace.call('XADD', 'idle', id, 'f', 'v');
  keyspace.call('XREADGROUP', 'GROUP', 'g', 'ann', 'STREAMS', 'idle', '>');
  keyspace.call('XTRIM', 'idle', 'MAXLEN', 5_000);
  const drain = `for _ = 1, 500 do
      local read = redis.call('XREADGROUP', 'GROUP', 'g', 'bob', 'COUNT', 10, 'CLAIM', 0, 'STREAMS', 'idle', '>')
      for _, entry in ipairs(read[1][2]) do redis.call('XACK', 'idle', 'g', entry[1]) end
    end
    return redis.call('XPENDING', 'idle', 'g')`;
  expect(keyspace.eval(leaveStepsAfterWrite(10) + drain)).toEqual([
    5_000,
    '1-0',
    '5000-0',
    [['ann', '5000']],
  ]);
});
