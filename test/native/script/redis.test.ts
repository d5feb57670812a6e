/** Sends the same scripts to a store and to redis-server, and compares the bytes of the replies. */
import { readFileSync } from 'node:fs';
import { open } from 'holdfast';
import { test as anyTest, beforeAll, describe, expect } from 'vitest';
import { RawClient } from '../../resp-server/raw-client.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { repetitions } from '../../support/effort.ts';
import { kindOf, redisVersion, SERVERS, startRedis } from '../../support/redis.ts';

const CASES = readFileSync(new URL('cases.lua', import.meta.url), 'latin1').match(/^[^-\n].*/gm) ?? [];
const ROUNDS = Number(process.env.HOLDFAST_SCRIPT_ROUNDS ?? repetitions(1, 3));

/** Calls `check` with 300 random inputs, which `text` joins from pieces. */
const withRandomInputs = (check: string): string => `
  local seed, results = ARGV[1] * 7919, {}
  local function below(n) seed = seed * 16807 % 2147483647 return seed % n end
  local function text(pieces, most)
    local s = ''
    for _ = 1, below(most + 1) do s = s .. pieces[below(#pieces) + 1] end
    return s
  end
  local function try(f, ...) results[#results + 1] = { { ... }, pcall(f, ...) } end
  for _ = 1, 300 do ${check} end
  return results`;

const RANDOM_CHECKS = {
  patterns: `
    local s = text({ 'a', 'a', 'b', '1', ' ', '(', ')', ']', '-' }, 8)
    local p = text({ 'a', 'b', '.', '.', '%a', '%D', '%s', '[a-b]', '[^a]', '[', ']', '(', ')', '(.)', '*', '+', '-', '?',
      '^', '$', '%', '%1', '%b()', '%f[%w]' }, 5)
    try(string.find, s, p, below(6) - 2)
    try(string.gsub, s, p, text({ 'x', '%0', '%1', '%2', '%%' }, 2))
    try(function() local r = {} for a, b in s:gmatch(p) do r[#r + 1] = { a, b } end return r end)`,
  cjson: String.raw`
    try(function(s) return cjson.encode(cjson.decode(s)) end,
      text({ '[', '[', ']', '{', '}', '{"a":', ',', ':', '"', '"b"', '1.5 ', '-2 ', 'null', 'true', '\\', '\\u00e9', '\\ud800' }, 6))`,
  cmsgpack: String.raw`
    local function tag() return string.char(192 + below(30)) end
    local s = text({ '\0', '\1', '\255', '\129\1', '\146', '\161', tag(), tag(), tag() }, 12)
    -- Only Redis keeps the bits of NaN.
    try(function(s) return cmsgpack.pack(cmsgpack.unpack_one(s)):
      gsub('\203\255[\240-\255]......', '\203\127\248\0\0\0\0\0\0') .. '' end, s)`,
  struct: `
    local format = text({ 'b', 'B', 'h', 'I3', 'i', 'l', 'f', 'd', 'x', 's', 'c2', '>', '<', '!', '!2' }, 5)
    try(struct.size, format)
    try(function(f) local s = struct.pack(f, -70000, 300, 12.5, -1, 99) return s, struct.unpack(f, s) end, format)`,
  'string.format': `
    local function pick(...) return (select(below(select('#', ...)) + 1, ...)) end
    local number = pick(below(2e4) / 2 ^ below(12), below(2e4) / 1000, below(2e9) * 2 ^ (below(2060) - 1074),
      below(2e9) * 2 ^ below(36), tonumber('1e' .. below(40) - 20), 0, 1 / 0) * pick(1, -1)
    local format = '%' .. text({ '-', '+', ' ', '#', '0' }, 3) .. pick('', '', 1, 8, 20, 99)
      .. pick('', '', '.', '.0', '.1', '.2', '.03', '.14', '.17', '.40', '.99')
    -- glibc loses the zeros of %#g if the rounding adds a digit.
    local letters = format:find('#') and 'cdiouxXeEfs' or 'cdiouxXeEfsggG'
    for letter in letters:gmatch('.') do try(function(f) return f:format(number) end, format .. letter) end`,
  tonumber: String.raw`
    local s = text({ '0', '0', '1', '7', '19', '9007199254740993', '18446744073709551615', 'ffffffffffffffff', '.', '.', '-',
      '+', 'e', 'e3', 'E-32', '0x', '0X', 'p', 'p-107', 'Z', 'inf', 'INFINITY', 'nan', 'NaN(a_1)', ')', ' ', '\v', ',', '\0' }, 4)
    for _, base in ipairs({ 2, 10, 16, 36 }) do
      try(function() local n = tonumber(s, base) return n and (n ~= n or ('%.17g'):format(n)) end, s, base)
    end`,
};

