/**
 * Compares `COMMAND DOCS` with that of the newest servers. `HOLDFAST_WRITE_DOCS=1` writes what holdfast lacks to
 * `docs/reference/commands.md`.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { open } from 'holdfast';
import { Redis } from 'ioredis';
import { expect, test } from 'vitest';
import { ROOT } from '../../support/markdown.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { infoOf } from '../ask.ts';

const PAGE = `${ROOT}docs/reference/commands.md`;

/** What the announced version has although holdfast lacks it. The page explains each exception. */
const EXCEPTIONS = {
  groups: ['cluster', 'module', 'array'],
  commands: [
    'FAILOVER',
    'HOTKEYS',
    'MIGRATE',
    'MODULE LOAD',
    'MODULE LOADEX',
    'MODULE UNLOAD',
    'RESTORE-ASKING',
    'TRIMSLOTS',
    'XCFGSET',
    'XIDMPRECORD',
    'XNACK',
  ],
  options: ['XADD IDMPAUTO IDMP'],
};

interface Command {
  readonly group: string;
  /** The fixed words among the arguments. */
  readonly tokens: readonly string[];
}

/** Converts a map of RESP2, which is a flat array. */
function mapOf(reply: unknown = []): Map<string, unknown> {
  const flat = reply as unknown[];
  return new Map(flat.flatMap((name, at) => (at % 2 === 0 ? [[String(name), flat[at + 1]] as const] : [])));
}

function tokensOf(parameters: unknown = []): string[] {
  return (parameters as unknown[]).map(mapOf).flatMap((parameter) => {
    const token = String(parameter.get('token') ?? '').toUpperCase();
    return [...(/\w/.test(token) ? [token] : []), ...tokensOf(parameter.get('arguments'))];
  });
}

function commandsIn(docs: unknown): [string, Command][] {
  return [...mapOf(docs)].flatMap(([name, reply]): [string, Command][] => {
    const facts = mapOf(reply);
    const command = { group: String(facts.get('group')), tokens: tokensOf(facts.get('arguments')) };
    return [[name.toUpperCase().replace('|', ' '), command], ...commandsIn(facts.get('subcommands'))];
  });
}

async function describeServer(port: number | undefined) {
  const client = new Redis({ host: '127.0.0.1', port: port ?? 0, protocol: 2 });
  try {
    const commands = commandsIn(await client.call('COMMAND', 'DOCS')).sort(([a], [b]) => (a < b ? -1 : 1));
    return { commands: new Map(commands), version: (await infoOf(client)).redis_version };
  } finally {
    client.disconnect();
  }
}

/** Returns what a server has and holdfast lacks. The subcommands of a missing command are not listed. */
async function compareWith(program: string) {
  await using server = await startRedis([], undefined, program);
  await using store = await open({ resp: { port: 0 } });
  const [theirs, ours] = [await describeServer(server.port), await describeServer(store.respAddress?.port)];
  const isListed = (name: string) => !name.includes(' ') || ours.commands.has(name.replace(/ .*/, ''));
  const commands = [...theirs.commands].filter(([name]) => !ours.commands.has(name) && isListed(name));
  const options = [...theirs.commands].flatMap(([name, { group, tokens }]) => {
    const known = ours.commands.get(name)?.tokens ?? tokens;
    const missing = [...new Set(tokens)].filter((token) => !known.includes(token));
    return missing.length === 0 ? [] : [{ name, group, missing }];
  });
  return { commands, options, versions: [theirs.version, ours.version] };
}

const code = (names: readonly string[]): string => names.map((name) => `\`${name}\``).join(', ');

for (const [program, title] of [
  ['redis-server-8', 'Redis 8.8'],
  ['valkey-server', 'Valkey 9.1'],
] as const) {
  test.skipIf(redisVersion(program) === undefined)(
    `the documentation lists what only ${title} has`,
    async () => {
      const { commands, options } = await compareWith(program);
      const groups = [...new Set(commands.map(([, { group }]) => group))].sort();
      const namesOf = (group: string) =>
        commands.filter(([, each]) => each.group === group).map(([name]) => name);
      const section = [
        `### ${title}\n`,
        '| Group | Missing commands |\n|---|---|',
        ...groups.map((group) => `| ${group} | ${code(namesOf(group))} |`),
        '\n| Command | Missing options |\n|---|---|',
        ...options.map(({ name, missing }) => `| ${code([name])} | ${code(missing)} |`),
      ].join('\n');
      const sections = readFileSync(PAGE, 'utf8')
        .trimEnd()
        .split(/\n\n(?=###? )/);
      const at = sections.findIndex((text) => text.startsWith(`### ${title}`));
      if (process.env.HOLDFAST_WRITE_DOCS === '1')
        writeFileSync(PAGE, `${sections.with(at, section).join('\n\n')}\n`);
      else expect(sections[at], 'run this test with HOLDFAST_WRITE_DOCS=1').toBe(section);
    },
  );
}

test.skipIf(redisVersion('redis-server-8') === undefined)(
  'the announced version has no commands and options beyond the listed exceptions',
  async () => {
    const { commands, options, versions } = await compareWith('redis-server-8');
    const [theirs, ours] = versions.map((version) => version?.replace(/\.\d+$/, ''));
    expect(ours).toBe(theirs);
    const isOnData = (group: string) => !EXCEPTIONS.groups.includes(group);
    expect(commands.filter(([, { group }]) => isOnData(group)).map(([name]) => name)).toEqual(
      EXCEPTIONS.commands,
    );
    expect(
      options.filter(({ group }) => isOnData(group)).map(({ name, missing }) => [name, ...missing].join(' ')),
    ).toEqual(EXCEPTIONS.options);
  },
);

test('scripts see the announced version', async () => {
  await using store = await open({ resp: { port: 0 } });
  const { version = '' } = await describeServer(store.respAddress?.port);
  const number = version.split('.').reduce((sum, part) => sum * 256 + Number(part), 0);
  expect(await store.eval('return {redis.REDIS_VERSION, redis.REDIS_VERSION_NUM}')).toEqual([
    version,
    number,
  ]);
});
