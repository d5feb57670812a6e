/**
 * The descriptions of all commands of Redis clients. Each joins an entry in `groups/` with the row of the native
 * table, which has the arity, the flags and the keys. The commands of connections and of the server have no row, so
 * their entries have these facts, too.
 */
import { factOf, subcommandOf } from '../../commands/facts.ts';
import type { Category, CommandFact, CommandFlag, CommandTip, KeyUse } from '../../native/addon-commands.ts';
import { BITMAP } from './groups/bitmap.ts';
import { CLUSTER } from './groups/cluster.ts';
import { CONNECTION } from './groups/connection.ts';
import type { DispatchFlag, Entries, Entry, Version } from './groups/entry.ts';
import { GENERIC } from './groups/generic.ts';
import { GEO } from './groups/geo.ts';
import { HASH } from './groups/hash.ts';
import { HYPERLOGLOG } from './groups/hyperloglog.ts';
import { INTERNAL } from './groups/internal.ts';
import { LIST } from './groups/list.ts';
import { PUBSUB } from './groups/pubsub.ts';
import { SCRIPTING } from './groups/scripting.ts';
import { SENTINEL } from './groups/sentinel.ts';
import { SERVER } from './groups/server.ts';
import { SET } from './groups/set.ts';
import { SORTED_SET } from './groups/sorted-set.ts';
import { STREAM } from './groups/stream.ts';
import { STRING } from './groups/string.ts';
import { TRANSACTIONS } from './groups/transactions.ts';
import { isMovable, type KeySpec, keySpecsOf, rowKeySpecs } from './key-specs.ts';
import { fewestArguments, isVariadic, type Parameter, parseSyntax } from './syntax.ts';
import { categoriesOf, inherit, rowFlags, type Traits } from './traits.ts';

/** The groups by their names in `COMMAND DOCS`. */
const GROUPS: Readonly<Record<string, Entries>> = {
  generic: GENERIC,
  string: STRING,
  bitmap: BITMAP,
  hyperloglog: HYPERLOGLOG,
  geo: GEO,
  hash: HASH,
  list: LIST,
  set: SET,
  'sorted-set': SORTED_SET,
  stream: STREAM,
  connection: CONNECTION,
  cluster: CLUSTER,
  sentinel: SENTINEL,
  transactions: TRANSACTIONS,
  pubsub: PUBSUB,
  scripting: SCRIPTING,
  server: SERVER,
};

/** A command or a subcommand. */
export interface Description {
  /** In lower case, such as `get` or `client|list`. */
  readonly name: string;
  readonly group: string;
  /** The arguments after the name. */
  readonly syntax: string;
  readonly summary: string;
  /** The first version of Redis with the command, or `undefined` if Redis does not have it. */
  readonly since: Version | undefined;
  readonly history: NonNullable<Entry['history']>;
  /** The length of `argv`. If negative, its absolute value is the minimum. */
  readonly arity: number;
  readonly parameters: readonly Parameter[];
  readonly flags: readonly CommandFlag[];
  readonly dispatch: readonly DispatchFlag[];
  /** The ACL categories, each with its `@`. */
  readonly categories: readonly string[];
  readonly tips: readonly CommandTip[];
  readonly keySpecs: readonly KeySpec[];
  readonly subcommands: readonly Description[];
}

/** An entry with what its place in a group and its row add to it. */
interface Declaration extends Pick<Description, 'name' | 'group' | 'syntax'> {
  readonly entry: Entry;
  readonly row: CommandFact | undefined;
  readonly traits: Traits;
}

/** The ACL categories of the groups, for commands without a row. */
const GROUP_CATEGORIES: Readonly<Record<string, readonly Category[]>> = {
  connection: ['connection'],
  transactions: ['transaction'],
};
/** The row of a write must declare the use of its keys, so only reads have a default. */
const READS_KEYS: readonly KeyUse[] = [{ flags: ['RO', 'access'] }];

function rowOf(name: string): CommandFact | undefined {
  const [parent = '', child] = name.split('|');
  const row = factOf(parent);
  return row === undefined || child === undefined ? row : subcommandOf(row, child);
}

