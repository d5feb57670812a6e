/**
 * The table of options against the reference and the flags. `HOLDFAST_WRITE_DOCS=1` writes the generated parts of the
 * pages, which stand between `<!-- generated: NAME -->` and `<!-- end -->`.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { runInThisContext } from 'node:vm';
import { Command } from 'commander';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { directory } from '../../src/base/option-checks.ts';
import { flagValuesOf, withFlags } from '../../src/cli/common/flags.ts';
import { program } from '../../src/cli/program.ts';
import { checkNames } from '../../src/commands/options.ts';
import { checkConnectOptions } from '../../src/engine/light-client/options.ts';
import { LIMIT_RANGES, redisNameOf } from '../../src/native/collection-limits.ts';
import { optionsFromEnv, optionsWithSecrets, withoutUnusedParts } from '../../src/options/environment.ts';
import { FLAGS, optionsOf, rowsByPath, variableOf } from '../../src/options/flags.ts';
import { checkOpenOptions, workerSettingsOf } from '../../src/options/open.ts';
import { namesFor, type Row, type Rows, type RowsOf } from '../../src/options/rows.ts';
import { OPTIONS } from '../../src/options/table.ts';
import * as kind from '../../src/options/value-kinds.ts';
import { Health } from '../../src/status/health.ts';
import { Store } from '../../src/store/store.ts';
import { ROOT } from '../support/markdown.ts';

const code = (text: string): string => `\`${text}\``;

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]) =>
    `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`;
  return [line(head), `|${'---|'.repeat(head.length)}`, ...rows.map(line)].join('\n');
}

function defaultOf(row: Row<unknown>): string {
  if ('required' in row) return 'required';
  if (row.defaultText !== undefined || !('default' in row)) return row.defaultText ?? '';
  const literal = typeof row.default === 'string' ? `'${row.default}'` : String(row.default);
  return row.kind.format?.(row.default) ?? code(literal);
}

/** Names the options `connect` and `redis` if a row depends on them. */
function storesOf({ stores = [] }: Row<unknown>, name: string): string | undefined {
  const remote = stores.filter((store) => (store === 'connect' || store === 'redis') && store !== name);
  if (remote.length === 0) return undefined;
  return `${stores.includes('data') ? 'Also' : 'Only'} with ${remote.map(code).join(' or ')}`;
}

function optionTable(rows: readonly [string, Row<unknown>][]): string {
  const lines = rows.map(([name, row]) => {
    const type =
      row.kind.rows !== undefined && name in OPTIONS
        ? `[object](#${name.toLowerCase()})`
        : row.kind.description;
    const meaning = [row.help, row.details, storesOf(row, name)].filter((part) => part !== undefined);
    return [code(name), type, defaultOf(row), meaning.join('. ')];
  });
  return table(['Option', 'Type', 'Default', 'Meaning'], lines);
}

const partsOf = (name: keyof typeof OPTIONS): Rows => OPTIONS[name].kind.rows ?? {};

const GENERATED: Readonly<Record<string, () => string>> = {
  open: () => optionTable(Object.entries(OPTIONS)),
  tls: () => optionTable(rowsByPath(partsOf('tls'), 'tls.')),
  resp: () => optionTable(rowsByPath(partsOf('resp'), 'resp.')),
  statefulSet: () => optionTable(rowsByPath(partsOf('statefulSet'), 'statefulSet.')),
  backup: () => optionTable(rowsByPath(partsOf('backup'), 'backup.')),
  timers: () =>
    table(
      ['Timer', 'Default', 'Meaning'],
      Object.entries(partsOf('timers')).map(([name, row]) => [code(name), defaultOf(row), row.help]),
    ),
  keyspace: () =>
    `These options have the same meaning as above: ${namesFor(OPTIONS, 'keyspace').map(code).join(', ')}.`,
  limits: () =>
    table(
      ['Limit', 'Redis', 'Range', 'Default'],
      Object.entries(LIMIT_RANGES).map(([name, { min, max, byDefault }]) => [
        code(name),
        code(redisNameOf(name)),
        kind.integer(min, max).description,
        byDefault.toLocaleString('en-US'),
      ]),
    ),
  flags: () =>
    table(
      ['Flag', 'Value', 'Environment variable', 'Option of [open()](options.md)'],
      FLAGS.map(({ name, syntax, variable, secretVariable, option }) => [
        code(name),
        syntax === undefined ? 'none' : code(syntax.placeholder),
        `${variable === undefined ? 'none' : code(variable)}${secretVariable === undefined ? '' : `, or the value in ${code(secretVariable)}`}`,
        code(option),
      ]),
    ),
};

