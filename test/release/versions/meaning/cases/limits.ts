/**
 * The sections that find where a limit stops a script. The writes of a stopped script remain, so the limits and every cost
 * decide what is stored. Both are the same on all platforms: see `native/src/script/lua/platform.h`.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import type { Description } from '../../../../../dist/resp-server/reference/catalog.js';
import { type Argv, CASE, padded, replay, type Section } from '../replay.ts';
import { CommandCases } from './arguments.ts';
import { isRepeatable } from './commands.ts';
import { LOAD_PROBES, SETUP } from './keys.ts';
import { COMBINATIONS, LARGE_COLLECTIONS } from './scenarios.ts';

/** Returns a request that needs more of some resource as `amount` grows. `amount` must not affect the later trials. */
type Trial = (amount: number) => Argv;

interface Search {
  readonly name: string;
  readonly setup: readonly Argv[];
  readonly trials: readonly Trial[];
  /** Each trial must succeed with the first amount, and fail with the second. */
  readonly range: readonly [low: number, high: number];
}

/**
 * Returns a section with two cases for each trial: the greatest amount that succeeds, and the least that fails. A case's
 * random numbers depend on its position, and its costs may too. So each case has a binary search of its own, and each step
 * of these searches replays the whole section.
 */
async function sectionAtLimits({ name, setup, trials, range }: Search, version: number): Promise<Section> {
  const [low, high] = range;
  const bounds = trials.flatMap((trial) => [true, false].map((passes) => ({ trial, passes, low, high })));
  const sectionWith = (amountOf: (bound: (typeof bounds)[number]) => number): Section => ({
    name,
    setup,
    template: [[[CASE]]],
    cases: bounds.map((bound) => bound.trial(amountOf(bound))),
  });
  const middleOf = (bound: { low: number; high: number }) => Math.floor((bound.low + bound.high) / 2);
  while (bounds.some((bound) => bound.high - bound.low > 1)) {
    const outcomes = await replay(sectionWith(middleOf), version);
    for (const [at, bound] of bounds.entries())
      bound[outcomes[at]?.startsWith('-') ? 'high' : 'low'] = middleOf(bound);
  }
  const areInside = bounds.every((bound) => bound.low > low && bound.high < high);
  assert(areInside, `a limit of "${name}" is outside of its range`);
  return sectionWith((bound) => (bound.passes ? bound.low : bound.high));
}

const MIB = 2 ** 20;
const WRITE = "redis.call('DEL', 'missing')";

const calling =
  (probe: string, ...words: string[]): Trial =>
  (amount) => ['FCALL', probe, '0', String(amount), ...words];
const evaluating =
  (script: string): Trial =>
  (amount) => ['EVAL', script, '0', String(amount)];
const configured = (...words: string[]): Argv[] => [['HOLDFAST.CONFIG', ...words], LOAD_PROBES];

/** With `SETUP`, a script has 10 million steps, or 100 million after a write. */
const STEPS = { setup: SETUP, range: [0, 1e8] } as const;

/** Each trial has the total cost of a command's usual cases: every form, on every encoding. */
function commandSteps(commands: readonly Description[]): Search {
  const undoing = (cases: readonly Argv[]) => calling('steps_of_commands', JSON.stringify(cases), 'undo');
  const keeping = (cases: readonly Argv[]) => calling('steps_of_commands', JSON.stringify(cases));
  const trials = commands.filter(isRepeatable).map((command) => {
    const cases = new CommandCases(command).usual();
    return command.flags.includes('write') ? undoing(cases) : keeping(cases);
  });
  return {
    ...STEPS,
    name: 'steps of commands',
    trials: [...trials, ...COMBINATIONS.map((argv) => undoing([argv])), ...LARGE_COLLECTIONS.map(keeping)],
  };
}

/** Calls of the Lua libraries with valid arguments. */
const WORKLOADS = [
  '',
  'local n = 0 for i = 1, 10 do n = n + i % 3 end',
  'local t = {} for i = 1, 20 do t[i] = { i } t["k" .. i] = i end for _ in pairs(t) do end',
  'local t = { 5, 3, 4, 1, 2 } table.sort(t) table.insert(t, 1, 0) table.remove(t, 1) return table.concat(t), unpack(t)',
  'return tostring(1 / 3), tonumber("1e3"), ("%5.2f %s"):format(1, "a"), math.pow(2, 0.5), math.random(5)',
  'local s = ("ab"):rep(50) return s:upper(), s:reverse(), s:sub(2), s:byte(1, 9), s:find("b+c"), s:gsub("a", "%0x")',
  'for _ in ("a b c"):gmatch("%a") do end',
  'return cjson.decode(cjson.encode{ 1, "a", { b = 0.5 } })',
  'return cmsgpack.unpack(cmsgpack.pack{ 1, "a", { b = 0.5 } })',
  'return struct.unpack(">Is", struct.pack(">Is", 1, "a")), bit.tohex(bit.bxor(1, 2))',
  'return redis.sha1hex("abc"), redis.status_reply("a"), redis.call("INFO", "server")',
  'return pcall(error, "a"), loadstring("return 1")(), coroutine.wrap(function() coroutine.yield() end)()',
];

