/**
 * The typed methods against the native command table, which holds the facts. `HOLDFAST_WRITE_DOCS=1` writes the lists of
 * commands in `docs/reference/commands.md`.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Keyspace } from 'holdfast';
import { describe, expect, test } from 'vitest';
import { ReadOnlyCommands, SyncCommands } from '../../dist/commands/api/sync.js';
import { RUNS_SCRIPT } from '../../dist/commands/script-caller.js';
import { native } from '../../dist/native/addon.js';
import { CATEGORIES, COMMAND_FLAGS, COMMAND_TIPS, KEY_FLAGS } from '../../dist/native/addon-commands.js';
import { CATALOG } from '../../dist/resp-server/reference/catalog.js';
import { ROOT } from '../support/markdown.ts';

const facts = new Map(native.commandTable().map((fact) => [fact.name, fact]));

/** Members of the surfaces that are no commands. */
const OTHERS = ['constructor', 'call', 'multi', 'transaction', 'lock'];

/** Commands without a method of their name, and what to use instead. The documentation shows this list. */
const UNTYPED: readonly (readonly [commands: string, instead: string])[] = [
  ['dump restore object memory ping echo', '`call`'],
  ['pubsub spublish pfdebug pfselftest', '`call`'],
  ['getset setex psetex', '`set` with `get`, `ex` or `px`'],
  ['substr', '`getrange`'],
  ['delifeq', '`compareAndDelete`'],
  ['digest', '`digestOf`'],
  ['hmset', '`hset`'],
  ['rpoplpush', '`lmove`'],
  ['zrangebyscore zrangebylex zrevrange zrevrangebyscore zrevrangebylex', '`zrange` with `by` and `rev`'],
  ['georadius georadiusbymember georadius_ro georadiusbymember_ro', '`geosearch`, `geosearchstore`'],
  [
    'xgroup xinfo script function',
    'the methods of their subcommands, such as `xgroupCreate` and `scriptLoad`',
  ],
  [
    'flushdb move swapdb',
    '`call`; methods use database 0, and `flushall` empties all [databases](../guides/redis-clients.md#databases)',
  ],
];

/** The rows of the list of methods, by the groups of the catalog. */
const GROUP_TITLES: Readonly<Record<string, string>> = {
  string: 'Strings',
  bitmap: 'Bitmaps',
  hyperloglog: 'HyperLogLog',
  hash: 'Hashes',
  list: 'Lists',
  set: 'Sets',
  'sorted-set': 'Sorted sets',
  geo: 'Geo',
  stream: 'Streams',
  generic: 'Keys',
  pubsub: '[Messages](../guides/pubsub.md)',
  scripting: '[Scripts](../guides/scripts.md)',
  server: 'Server',
};

function methodsOf(prototype: object): string[] {
  return Object.getOwnPropertyNames(prototype).filter(
    (name) => !OTHERS.includes(name) && !name.endsWith('Iterator'),
  );
}

/** Methods that are not named after their commands. */
const RENAMED: Readonly<Record<string, string>> = { compareAndSet: 'set', compareAndDelete: 'delifeq' };

/** The command of a method: one for a subcommand is named after both. */
const commandOf = (name: string): string =>
  RENAMED[name] ?? (facts.has(name) ? name : name.replace(/Ro$/, '_ro').replace(/[A-Z].*/, ''));

const reading = methodsOf(ReadOnlyCommands.prototype);
const writing = methodsOf(SyncCommands.prototype);

describe('the command table', () => {
  test('knows every typed method', () => {
    expect([...reading, ...writing].filter((name) => !facts.has(commandOf(name)))).toEqual([]);
  });

  test('marks the same commands as writes as the client API', () => {
    expect(reading.filter((name) => facts.get(commandOf(name))?.write !== false)).toEqual([]);
    // It is defined with the blocking commands.
    const writes = writing.filter((name) => name !== 'xreadBlocking');
    expect(writes.filter((name) => facts.get(commandOf(name))?.write !== true)).toEqual([]);
  });

  test('has no command without a method, but for a reason', () => {
    const typed = new Set([...reading, ...writing].map((name) => name.replace(/Ro$/, '_ro')));
    const missing = [...facts.keys()].filter((name) => !typed.has(name) && !name.startsWith('holdfast.'));
    expect(missing.sort()).toEqual(UNTYPED.flatMap(([commands]) => commands.split(' ')).sort());
  });

  test('has only flags, categories and tips that TypeScript knows', () => {
    for (const row of [...facts.values()].flatMap((fact) => [fact, ...fact.subcommands])) {
      const keyFlags = row.keyUses.flatMap(({ flags }) => flags);
      expect.soft(COMMAND_FLAGS, row.name).toEqual(expect.arrayContaining([...row.flags]));
      expect.soft(CATEGORIES, row.name).toEqual(expect.arrayContaining([...row.categories]));
      expect.soft(COMMAND_TIPS, row.name).toEqual(expect.arrayContaining([...row.tips]));
      expect.soft(KEY_FLAGS, row.name).toEqual(expect.arrayContaining(keyFlags));
    }
  });

  // A script that RUNS_SCRIPT misses would run without the permissions of its user.
  test('has the scripts that RUNS_SCRIPT matches, and no others', () => {
    const rows = [...facts.values()].filter(({ name }) => !name.startsWith('holdfast.'));
    const scripts = rows.filter(
      (row) => row.categories.includes('scripting') && row.subcommands.length === 0,
    );
    expect(rows.filter(({ name }) => RUNS_SCRIPT.test(name))).toEqual(scripts);
  });

  test('names commands in lower case, once', () => {
    const names = native.commandTable().map(({ name }) => name);
    expect(names.filter((name) => name !== name.toLowerCase())).toEqual([]);
    expect(new Set(names).size).toBe(names.length);
  });
});