const library = (name: string, body: string): string => `#!lua name=${name}\n${body}`;
const ECHO = "redis.register_function('echo', function(keys, args) return { keys, args[1] .. '' } end)";
const SHA = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';
const words = (...lines: string[]): string[][] => lines.map((line) => line.split(' '));

const REQUESTS = [
  ...words('EVAL return -1', 'EVAL return 2 a', 'EVAL return x', `EVALSHA ${SHA} 0`),
  ['SCRIPT', 'LOAD', 'return 1'],
  ...words(`EVALSHA_RO ${SHA.toUpperCase()} 0`, `SCRIPT EXISTS ${SHA} a`, 'SCRIPT FLUSH now', 'SCRIPT FLUSH'),
  ...words('SCRIPT KILL', 'SCRIPT LOAD', 'SCRIPT other', 'FUNCTION KILL', 'FCALL echo 0', 'EVAL #!lua 0'),
  ...['lua', 'js', 'lua a=b', 'lua flags=', 'lua flags=other', 'lua flags=no-writes,allow-stale'].flatMap(
    (line) => ['EVAL', 'EVAL_RO'].map((name) => [name, `#!${line}\nreturn redis.call('set', 'k', 1)`, '0']),
  ),
  ...['', '#!lua\n', '#!js name=a\n', library('a-b', ECHO), library('a', ''), library('a', '+')]
    .concat(library('a', ECHO + ECHO), library('a', ECHO), library('a', ECHO), library('b', ECHO))
    .map((code) => ['FUNCTION', 'LOAD', code]),
  ...words('FCALL ECHO 1 k v', 'FCALL echo 0', 'FCALL echo x', 'FCALL_RO echo 0', 'FUNCTION STATS'),
  ...words('FUNCTION LIST WITHCODE', 'FUNCTION LIST LIBRARYNAME b', 'FUNCTION LIST x', 'FUNCTION RESTORE x'),
  ...words('FUNCTION DELETE b', 'FUNCTION DELETE a', 'FUNCTION DUMP'),
  ['FUNCTION', 'LOAD', library('"quoted"', ECHO)],
  [
    'FUNCTION',
    'LOAD',
    library(
      'c',
      "redis.register_function{ function_name = 'f', callback = function() end, description = {} }",
    ),
  ],
  ...words(
    'FUNCTION LIST WITHCODE WITHCODE',
    'FUNCTION LIST LIBRARYNAME a LIBRARYNAME b',
    'FUNCTION RESTORE a b c',
  ),
  ...words('FUNCTION FLUSH a b', 'FUNCTION FLUSH', 'SCRIPT DEBUG NO', 'SADD letters c a b'),
  ['EVAL', "return redis.call('sort', 'letters', 'by', 'nosort')", '0'],
];

async function ask(client: RawClient, argv: string[]): Promise<string> {
  const end = '$7\r\nthe end\r\n';
  client.command(...argv);
  return (await client.ask(['ECHO', 'the end'], end)).slice(0, -end.length);
}

