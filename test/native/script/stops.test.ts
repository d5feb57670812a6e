/** Scripts that reach a limit at the worst moment. Plain Lua then calls `exit`, or skips Rust frames with `longjmp`. */
import { Keyspace, open } from 'holdfast';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';
import { leaveSteps } from './steps.ts';

// These scripts run up to their limits, which takes long on a busy machine.
vi.setConfig({ testTimeout: 120_000 });

const keyspace = new Keyspace();
afterAll(() => keyspace.close());

const STOPPED_IN_DEEPEST_COROUTINE = `local s = ('x'):rep(1e5)
  local function f(depth)
    local co = coroutine.create(f)
    if depth == 198 then for i = 1, 2000 do if not (s <= s) then break end end end
    coroutine.resume(co, depth + 1)
  end
  f(0)`;

/** Is stopped while `__index` is nested beyond Lua's limit, below 198 coroutines and `body`. */
const stoppedInOverflow = (body: string, level: number, comparisons: number): string => `
  local s = ('x'):rep(9e5)
  local t = setmetatable({}, { __index = function(t, n)
    if n == ${level} then for i = 1, 0 do end for i = 1, ${comparisons} do if not (s <= s) then break end end end
    return t[n + 1]
  end })
  local function f(depth)
    if depth < 198 then return coroutine.resume(coroutine.create(f), depth + 1) end
    ${body}
  end
  f(0)`;
const IN_GSUB = "string.gsub('aaaay', '.', function(c) return c == 'a' and s or t[1] end)";

test('a stop in the deepest coroutine ends neither the process nor its next start', async () => {
  using directory = temporaryDirectory();
  for (const starts of [1, 2]) {
    await using store = await open({ dir: directory.path, timeoutMs: 60_000 });
    expect(await store.eval(STOPPED_IN_DEEPEST_COROUTINE)).toBeNull();
    expect(await store.eval(stoppedInOverflow('return t[1]', 24, 90))).toBeNull();
    expect(await store.incr('starts')).toBe(starts);
  }
});

test('the same code at the top level of a library is loaded', () => {
  const code = `#!lua name=deep\n${STOPPED_IN_DEEPEST_COROUTINE} redis.register_function('deep', function() return 1 end)`;
  expect([keyspace.functionLoad(code), keyspace.fcall('deep')]).toEqual(['deep', 1]);
});

test('a stop below gsub frees its buffer', () => {
  const run = (times: number): number => {
    for (let i = 0; i < times; i++) keyspace.eval(stoppedInOverflow(IN_GSUB, 23, 12));
    return process.memoryUsage.rss();
  };
  const before = run(10);
  expect(run(50) - before).toBeLessThan(80 << 20);
});

describe('a stop at each step before the end of', () => {
  test.each([
    ['a resume that is too deep', 198, 'coroutine.resume(coroutine.create(f))'],
    ['an overflow in a coroutine', 197, 'coroutine.resume(coroutine.create(function() return t[1] end))'],
    ['an overflow in gsub', 198, "pcall(string.gsub, 'a', 'a', t)"],
    ['a search for the next key in Rust', 1, 'cjson.encode(emptied)'],
    ['the growth of a table in Rust', 1, `cjson.decode('{"a":1,"b":2,"c":3,"d":4,"e":5}')`],
  ])('%s only fails the script', (_, depth, statement) => {
    const script = `${leaveSteps(1)} (''):format(mb:sub(1, ARGV[1]))
      local t, emptied = setmetatable({}, { __index = function(t) return t[1] end }), {}
      for i = 1, 99 do emptied[i] = i end for i = 1, 99 do emptied[i] = nil end
      local function f(depth)
        if depth < ${depth} then return coroutine.resume(coroutine.create(f), depth + 1) end
        ${statement}
        redis.call('set', 'reached', ARGV[1])
      end
      f(0)`;
    const reaches = (wasted: number): boolean => {
      try {
        keyspace.eval(script, { args: [wasted] });
      } catch (error) {
        expect(String(error)).toMatch(/SCRIPT_LIMIT .* steps/);
      }
      return keyspace.getdel('reached') !== null;
    };
    // Finds the least waste with which the statement does not finish. Each further byte moves the stop one step back.
    let [low, high] = [0, 1e6];
    expect([reaches(low), reaches(high)]).toEqual([true, false]);
    while (high - low > 1) {
      const middle = (low + high) >> 1;
      if (reaches(middle)) low = middle;
      else high = middle;
    }
    for (let wasted = high; wasted < high + 400; wasted += 2) expect(reaches(wasted)).toBe(false);
  });
});

test('a stop while a reply becomes a table does not run its command again', () => {
  keyspace.call('SADD', 'members', ...Array.from({ length: 2000 }, (_, i) => `m${i}`));
  const script = `local part = ('x'):rep(1000) for _ = 1, ARGV[1] do (''):format(part) end
    redis.setresp(3) local count = 0
    for _ in pairs(redis.call('spop', 'popped', 2000).set) do count = count + 1 end return count`;
  // The shared state has 5 million steps. These rounds reach them before, in and after the growth of the table.
  for (let thousands = 4750; thousands < 4960; thousands++) {
    keyspace.call('COPY', 'members', 'popped');
    expect(keyspace.eval(script, { args: [thousands] })).toBe(2000);
  }
});