test('the documentation lists each method, and each command without one', () => {
  const groupOf = (method: string) => CATALOG.get(commandOf(method).toUpperCase())?.group ?? '';
  const methods = [...reading, ...writing].sort();
  expect(methods.filter((method) => !(groupOf(method) in GROUP_TITLES))).toEqual([]);
  const code = (names: readonly string[]) => names.map((name) => `\`${name}\``).join(', ');
  const tables = {
    '| Group | Methods |': Object.entries(GROUP_TITLES).map(
      ([group, title]) => `| ${title} | ${code(methods.filter((method) => groupOf(method) === group))} |\n`,
    ),
    '| Command | Use instead |': UNTYPED.map(
      ([commands, instead]) => `| ${code(commands.toUpperCase().split(' '))} | ${instead} |\n`,
    ),
  };
  const path = `${ROOT}docs/reference/commands.md`;
  let page = readFileSync(path, 'utf8');
  for (const [header, rows] of Object.entries(tables)) {
    const table = page.match(/^(\|.*\n)+/gm)?.find((text) => text.startsWith(header));
    if (table === undefined) throw new Error(`${path} has no table that begins with ${header}`);
    page = page.replace(table, () => `${header}\n|---|---|\n${rows.join('')}`);
  }
  if (process.env.HOLDFAST_WRITE_DOCS === '1') writeFileSync(path, page);
  expect(readFileSync(path, 'utf8'), 'run this test with HOLDFAST_WRITE_DOCS=1').toBe(page);
});

test('the design lists each internal command', () => {
  const sources = ['src', 'native/src'].flatMap((folder) =>
    readdirSync(`${ROOT}${folder}`, { recursive: true, encoding: 'utf8' })
      .filter((path) => /(?<!tests)\.(ts|rs)$/.test(path))
      .map((path) => readFileSync(`${ROOT}${folder}/${path}`, 'utf8')),
  );
  const namesIn = (text: string) => [...new Set(text.match(/\bHOLDFAST\.[A-Z][A-Z_-]+/g))].sort();
  const used = namesIn([...sources, [...facts.keys()].join(' ').toUpperCase()].join(' '));
  expect(used.length).toBeGreaterThan(10);
  const rows = readFileSync(`${ROOT}docs/design.md`, 'utf8').match(/^\| `HOLDFAST\.\S+/gm) ?? [];
  expect(namesIn(rows.join(' '))).toEqual(used);
});

test('a surface that reads refuses commands that write', () => {
  using keyspace = new Keyspace();
  const handle = native.attach([keyspace.id], 'plain', false);
  const backend = { handle, bytes: false, refusal: () => new Error('refused') };
  const surface: ReadOnlyCommands<string> = Reflect.construct(ReadOnlyCommands, [backend]);
  keyspace.set('k', 'v');
  expect(surface.get('k')).toBe('v');
  expect(surface.call('STRLEN', 'k')).toBe(1);
  expect(() => surface.call('SET', 'k', 'w')).toThrow(TypeError);
  expect('set' in surface).toBe(false);
  handle.release();
});

test('a read-only variant throws the reason for the requested key', () => {
  const silent = (): undefined => undefined;
  const handle = new Proxy({}, { get: () => silent });
  const refusal = (key: unknown): Error => new Error(`not here: ${String(key)}`);
  const surface: ReadOnlyCommands<string> = Reflect.construct(ReadOnlyCommands, [
    { handle, bytes: false, refusal },
  ]);
  const calls = [
    () => surface.get('k'),
    () => surface.exists('k'),
    () => surface.hget('k', 'f'),
    () => surface.hexists('k', 'f'),
    () => surface.zscore('k', 'm'),
    () => surface.sismember('k', 'm'),
    () => surface.hgetall('k'),
    () => surface.mget(['k', 'l']),
    () => surface.zrange('k', 0, -1),
    () => surface.call('GET', 'k'),
    () => [...surface.hscanIterator('k')],
  ];
  for (const call of calls) expect(call, String(call)).toThrow('not here: k');
  expect(() => surface.dbsize()).toThrow('not here: undefined');
});