function declarationOf(group: string, usage: string, entry: Entry): Declaration {
  const [word = '', ...words] = usage.split(/\s+/);
  const name = word.toLowerCase();
  const row = rowOf(name);
  if (row && (entry.flags || entry.categories || entry.tips || entry.keyFlags))
    throw new Error(`${name} has a native row, so its flags, categories and tips belong there`);
  const { flags, categories, tips, keyUses } = row ?? {
    flags: entry.flags ?? [],
    categories: [...(entry.categories ?? []), ...(GROUP_CATEGORIES[group] ?? [])],
    tips: entry.tips ?? [],
    keyUses: entry.keyFlags ? [{ flags: entry.keyFlags }] : [],
  };
  const traits = { flags, categories, tips, keyUses, dispatch: entry.dispatch ?? [] };
  return { name, group, syntax: words.join(' '), entry, row, traits };
}

function describeCommand({ name, group, syntax, entry, row, traits }: Declaration): Description {
  const parameters = parseSyntax(syntax);
  const start = name.split('|').length;
  const flags = [...(row ? rowFlags(row, traits) : []), ...traits.flags];
  const uses = traits.keyUses.length > 0 ? traits.keyUses : READS_KEYS;
  const keySpecs = row ? rowKeySpecs(row, uses) : keySpecsOf(parameters, start, uses);
  // The patterns of `SORT_RO` name further keys, which no specification can describe.
  if (row?.keys === 'found' || keySpecs.some(isMovable)) flags.push('movablekeys');
  const fewest = start + fewestArguments(parameters);
  return {
    name,
    group,
    syntax,
    summary: entry.summary,
    since: entry.since,
    history: entry.history ?? [],
    arity: row?.arity ?? (isVariadic(parameters) ? -fewest : fewest),
    parameters,
    flags,
    dispatch: traits.dispatch,
    categories: categoriesOf(traits.categories, flags),
    tips: traits.tips,
    keySpecs,
    subcommands: [],
  };
}

/** Describes `HELP`, which each command with subcommands has without an entry. */
function describeHelp({ name, group, entry, traits }: Declaration): Description {
  const help = describeCommand({
    ...declarationOf(group, `${name}|help`, { summary: 'Lists the subcommands.' }),
    traits: { ...traits, flags: ['loading', 'stale'], tips: [] },
  });
  return { ...help, since: entry.helpSince ?? entry.since };
}

function describeParent(parent: Declaration, children: readonly Declaration[]): Description {
  const described = children.map((child) => ({
    ...describeCommand({ ...child, traits: inherit(child.traits, parent.traits) }),
    since: child.entry.since ?? parent.entry.since,
  }));
  const subcommands = [...described, describeHelp(parent)];
  const description = { ...describeCommand(parent), keySpecs: [], subcommands };
  // Only COMMAND also runs without a subcommand.
  if (parent.name === 'command')
    return { ...description, arity: -1, tips: ['nondeterministic_output_order'] };
  // In Redis, DEBUG is a single command.
  if (parent.name === 'debug') return { ...description, arity: -2 };
  return { ...description, arity: -2, flags: [], categories: ['@slow'], tips: [] };
}

function describeGroup([group, entries]: [string, Entries]): Description[] {
  const commands = Object.entries(entries).map(([usage, entry]) => declarationOf(group, usage, entry));
  return commands.flatMap((command) => {
    if (command.name.includes('|')) return [];
    const children = commands.filter(({ name }) => name.startsWith(`${command.name}|`));
    return children.length === 0 ? describeCommand(command) : describeParent(command, children);
  });
}

function byName(commands: readonly Description[]): ReadonlyMap<string, Description> {
  const all = commands.flatMap((command) => [command, ...command.subcommands]);
  return new Map(all.map((one) => [one.name.toUpperCase(), one]));
}

/** All commands, without subcommands. */
export const COMMAND_LIST = Object.entries(GROUPS).flatMap(describeGroup);

/** All commands and subcommands, by their names in upper case. */
export const CATALOG = byName(COMMAND_LIST);

const INTERNAL_CATALOG = byName(describeGroup(['internal', INTERNAL]));

/**
 * Returns the description of a command or subcommand that the RESP server implements, by uppercase name. Unlike
 * {@link CATALOG}, it includes the internal commands. Throws if the command has no entry.
 */
export function serverCommandOf(name: string): Description {
  const description = CATALOG.get(name) ?? INTERNAL_CATALOG.get(name);
  if (description === undefined)
    throw new Error(`${name} needs an entry in src/resp-server/reference/groups`);
  return description;
}