describe('the reference', () => {
  const MARKED = /(?<=<!-- generated: (\w+) -->\n).*?(?=<!-- end -->)/gs;
  const paths = ['options.md', 'command-line.md'].map((name) => `${ROOT}docs/reference/${name}`);

  test.each(paths)('%s shows the table; HOLDFAST_WRITE_DOCS=1 updates it', (path) => {
    const text = readFileSync(path, 'utf8');
    const generated = text.replaceAll(MARKED, (_, name: string) => `\n${GENERATED[name]?.()}\n\n`);
    if (process.env.HOLDFAST_WRITE_DOCS === '1') writeFileSync(path, generated);
    else expect(text).toBe(generated);
  });

  test('has a place for each generated part, and a part for each object of options', () => {
    const marked = paths.flatMap((path) =>
      [...readFileSync(path, 'utf8').matchAll(MARKED)].map(([, name]) => name),
    );
    expect(marked.sort()).toEqual(Object.keys(GENERATED).sort());
    const objects = Object.entries(OPTIONS).filter(([, row]) => row.kind.rows !== undefined);
    expect(marked).toEqual(expect.arrayContaining(objects.map(([name]) => name)));
  });
});

describe('the table', () => {
  test('needs a row of the right kind for each option', () => {
    const size = { kind: kind.integer(1, 9), default: 1, flag: false, help: '' } as const;
    const rows = { size } satisfies RowsOf<{ size?: number }>;
    // @ts-expect-error `colour` has no row
    rows satisfies RowsOf<{ size?: number; colour?: string }>;
    // @ts-expect-error the kind of `size` is no string
    rows satisfies RowsOf<{ size?: string }>;
    expect(namesFor(rows, 'data')).toEqual(['size']);
  });

  test.each(rowsByPath(OPTIONS).filter(([, row]) => 'default' in row))(
    'accepts the default of %s',
    (name, row) => {
      const value = 'default' in row && row.default;
      expect(row.kind.check(value, name, 'data')).toEqual(value);
    },
  );

  test('passes options to the workers, except secrets and functions', () => {
    const settings = workerSettingsOf(
      checkOpenOptions({
        dir: 'data',
        secret: 'hunter2',
        resp: { port: 0, password: 'hunter2' },
        closeTimeoutMs: 5,
        logger: console,
        health: new Health(),
        on: { fault: () => {} },
        signal: new AbortController().signal,
      }),
    );
    expect(structuredClone(settings)).toMatchObject({ closeTimeoutMs: 5, timeoutMs: 10_000 });
    expect(JSON.stringify(settings)).not.toContain('hunter2');
  });

  test.each([{ listen: '7600' }, { listen: 7600 }, { peers: { main: 7600 } }])(
    'shows the form of an address for the bare port in %j',
    (options) => {
      expect(() => checkOpenOptions(options as never)).toThrow('write host:port, such as 127.0.0.1:7600');
    },
  );
});

describe('null', () => {
  const fromJson = (text: string) => JSON.parse(text);

  test('selects a default value', () => {
    const options = fromJson(`{
      "name": null, "shards": null, "fsync": null, "timeoutMs": null, "maxMemoryPolicy": null, "username": null,
      "timers": { "leaseMs": null }, "limits": { "luaTimeLimit": null }, "resp": { "path": "socket", "host": null }
    }`);
    expect(checkOpenOptions(options)).toEqual(checkOpenOptions({ resp: { path: 'socket' } }));
    const client = fromJson('{ "connect": "a:1", "name": null, "username": null, "timeoutMs": null }');
    expect(checkConnectOptions(client)).toEqual(checkConnectOptions({ connect: 'a:1' }));
  });

  test.each(['dir', 'peers', 'secret', 'tls', 'maxMemory', 'backup'])('does not turn off %s', (name) => {
    expect(() => checkOpenOptions({ [name]: null })).toThrow(`${name} must be`);
  });
});

