/** `COMMAND` agrees with the commands that exist, with the native table, and with redis-server. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { open, type Store } from 'holdfast';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { native } from '../../../dist/native/addon.js';
import { COMMANDS } from '../../../dist/resp-server/commands/connection-commands.js';
import { CATALOG, serverCommandOf } from '../../../dist/resp-server/reference/catalog.js';
import { keySpecsOf } from '../../../dist/resp-server/reference/key-specs.js';
import { fewestArguments } from '../../../dist/resp-server/reference/syntax.js';
import { SeededRandom } from '../../support/random.ts';
import { type Redis as RedisServer, redisVersion, startRedis } from '../../support/redis.ts';
import { ask } from '../ask.ts';

let store: Store;
let ours: Redis;
beforeAll(async () => {
  store = await open({ resp: { port: 0 } });
  ours = new Redis({ ...store.respAddress });
});
afterAll(() => {
  ours.disconnect();
  return store.close();
});

const isPublic = (name: string) => !/^holdfast\./i.test(name);

test('the documented syntax of each native command has the arity and the keys of its row', () => {
  const rows = native.commandTable().filter(({ name }) => isPublic(name));
  const paths = rows.flatMap(({ name, subcommands }) =>
    subcommands.length === 0 ? [[name]] : subcommands.map((child) => [name, child.name]),
  );
  for (const path of paths) {
    const name = path.join('|').toUpperCase();
    const { parameters = [], arity = 0, keySpecs = [] } = CATALOG.get(name) ?? {};
    expect.soft(path.length + fewestArguments(parameters), name).toBe(Math.abs(arity));
    expect.soft(keySpecsOf(parameters, path.length, keySpecs), name).toEqual(keySpecs);
  }
});

test('no description repeats a flag of the native table', () => {
  expect([...CATALOG.values()].filter(({ flags }) => new Set(flags).size < flags.length)).toEqual([]);
});

test('each command of the connection has an entry', () => {
  for (const [name, command] of COMMANDS) {
    const children = typeof command === 'function' ? [] : [...command.subcommands.keys()];
    for (const path of [name, ...children.map((child) => `${name}|${child}`)])
      expect.soft(serverCommandOf(path).name).toBe(path.toLowerCase());
  }
});

test('GETKEYSANDFLAGS reports that SET reads its key for IFEQ, as the ACL check assumes', async () => {
  const flagsOf = (request: string) => ask(ours, `COMMAND GETKEYSANDFLAGS ${request}`);
  expect(await flagsOf('SET k v')).toEqual([['k', ['OW', 'update']]]);
  expect(await flagsOf('SET k v IFEQ old')).toEqual([['k', ['RW', 'access', 'update']]]);
});

test('GETKEYS finds the keys of MSETEX between its values', async () => {
  expect(await ask(ours, 'COMMAND GETKEYS MSETEX 2 a 1 b 2 EX 9')).toEqual(['a', 'b']);
});

test('each described command exists', async () => {
  const requests = [...CATALOG.values()].filter(({ name }) => !/subscribe|quit|shutdown|monitor/.test(name));
  const checks = requests.map(async ({ name, arity, subcommands }) => {
    // Too many or too few arguments where possible, so that the command has no effect.
    const line = name.replace('|', ' ') + ' x'.repeat(subcommands.length > 0 ? 0 : Math.max(arity, 0));
    expect.soft(JSON.stringify(await ask(ours, line)), name).not.toMatch(/^"ERR unknown (sub)?command '/);
  });
  await Promise.all(checks);
});

test('random arguments of server commands cause no exception', async () => {
  const random = new SeededRandom(1);
  const names = [...CATALOG.keys()].filter((name) =>
    /^(COMMAND\|(GET|LIST)|CLIENT\|(KILL|LIST|UNBLOCK)|(SLOWLOG|LATENCY|MEMORY)\|)/.test(name),
  );
  const words = [
    ...['', '0', '2', '-1', '1e9', '9223372036854775807', '[', '\r\n', 'é', '__proto__', 'x'.repeat(300)],
    ...[
      'ID',
      'TYPE',
      'ADDR',
      'MAXAGE',
      'FILTERBY',
      'PATTERN',
      'STORE',
      'STREAMS',
      'command',
      'eval',
      'sort',
      'xread',
    ],
  ];
  const lines = random.some(1_000, 1_000, () =>
    [random.pick(names).replace('|', ' '), ...random.some(0, 5, () => random.pick(words))].join(' '),
  );
  const replies = await Promise.all(lines.map((line) => ask(ours, line)));
  expect(
    lines.filter((_, at) =>
      /undefined|NaN|Cannot |not a function|convert|Protocol/.test(String(replies[at])),
    ),
  ).toEqual([]);
});

const cli = async (port: number | undefined, ...args: string[]) =>
  (await promisify(execFile)('redis-cli', ['-p', String(port), ...args])).stdout;

describe.runIf(redisVersion('redis-server-8'))('beside redis-server 8.8', () => {
  let server: RedisServer;
  let theirs: Redis;
  beforeAll(async () => {
    server = await startRedis([], undefined, 'redis-server-8');
    theirs = new Redis(server.port);
  });
  afterAll(() => {
    theirs.disconnect();
    return server[Symbol.asyncDispose]();
  });

  type Row = [string, number, string[], number, number, number, string[], string[], object[], Row[]];

  /** Returns each fact of each command as a text. */
  async function facts(port: number | undefined): Promise<Map<string, string>> {
    const json = await cli(port, '--json', 'COMMAND');
    const rows: Row[] = JSON.parse(json, (name, value) => (name === 'notes' ? undefined : value));
    const all = rows.flatMap((row) => [row, ...row[9]]);
    return new Map(
      all.flatMap(([name, arity, flags, first, last, step, categories, tips, specs]) => {
        const row = {
          arity,
          flags: flags.sort(),
          range: [first, last, step],
          categories,
          tips: tips.sort(),
          specs,
        };
        return Object.entries(row).map(
          ([fact, value]) => [`${name} ${fact}`, JSON.stringify(value)] as const,
        );
      }),
    );
  }

  test('each native row has the arity and the keys of Redis, and writes and needs memory as there', async () => {
    const rows = (await theirs.call('COMMAND')) as Row[];
    const known = new Map(rows.map((row) => [row[0], row]));
    const shared = native.commandTable().filter(({ name }) => known.has(name));
    expect(shared.length).toBeGreaterThan(150);
    for (const { name, arity, write, grows, keys, subcommands } of shared) {
      const [, theirArity, flags = [], first, last, step] = known.get(name) ?? [];
      expect.soft(grows, name).toBe(flags.includes('denyoom'));
      // In Redis, only the subcommands have further facts. The next test compares them.
      if (subcommands.length > 0) continue;
      expect.soft(arity, name).toBe(theirArity);
      // Messages and scripts go through the log.
      const isLogged = flags.includes('write') || /^(s?publish|eval|evalsha|fcall)$/.test(name);
      expect.soft(write, name).toBe(isLogged);
      if (typeof keys === 'object' && 'first' in keys) expect.soft(keys, name).toEqual({ first, last, step });
    }
  });

  test('flags, categories, tips and key specifications differ only on purpose', async () => {
    const [own, other] = await Promise.all([facts(store.respAddress?.port), facts(server.port)]);
    const shared = [...own.keys()].filter((fact) => other.has(fact));
    expect(shared.length).toBeGreaterThan(1_700);
    const intended = [
      // Scripts cannot wait, subscriptions work at the memory limit, and the slow log contains EXEC.
      ...['wait', 'waitaof', 'subscribe', 'psubscribe', 'ssubscribe', 'exec'].map((name) => `${name} flags`),
      // A comparison reveals the value, so it needs the right to read.
      'delex specs',
      // Each key of LCS has a specification, and HELP has the category of its group.
      ...['lcs specs', 'pubsub|help categories'],
      // PFCOUNT only reads, and the key after STORE has a specification.
      ...['pfcount specs', 'sort specs', 'sort_ro specs'],
      // They have the options REPLACE and FORCE.
      ...['replicaof arity', 'slaveof arity'],
    ];
    expect(shared.filter((fact) => own.get(fact) !== other.get(fact)).sort()).toEqual(intended.sort());
  });
});

