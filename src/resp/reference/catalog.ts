/**
 * The descriptions of all commands of Redis clients. The texts in this folder document each command, as
 * `NAME syntax - Summary.` Subcommands are named `PARENT|NAME`.
 *
 * A command of the native table has its arity, flags, categories and keys from its row. The commands of connections
 * have no row. Their syntax determines the arity and the keys, and their traits follow the summary in parentheses.
 */
import { factOf } from '../../commands/api/table.js';
import type { CommandFact } from '../../native/addon.js';
import { DATA_COMMANDS } from './data-commands.js';
import { isMovable, type KeySpec, keySpecsOf, rowKeySpecs } from './key-specs.js';
import { SERVER_COMMANDS } from './server-commands.js';
import { fewestArguments, isVariadic, type Parameter, parseSyntax } from './syntax.js';
import { categoriesOf, isFlag, keyTraitsOf, rowFlags, tipsOf } from './traits.js';

/** An entry of the texts. */
interface CatalogEntry {
  /** In lower case, such as `get` or `client|list`. */
  readonly name: string;
  readonly group: string;
  readonly syntax: string;
  readonly summary: string;
  readonly traits: readonly string[];
}

/** A command or a subcommand. */
export interface Description extends Omit<CatalogEntry, 'traits'> {
  readonly arity: number;
  readonly parameters: readonly Parameter[];
  readonly flags: readonly string[];
  readonly categories: readonly string[];
  readonly tips: readonly string[];
  readonly keySpecs: readonly KeySpec[];
  readonly subcommands: readonly Description[];
}

const ENTRY = /^(\S+) ?(.*?) - (.*\.)(?: \((.*)\))?$/;
/** The ACL categories of the groups, for commands without a row. */
const GROUP_TRAITS: Readonly<Record<string, readonly string[]>> = {
  connection: ['@connection'],
  transactions: ['@transaction'],
};

function parseEntries(group: string, text: string): CatalogEntry[] {
  const entries = text.trim().split(/\n(?=\S)/);
  return entries.map((entry) => {
    const [, name = '', syntax = '', summary = '', traits] = ENTRY.exec(entry.replace(/\s+/g, ' ')) ?? [];
    const row = rowOf(name.toLowerCase());
    const own = [...(traits?.split(' ') ?? []), ...(GROUP_TRAITS[group] ?? [])];
    return { name: name.toLowerCase(), group, syntax, summary, traits: row?.traits.split(' ') ?? own };
  });
}

function rowOf(name: string): CommandFact | undefined {
  const [parent = '', child] = name.split('|');
  const row = factOf(parent);
  return child === undefined ? row : row?.subcommands.find((subcommand) => subcommand.name === child);
}

function describeCommand(entry: CatalogEntry): Description {
  const { traits, ...texts } = entry;
  const row = rowOf(entry.name);
  const parameters = parseSyntax(entry.syntax);
  const start = entry.name.split('|').length;
  const flags = [...(row ? rowFlags(row, traits) : []), ...traits.filter(isFlag)];
  const keyTraits = keyTraitsOf(traits, flags);
  const keySpecs = row ? rowKeySpecs(row, keyTraits) : keySpecsOf(parameters, start, keyTraits);
  if (keySpecs.some(isMovable)) flags.push('movablekeys');
  const fewest = start + fewestArguments(parameters);
  const arity = row?.arity ?? (isVariadic(parameters) ? -fewest : fewest);
  const [categories, tips] = [categoriesOf(traits, flags), traits.flatMap(tipsOf)];
  return { ...texts, arity, parameters, flags, categories, tips, keySpecs, subcommands: [] };
}

function describeParent(parent: CatalogEntry, children: readonly CatalogEntry[]): Description {
  const help = {
    name: `${parent.name}|help`,
    summary: 'Lists the subcommands.',
    traits: ['loading', 'stale', ...parent.traits.filter((trait) => trait.startsWith('@'))],
  };
  const inheriting = children.map((child) => ({ ...child, traits: [...child.traits, ...parent.traits] }));
  const subcommands = [...inheriting, { ...parent, ...help }].map(describeCommand);
  const description = { ...describeCommand(parent), keySpecs: [], subcommands };
  // Only COMMAND also runs without a subcommand.
  if (parent.name === 'command') return { ...description, arity: -1, tips: tipsOf('unordered') };
  return { ...description, arity: -2, flags: [], categories: ['@slow'], tips: [] };
}

function describeGroup([group, text]: [string, string]): Description[] {
  const entries = parseEntries(group, text);
  return entries.flatMap((entry) => {
    if (entry.name.includes('|')) return [];
    const children = entries.filter(({ name }) => name.startsWith(`${entry.name}|`));
    return children.length === 0 ? describeCommand(entry) : describeParent(entry, children);
  });
}

/** All commands, without subcommands. */
export const COMMAND_LIST = Object.entries({ ...DATA_COMMANDS, ...SERVER_COMMANDS }).flatMap(describeGroup);

/** All commands and subcommands, by their names in upper case. */
export const CATALOG: ReadonlyMap<string, Description> = new Map(
  COMMAND_LIST.flatMap((command) => [command, ...command.subcommands]).map((one) => [
    one.name.toUpperCase(),
    one,
  ]),
);
