/**
 * The descriptions of all commands of Redis clients. The native command table provides the arity, and whether a
 * command writes or needs memory. The texts in this folder add the rest, as `NAME syntax - Summary. (traits)`.
 *
 * Subcommands are named `PARENT|NAME`, and inherit the traits of their parent. These traits exist:
 *
 * - `@name`: an ACL category that does not follow from the group and the flags.
 * - `RW+insert`: the flags of the next key. The default is `RO+access` for reads and `RW+update` for writes.
 * - `random`, `unordered`: the reply or its order can vary.
 * - `request/response`: the policies for clients of a Redis Cluster.
 * - Any other word is a flag of Redis.
 */
import { factOf } from '../../commands/table.js';
import { DATA_COMMANDS } from './data-commands.js';
import { isMovable, type KeySpec, keySpecsOf } from './key-specs.js';
import { SERVER_COMMANDS } from './server-commands.js';
import { fewestArguments, isVariadic, type Parameter, parseSyntax } from './syntax.js';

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
const KEY_FLAGS = /^(RO|RW|OW|RM|not_key)\b/;
const TIPS: Readonly<Record<string, string>> = {
  random: 'nondeterministic_output',
  unordered: 'nondeterministic_output_order',
};
/** The ACL categories in the order of Redis, each with the groups and flags that imply it. */
const CATEGORIES: Readonly<Record<string, readonly string[]>> = {
  keyspace: ['generic'],
  read: ['readonly'],
  write: ['write'],
  set: ['set'],
  sortedset: ['sorted-set'],
  list: ['list'],
  hash: ['hash'],
  string: ['string'],
  bitmap: ['bitmap'],
  hyperloglog: ['hyperloglog'],
  geo: ['geo'],
  stream: ['stream'],
  pubsub: ['pubsub'],
  admin: ['admin'],
  fast: ['fast'],
  slow: ['slow'],
  blocking: ['blocking'],
  dangerous: ['admin'],
  connection: ['connection'],
  transaction: ['transactions'],
  scripting: ['scripting'],
};

function parseEntries(group: string, text: string): CatalogEntry[] {
  const entries = text.trim().split(/\n(?=\S)/);
  return entries.map((entry) => {
    const [, name = '', syntax = '', summary = '', traits] = ENTRY.exec(entry.replace(/\s+/g, ' ')) ?? [];
    return { name: name.toLowerCase(), group, syntax, summary, traits: traits?.split(' ') ?? [] };
  });
}

/** Returns the flags from the native table. Scripts and messages go through the log, but are no writes for Redis. */
function nativeFlags({ name, group, syntax }: CatalogEntry): string[] {
  const [parent = '', subcommand] = name.split('|');
  const fact = factOf(parent);
  if (fact === undefined || fact.keys === 'none' || group === 'scripting' || group === 'pubsub') return [];
  if (subcommand !== undefined && !syntax.startsWith('key')) return [];
  return [fact.write ? 'write' : 'readonly', ...(fact.grows ? ['denyoom'] : [])];
}

function tipsOf(trait: string): string[] {
  const [request, response] = trait.split('/');
  if (response === undefined) return TIPS[trait] === undefined ? [] : [TIPS[trait]];
  return [`request_policy:${request}`, ...(response === '' ? [] : [`response_policy:${response}`])];
}

function categoriesOf({ group, traits }: CatalogEntry, flags: readonly string[]): string[] {
  const reasons = new Set([group, ...flags, flags.includes('fast') ? 'fast' : 'slow']);
  // As in Redis, the right to read includes no scripts, and commands for certain types are not in `@keyspace`.
  if (group === 'scripting') reasons.delete('readonly');
  if (traits.includes('@list')) reasons.delete('generic');
  return Object.entries(CATEGORIES)
    .filter(([name, implying]) => traits.includes(`@${name}`) || implying.some((one) => reasons.has(one)))
    .map(([name]) => `@${name}`);
}

function describeCommand(entry: CatalogEntry): Description {
  const { traits, ...texts } = entry;
  const parameters = parseSyntax(entry.syntax);
  const start = entry.name.split('|').length;
  const isFlag = (trait: string) => /^\w+$/.test(trait) && !KEY_FLAGS.test(trait) && !(trait in TIPS);
  const flags = [...nativeFlags(entry), ...traits.filter(isFlag)];
  const keyFlags = traits.filter((trait) => KEY_FLAGS.test(trait));
  if (keyFlags.length === 0) keyFlags.push(flags.includes('write') ? 'RW+update' : 'RO+access');
  const keySpecs = keySpecsOf(parameters, start, keyFlags);
  if (keySpecs.some(isMovable)) flags.push('movablekeys');
  const fewest = start + fewestArguments(parameters);
  const arity = factOf(entry.name)?.arity ?? (isVariadic(parameters) ? -fewest : fewest);
  const [categories, tips] = [categoriesOf(entry, flags), traits.flatMap(tipsOf)];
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
  const description = { ...describeCommand(parent), subcommands };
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