/** Texts that Valkey 9 has changed, each with a form that both sides are brought to. */
const VALKEY_TEXTS: readonly (readonly [RegExp, string])[] = [
  [/ script: \w+, on @/g, ' script: on @'],
  [/\b(Unknown|calling|This) (Redis|Valkey) command/g, '$1 command'],
  [/\b(Lua) redis lib command|\bCommand(?= arguments must)/g, 'Command'],
  [/\b(this) redis lib call/g, '$1 call'],
  [/\bserver\.register_function/g, 'redis.register_function'],
  [/ Please use EVAL\./g, ''],
  [/Unexpected engine in script shebang: #!(\w+)/g, "Could not find scripting engine '$1'"],
  [/ERR Error registering functions: (?=ERR Function already exists)/g, ''],
];

function withoutKnownDifferences(program: string, argv: readonly string[], reply: string): string {
  const server = kindOf(program);
  // A payload ends with the RDB version of the server, a checksum of both, and the end of the line.
  if (server !== 'Redis 7.0' && argv.join(' ') === 'FUNCTION DUMP') return reply.slice(0, -12);
  if (server !== 'Valkey') return reply;
  // Valkey hashes long strings in another way, so a table with such keys has another order.
  if (/t\[\('k'\):rep\(.*cjson\.encode\(t\)$/.test(argv[1] ?? ''))
    return String(reply.match(/"k+\w+":\d+/g)?.sort());
  return VALKEY_TEXTS.reduce((text, [changed, common]) => text.replace(changed, common), reply);
}

const SETUPS = SERVERS.flatMap((program) => [
  [program, 'in memory', '2'] as const,
  [program, 'with a log', '3'] as const,
]);

describe.each(SETUPS)('%s, a store %s and RESP%s', { timeout: 60_000 }, (program, kind, protocol) => {
  const test = anyTest.skipIf(redisVersion(program) === undefined);
  let clients: RawClient[] = [];
  const both = (argv: string[]) => Promise.all(clients.map((client) => ask(client, argv)));
  const compare = async (...argv: string[]): Promise<void> => {
    const [own, expected] = (await both(argv)).map((reply) => withoutKnownDifferences(program, argv, reply));
    expect.soft(own, argv.join(' ').slice(0, 200)).toBe(expected);
  };

  beforeAll(async () => {
    const [redis, directory] = [await startRedis([], undefined, program), temporaryDirectory()];
    const store = await open({ resp: { port: 0 }, ...(kind === 'with a log' && { dir: directory.path }) });
    clients = [
      await RawClient.connect(store.respAddress),
      await RawClient.connect({ host: '127.0.0.1', port: redis.port }),
    ];
    await both(['HELLO', protocol]);
    return async () => {
      await Promise.all([store.close(), redis[Symbol.asyncDispose]()]);
      directory.remove();
    };
  });

  test('scripts', async () => {
    for (const script of CASES) await compare('EVAL', script, '1', 'key', 'argument');
  });

  test('commands for scripts and functions', async () => {
    for (const argv of REQUESTS) await compare(...argv);
  });

  test.each(Object.entries(RANDOM_CHECKS))('random input for %s', async (_, check) => {
    for (let round = 1; round <= ROUNDS; round++)
      await compare('EVAL', withRandomInputs(check), '0', round + protocol);
  });

  test('each restores the libraries of the other', async () => {
    await compare('FUNCTION', 'LOAD', library('a', ECHO));
    for (const reply of await both(['FUNCTION', 'DUMP'])) {
      await both(['FUNCTION', 'FLUSH']);
      for (const policy of ['APPEND', 'APPEND', 'REPLACE', 'FLUSH', 'other']) {
        await compare('FUNCTION', 'RESTORE', reply.slice(reply.indexOf('\n') + 1, -2), policy);
      }
      expect(await both(['FCALL', 'echo', '0', 'v'])).toEqual(Array(2).fill('*2\r\n*0\r\n$1\r\nv\r\n'));
    }
  });
});