describe('the flags of serve', () => {
  function optionsFor(line: string) {
    const serve = program().commands.find((command) => command.name() === 'serve') ?? expect.fail();
    serve.parseOptions(line.split(' '));
    return optionsOf(flagValuesOf(serve));
  }

  /** Also reads the environment, which commander only does when it runs a command. */
  function optionsWith(variable: string, value: string, ...args: string[]) {
    vi.stubEnv(variable, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    const serve = withFlags(new Command(), FLAGS).parse(args, { from: 'user' });
    return optionsOf(flagValuesOf(serve));
  }

  test.each(['false', 'False', 'no', 'off', '0', ''])('are off if their variable is %j', (value) => {
    expect(optionsWith('HOLDFAST_FAIL_FAST', value)).toEqual({});
    expect(optionsWith('HOLDFAST_FAIL_FAST', value, '--fail-fast')).toEqual({ failFast: true });
    expect(optionsWith('HOLDFAST_RESP_CLUSTER', value)).toEqual({ resp: { cluster: false } });
  });

  test.each(['true', 'yes', 'ON', '1'])('are on if their variable is %j', (value) => {
    expect(optionsWith('HOLDFAST_FAIL_FAST', value)).toEqual({ failFast: true });
  });

  test('refuse a variable that is neither on nor off', () => {
    expect(() => optionsWith('HOLDFAST_FAIL_FAST', 'never')).toThrow(
      "'never' of HOLDFAST_FAIL_FAST is invalid",
    );
  });

  /** A text that the syntax with this placeholder accepts. The others accept a number. */
  const SAMPLES: Readonly<Record<string, string>> = {
    '[name=]host:port,...': 'a=h:1,b=h:2',
    'name=n,...': 'hash-max-listpack-entries=2',
    'host:port': 'h:1',
    'yes|no': 'yes',
    false: 'false',
    file: `${ROOT}LICENSE`,
    size: '2mb',
    ms: '2s',
    '{tag},...': '{a},{b}',
  };

  test.each(FLAGS)('read the variable of $name as optionsFromEnv does', (flag) => {
    const { placeholder = 'yes|no', choices = [] } = flag.syntax ?? {};
    const variable = flag.variable ?? variableOf(flag.name);
    // The other parts of `resp` count only with a port, and those of `backup` need its location.
    const base = {
      HOLDFAST_RESP_PORT: '1',
      ...(flag.option !== 'backup' && { HOLDFAST_BACKUP_ARCHIVE: 'archive' }),
    };
    const env = { ...base, [variable]: choices[1] ?? SAMPLES[placeholder] ?? '7' };
    for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
    const serve = withFlags(new Command(), FLAGS).parse([], { from: 'user' });
    expect(optionsFromEnv()).toEqual(
      withoutUnusedParts(optionsWithSecrets(flagValuesOf(serve), process.env)),
    );
    expect(isDeepStrictEqual(optionsFromEnv({}, env), optionsFromEnv({}, base))).toBe(
      flag.variable === undefined,
    );
  });

  test('take a duration with a unit', () => {
    expect(optionsFor('--backup-interval-ms 1.5h --open-timeout-ms 15m')).toEqual({
      backup: { intervalMs: 5_400_000 },
      openTimeoutMs: 900_000,
    });
  });

  test('set only their own options', () => {
    expect(optionsFor('--shards 3')).toEqual({ shards: 3 });
  });

  test('reach nested options, in the unit of the option', () => {
    const line = '--resp-tls-ca ca --resp-cluster yes --backup-interval-ms 2000 --max-memory 1kb --insecure';
    expect(optionsFor(line)).toEqual({
      resp: { tls: { caFile: 'ca' }, cluster: true },
      backup: { intervalMs: 2_000 },
      maxMemory: 1_024,
      insecure: true,
    });
  });

  test('have a help text with the default in the unit of the flag, and with flags instead of options', () => {
    const helpOf = (name: string) => FLAGS.find((flag) => flag.name === name)?.help();
    expect(helpOf('--backup-interval-ms')).toContain('(default: 10000');
    expect(helpOf('--resp-max-input')).toContain('(default: 1gb)');
    expect(helpOf('--fsync')).toContain('needs --dir; one of always, everysec (default: always)');
  });
});

describe('other usual forms of a value', () => {
  test('a path can be a URL, and a list can be the text of its flag', () => {
    const [url, path] = [new URL('file:///srv/a%20b'), '/srv/a b'];
    const paths = <T>(one: T) => ({ dir: one, resp: { path: one } });
    expect(checkOpenOptions(paths(url))).toMatchObject(paths(path));
    expect(checkOpenOptions({ backup: { archive: url } }).backup?.archive).toBe(path);
    expect(kind.pemFile.check(url, 'caFile', 'data')).toBe(path);
    expect(() => checkOpenOptions({ dir: new URL('https://example.com') })).toThrow('dir must be a path');
    const texts = {
      peers: 'main=localhost:1,b=localhost:2',
      localKeys: '{a},{b}',
      limits: 'set-max-intset-entries=7',
    };
    expect(checkOpenOptions(texts)).toMatchObject({
      peers: [{ name: 'b', address: 'localhost:2' }, { name: 'main' }],
      localKeys: ['{a}', '{b}'],
      limits: { setMaxIntsetEntries: 7 },
    });
  });

  test('connect takes redis:// addresses', () => {
    const check = (...connect: string[]) => checkConnectOptions({ connect });
    expect(check('redis://ann:p%40ss@a/0', 'redis://[::1]:7', 'redis:8')).toMatchObject({
      addresses: ['a:6379', '[::1]:7', 'redis:8'],
      auth: ['AUTH', 'ann', 'p@ss'],
      tls: undefined,
    });
    expect(check('rediss://a').tls).toBeDefined();
    expect(() => check('redis://a/1')).toThrow('database 0');
    expect(() => check('redis://:x@a', 'redis://:y@b')).toThrow('the same password');
    expect(() => check('redis://a', 'rediss://b')).toThrow('TLS for all addresses');
  });
});

test('the first guesses of a JavaScript user lead to open({ dir })', () => {
  expect(() => checkOpenOptions({ path: 'data' } as never)).toThrow(
    /^unknown option 'path'; did you mean dir/,
  );
  expect(() => Reflect.construct(Store, [{ dir: 'data' }])).toThrow('use await open(options)');
});

test('the text of a URL is not taken for a relative directory', () => {
  expect(directory('file:///var/my%20data', 'dir')).toBe('/var/my data');
  expect(() => directory('s3://bucket/data', 'dir')).toThrow('dir must be a path or a file: URL');
});

describe('a shorthand', () => {
  const messageOf = (options: unknown): string => {
    try {
      const isRemote = ['connect', 'redis'].some((name) => name in Object(options));
      (isRemote ? checkConnectOptions : checkOpenOptions)(options as object);
    } catch (error) {
      return (error as TypeError).message;
    }
    return 'accepted';
  };
  const groupsOf = (rows: Rows, parents: string[] = []): { path: string[]; kind: Row<unknown>['kind'] }[] =>
    Object.entries(rows).flatMap(([name, { kind }]) =>
      kind.rows ? [{ path: [...parents, name], kind }, ...groupsOf(kind.rows, [...parents, name])] : [],
    );
  const SHORTHANDS = ['s3://user:secret@host', 6379, true, new URL('redis://host'), [], Promise.resolve({})];

  test.each(groupsOf(OPTIONS))('for $path: the error shows a spelling that is accepted', ({ path, kind }) => {
    for (const value of SHORTHANDS) {
      const message = messageOf(path.reduceRight<unknown>((inner, name) => ({ [name]: inner }), value));
      const [, example] = /must be an object, such as (\{.*?\})/.exec(message) ?? [];
      expect(example, message).toBeDefined();
      expect(message).not.toContain('secret');
      expect(() => kind.check(runInThisContext(`(${example})`), 'option', 'data')).not.toThrow();
    }
  });

  test('for the options of a command is not taken for none', () => {
    for (const value of [Promise.resolve({ nx: true }), new Map([['nx', true]])])
      expect(() => checkNames('set', value, ['nx'])).toThrow('must be an object');
  });

  test('for all options does not open an empty store in memory', () => {
    for (const value of SHORTHANDS) expect(messageOf(value)).toContain("{ redis: 'redis://host:6379' }");
    expect(messageOf(Promise.resolve({ dir: 'data' }))).toContain('await the promise');
  });

  test.each([
    [{ redis: { host: 'a', port: 1 } }, "such as 'redis://"],
    [{ connect: { host: 'a', port: 1 } }, "such as '10.0.0.1:6379'"],
    [{ dir: true }, "such as '/"],
    [{ peers: 3 }, 'or a DNS name'],
    [{ backup: { archive: true } }, "such as 's3://"],
    [{ resp: { port: 0, users: { app: { password: 'x' } } } }, "such as 'on >"],
    [{ on: console.log }, 'such as { fault:'],
    [{ limits: 5 }, 'such as {'],
  ])('%j gets an example', (options, example) => {
    expect(messageOf(options)).toContain(example);
  });
});
