/** The sections that call each command: from a script, and as a request of its own or in a writing transaction. */
import { type Description, serverCommandOf } from '../../../../../dist/resp-server/reference/catalog.js';
import { type Argv, CASE, type Request, type Section, snapshotAfter } from '../replay.ts';
import { hasArity, ROWS } from '../writes.ts';
import { CommandCases } from './arguments.ts';
import { EXPIRED, KEYS, LOAD_PROBES, SETUP } from './keys.ts';
import { OBSERVING_READ, probe } from './probes.ts';

/**
 * Outside of a script, the replies of these reads describe the process or its hash tables, and may differ between
 * peers. Only the caller sees them.
 */
const LOCAL_REPLIES = /^(memory|object|dump|[hsz]?scan|keys)\b/;

/** A logged script gets the replies of these reads from what the process of its caller has observed. */
const ASKS_CALLER = /^(pubsub|object)\|/;

/**
 * Leaves out the commands that would remove the keys of the later cases in a section, and `PFSELFTEST`, which takes seconds
 * each time in a debug build.
 */
export const isRepeatable = ({ name }: Description): boolean => !/^(flush|swapdb|pfselftest)/.test(name);

const rowOf = (name: string) => ROWS.get(name.replace(/\|.*/, ''));

function hasRow(name: string): boolean {
  const [, subcommand] = name.split('|');
  return ROWS.has(name) || (rowOf(name)?.subcommands.some((row) => row.name === subcommand) ?? false);
}

/** Returns the commands and subcommands that a script can call. A parent only stands for its subcommands. */
export function scriptCommands(names: readonly string[]): Description[] {
  return names
    .filter(hasRow)
    .filter((name) => !name.startsWith('holdfast.') && !rowOf(name)?.flags.includes('noscript'))
    .filter((name) => !ROWS.get(name)?.subcommands.length)
    .map((name) => serverCommandOf(name.toUpperCase()));
}

function sectionsOf(command: Description): Section[] {
  const cases = new CommandCases(command);
  const all = cases.all();
  const section = (way: string, template: Request[], chosen: Argv[]): Section => ({
    name: `${command.name} ${way}`,
    setup: SETUP,
    template,
    cases: chosen,
  });
  if (rowOf(command.name)?.write) {
    // A request with a wrong arity is not a write, so the newest rules apply to it in every cluster version.
    const logged = all.filter((argv) => hasArity(command, argv));
    return [
      section('in a script', [probe('write')], all),
      section('as a request', [[[CASE]], probe('effects')], logged),
    ];
  }
  const inScript = section(
    'in a script',
    [ASKS_CALLER.test(command.name) ? OBSERVING_READ : probe('read')],
    all,
  );
  if (LOCAL_REPLIES.test(command.name)) return [inScript];
  return [inScript, section('in a transaction', [[['DEL', 'missing'], [CASE]]], cases.usual())];
}

/** Returns the sections that run the first usual case of each command under special conditions. */
function conditionSections(commands: readonly Description[]): Section[] {
  const cases = commands
    .filter(isRepeatable)
    .flatMap((command) => new CommandCases(command).usual().slice(0, 1));
  const script = ['eval', 'return cmsgpack.pack(redis.pcall(unpack(ARGV)))', '0', CASE];
  const base = { setup: SETUP, template: [[script]], cases };
  const permissions = '+* -get -xinfo|stream ~s* Rh* Wl* &b';
  return [
    { ...base, name: 'scripts on one of two shards', shards: 2, setup: [] },
    { ...base, name: 'scripts on a replica', setup: [['HOLDFAST.FOLLOW', '', 'position']] },
    { ...base, name: 'scripts at the memory limit', isFull: true },
    { ...base, name: 'scripts at the memory limit, with copies', isFull: true, isPartial: true },
    {
      ...base,
      name: 'scripts of a restricted user',
      template: [[['HOLDFAST.AS', permissions, '', '', ...script]], probe('effects')],
    },
  ];
}

/** Each entry uses each expired key once, and then builds it again, so that it has expired in the next entry. */
function expirySections(commands: readonly Description[]): Section[] {
  const cases = (chosen: readonly Description[]) => chosen.flatMap((one) => new CommandCases(one).expired());
  const base = { setup: SETUP, casesPerEntry: EXPIRED.length };
  const writes = commands.filter(({ name }) => rowOf(name)?.write);
  return [
    {
      ...base,
      name: 'expired keys in a script',
      template: [probe('once'), probe('effects')],
      cases: cases(commands),
    },
    {
      ...base,
      name: 'expired keys in a request',
      template: [[[CASE]], probe('effects')],
      cases: cases(writes),
    },
  ];
}

export function commandSections(commands: readonly Description[]): Section[] {
  return [...commands.flatMap(sectionsOf), ...expirySections(commands), ...conditionSections(commands)];
}

/** A script can catch the error for a command that only the RESP server has. */
export function serverCommandSection(names: readonly string[]): Section {
  const cases = names.filter((name) => !hasRow(name)).map((name) => name.split('|'));
  return { name: 'server commands in a script', setup: [LOAD_PROBES], template: [probe('once')], cases };
}

/** A replay usually starts from a snapshot of an older release, so loading must preserve orders and encodings. */
export async function snapshotSection(commands: readonly Description[], version: number): Promise<Section> {
  const reads = commands.filter((command) => isRepeatable(command) && !rowOf(command.name)?.write);
  const inspections = [['DUMP'], ['PTTL'], ['OBJECT', 'ENCODING'], ['MEMORY', 'USAGE']];
  return {
    name: 'reads after loading a snapshot',
    setup: SETUP,
    snapshot: await snapshotAfter(SETUP, version),
    template: [OBSERVING_READ],
    cases: [
      ...reads.flatMap((command) => new CommandCases(command).usual()),
      ...[...KEYS, ...EXPIRED].flatMap((key) => inspections.map((words) => [...words, key])),
    ],
  };
}