const CODE_STEPS: Search = {
  ...STEPS,
  name: 'steps of Lua code',
  trials: WORKLOADS.map((code) => calling('steps_of_code', code)),
};

/** The step limits before and after a write. No value means the default, and 1 is below the minimum. */
const STEP_LIMITS = [undefined, '0', '1', '150'].map(
  (ms): Search => ({
    name: `the step limit with lua-time-limit ${ms ?? 'unset'}`,
    setup: ms === undefined ? [LOAD_PROBES] : configured('lua-time-limit', ms),
    trials: ['', WRITE].map((code) => calling('steps_of_code', code)),
    range: [0, 1e10],
  }),
);

/** Keeps 2,000 values of each kind, so that one more byte for a value takes more than 1 KiB from the ballast. */
const VALUES = `local kept = {}
  for n = 1, 2000 do
    kept[n] = { { n, n }, { [n] = n }, 'text' .. n, function() return n end, coroutine.create(function() end),
      loadstring('local a = ' .. n), cjson.decode('[1,{"a":2}]'), redis.call('ECHO', n) }
  end
  local ballast = (...)()`;
/** The ballast comes first, so the peak includes the buffers that these need outside of Lua. */
const BUFFERS = [
  "local ballast = (...)() return #('x'):rep(1e6)",
  'local ballast = (...)() return #cjson.decode(cjson.encode{ ballast[1], ballast[2] })',
  "local ballast, reply = (...)(), {} for n = 1, 5000 do reply[n] = 'text' end return reply",
];

/** The setting 1 counts as the minimum, 128 MiB. The default takes too long to fill, so `defaultSettings` pins it. */
const MEMORY: Search = {
  name: 'the memory limit, in KiB',
  setup: configured('lua-memory-limit', '1'),
  trials: [VALUES, ...BUFFERS, `${WRITE} local ballast = (...)()`].map((code) =>
    calling('memory_of_code', code),
  ),
  range: [0, 2 ** 19],
};

const library = (topLevel: string) =>
  `#!lua name=limits\n${topLevel} redis.register_function('f', function() end)`;

const SIZES: readonly Search[] = [
  {
    name: 'the steps for loading a library, in units of 10,000',
    setup: [],
    trials: [
      (count) => [
        'FUNCTION',
        'LOAD',
        'REPLACE',
        library(`local s = ('x'):rep(1e4) for _ = 1, ${count} do (''):format(s) end`),
      ],
    ],
    range: [0, 1e5],
  },
  {
    name: 'the size of a script',
    setup: [],
    trials: [(bytes) => ['SCRIPT', 'LOAD', padded('--', bytes)]],
    range: [0, 8 * MIB],
  },
  {
    name: "the depth of a script's reply",
    setup: [],
    trials: [evaluating('local t = 1 for _ = 1, ARGV[1] do t = { t } end return t')],
    range: [0, 1000],
  },
  {
    name: "the size of a command's reply, in 256 equal strings",
    setup: [],
    trials: [
      evaluating(`redis.call('SET', 'k', ('x'):rep(ARGV[1]))
        local keys = {} for n = 1, 256 do keys[n] = 'k' end
        return #redis.call('MGET', unpack(keys))`),
    ],
    range: [0, 2 * MIB],
  },
];

/** Eight scripts fill the cache exactly, so the ninth evicts the first, and a logged `EVALSHA` of the first fails. */
function scriptCache(): Section {
  const bytes = 4 * MIB - 256;
  const texts = Array.from({ length: 8 }, (_, n) => `return ${n} --`);
  const exists = ['SCRIPT', 'EXISTS', ...texts.slice(0, 2).map((text) => hash('sha1', text.padEnd(bytes)))];
  return {
    name: 'the size of the script cache',
    setup: texts.map((text) => ['SCRIPT', 'LOAD', padded(text, bytes)]),
    template: [[[CASE]]],
    cases: [exists, ['SCRIPT', 'LOAD', ''], exists],
  };
}

export async function limitSections(commands: readonly Description[], version: number): Promise<Section[]> {
  const searches = [commandSteps(commands), CODE_STEPS, ...STEP_LIMITS, MEMORY, ...SIZES];
  return [...(await Array.fromAsync(searches, (search) => sectionAtLimits(search, version))), scriptCache()];
}