describe.runIf(redisVersion()?.startsWith('7.0.'))('beside redis-server 7.0', () => {
  let server: RedisServer;
  let theirs: Redis;
  beforeAll(async () => {
    server = await startRedis();
    theirs = new Redis(server.port);
  });
  afterAll(() => {
    theirs.disconnect();
    return server[Symbol.asyncDispose]();
  });

  test('keys, filters and errors are the same', async () => {
    const requests = [
      ...['get k', 'mset a 1 b 2', 'blpop a b 0', 'eval s 2 a b c', 'eval s 0', 'eval s 3 a', 'lcs a b'],
      ...[
        'zunionstore d 2 a b weights 1 2',
        'zunion 3 a',
        'zunion 0 a',
        'xread count 1 streams a b 0 0',
        'watch a b',
      ],
      ...[
        'sort a store x store y',
        'georadius a 1 2 3 m store d',
        'memory usage k',
        'nope k',
        'get a b',
        'echo a',
      ],
    ];
    const lines = [
      ...requests.map((request) => `COMMAND GETKEYS ${request}`),
      ...[
        'COMMAND GETKEYSANDFLAGS lmove a b left left',
        ...['set k get', 'set k v nx get', 'bitfield set get u8 0', 'bitfield k get u8 0 incrby u8 0 1'].map(
          (request) => `COMMAND GETKEYSANDFLAGS ${request}`,
        ),
        'COMMAND INFO get nope config|get',
        'COMMAND DOCS nope',
      ],
      ...[
        'CLIENT KILL 1.2.3.4:5',
        'CLIENT KILL ID 0',
        'CLIENT KILL TYPE x',
        'CLIENT KILL USER x',
        'CLIENT KILL a b',
      ],
      ...[
        'CLIENT KILL ID 99999',
        'CLIENT KILL ID 1 SKIPME',
        'CLIENT REPLY x',
        'CLIENT NO-EVICT x',
        'CLIENT NOPE',
      ],
      ...['CLIENT PAUSE x', 'CLIENT PAUSE -1', 'CLIENT PAUSE 1 x', 'CLIENT PAUSE 1 ALL x', 'CLIENT UNPAUSE'],
      ...['SLOWLOG GET -2', 'SLOWLOG GET x', 'SLOWLOG GET 1 2', 'SLOWLOG', 'LATENCY LATEST', 'LATENCY RESET'],
      ...['LATENCY GRAPH x', 'LATENCY HISTORY x', 'LATENCY HISTOGRAM nope', 'MEMORY PURGE', 'MEMORY NOPE'],
      ...['WAIT 0 0', 'WAIT 1 1', 'WAIT x 0', 'WAIT 0 -1', 'BGSAVE x', 'MODULE LIST'],
      ...['SHUTDOWN ABORT', 'SHUTDOWN SAVE NOSAVE', 'MULTI', 'WAIT 1 0', 'EXEC', 'MULTI', 'SAVE', 'EXEC'],
    ];
    for (const line of lines) expect.soft(await ask(ours, line), line).toEqual(await ask(theirs, line));
    for (const filter of ['ACLCAT list', 'ACLCAT x', 'PATTERN CONFIG*', 'MODULE x', 'NOPE x', 'PATTERN']) {
      const names = async (redis: Redis) =>
        [await ask(redis, `COMMAND LIST FILTERBY ${filter}`)].flat().sort();
      expect.soft(await names(ours), filter).toEqual(await names(theirs));
    }
  });

  test('commands were introduced and changed in the same versions', async () => {
    type Docs = Record<string, { since: string; history?: string[][]; subcommands?: Docs }>;
    const versions = (docs: Docs = {}): [string, unknown][] =>
      Object.entries(docs).flatMap(([name, { since, history = [], subcommands }]) => [
        [
          name,
          new Set([
            since,
            ...history
              .map(([version]) => version)
              .filter((version) => Number.parseFloat(version ?? '') < 7.2),
          ]),
        ],
        ...versions(subcommands),
      ]);
    const of = async (port?: number) =>
      new Map(versions(JSON.parse(await cli(port, '--json', 'COMMAND', 'DOCS'))));
    const [own, other] = await Promise.all([of(store.respAddress?.port), of(server.port)]);
    expect(own.get('set')).toContain('2.6.12');
    for (const [name, found] of own) if (other.has(name)) expect.soft(found, name).toEqual(other.get(name));
  });

  test('redis-cli builds its hints from COMMAND DOCS', async () => {
    const help = await cli(store.respAddress?.port, 'help', '@sorted-set');
    expect(help).toContain('key [NX|XX] [GT|LT] [CH] [INCR] score member [score member ...]');
    expect(help).toContain(
      'numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE SUM|MIN|MAX|COUNT]',
    );
    expect(help).toContain('Stores the result of ZUNION.');
  });
});
