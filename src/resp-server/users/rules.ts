/** Users as plain data, and the rules of `ACL SETUSER` that change them. Texts have one character for each byte. */
import { createHash, randomUUID } from 'node:crypto';
import { CATALOG } from '../reference/catalog.ts';

/** Commands, with the keys and channels that they may use. */
export interface Selector {
  /** Rules such as `-keys`. The first one is `+@all` or `-@all`, and the last matching one decides. */
  commands: string[];
  keys: { readonly pattern: string; mode: 'R' | 'W' | 'RW' }[];
  channels: string[];
}

export interface User {
  /** Differs from the id of a deleted user with the same name. */
  readonly id: string;
  readonly name: string;
  isOn: boolean;
  acceptsAnyPassword: boolean;
  /** The SHA-256 digests of the passwords, as hex digits. */
  hashes: string[];
  /** The first selector has the rules outside of parentheses. */
  selectors: [Selector, ...Selector[]];
}

/** An invalid rule. The message never contains the rule, which may be a password. */
export class RuleError extends Error {
  /** The position of the rule's first word. */
  readonly at: number;

  constructor(reason: string, at: number) {
    super(reason);
    this.at = at;
  }
}

/** The categories of commands, such as `@read`. */
export const CATEGORIES = new Set([...CATALOG.values()].flatMap(({ categories }) => categories));
/** Matches the characters that no name and no pattern may contain. */
export const SEPARATOR = /[\0\t-\r ]/;

/** Rules from a Redis server may name these commands, although holdfast lacks them. */
const ABSENT = /^(migrate|failover|restore-asking|(module|cluster|debug)\|[a-z-]+)$/;
/**
 * What Redis 8 and its modules have in addition. A rule for one of these has no effect, and is not stored, because an earlier
 * release could not read it. Other unknown names stay errors, or a mistyped `-flushal` would leave `FLUSHALL` allowed.
 */
const IGNORED = new RegExp(
  `^(${[
    '@(array|bloom|cms|cuckoo|json|search|tdigest|timeseries|topk)',
    '(bf|cf|cms|_?ft|json|search|tdigest|timeseries|topk|ts)\\.[a-z_|]+',
    'ar(count|del|delrange|get|getrange|grep|info|insert|lastitems|len|mget|mset|next|op|ring|scan|seek|set)',
    'v(add|card|dim|emb|getattr|info|ismember|links|randmember|range|rem|setattr|sim)',
    'hotkeys(\\|[a-z]+)?|trimslots|xcfgset|xidmprecord|xnack',
  ].join('|')})$`,
);
const ALIASES = new Map([
  ['allkeys', '~*'],
  ['allchannels', '&*'],
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
]);
const SYNTAX = 'Syntax error';
const UNKNOWN = 'Unknown command or category name in ACL';

/** Why a rule is invalid, or `undefined` if it was applied. */
type Problem = string | undefined;

export const hashOf = (password: string): string =>
  createHash('sha256').update(password, 'latin1').digest('hex');
export const wordsOf = (text: string): string[] => text.split(/[\t-\r ]/).filter((word) => word !== '');

const lower = (text: string): string => text.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
const newSelector = (): Selector => ({ commands: ['-@all'], keys: [], channels: [] });
const commandNamed = (name: string) => (/^[!-~]+$/.test(name) ? CATALOG.get(name.toUpperCase()) : undefined);

/** Returns a user that is off and has no permissions. */
export function newUser(name: string, id: string = randomUUID()): User {
  return { id, name, isOn: false, acceptsAnyPassword: false, hashes: [], selectors: [newSelector()] };
}

export const hasAllKeys = ({ keys }: Selector): boolean => keys[0]?.pattern === '*' && keys[0].mode === 'RW';

/**
 * Returns a copy of `user` with the rules applied. A selector can consist of several words.
 *
 * @throws RuleError
 */
export function withRules(user: User, words: readonly string[]): User {
  const changed = structuredClone(user);
  for (let at = 0, end = 0; at < words.length; at = ++end) {
    while (words[at]?.startsWith('(') && words[end]?.endsWith(')') === false) end++;
    if (end === words.length) throw new RuleError('Unmatched parenthesis in acl selector', at);
    const problem = applyRule(changed, words.slice(at, end + 1).join(' '));
    if (problem !== undefined) throw new RuleError(problem, at);
  }
  return changed;
}

function applyRule(user: User, rule: string): Problem {
  if (/^[><#!]/.test(rule)) return applyPassword(user, rule.charAt(0), rule.slice(1));
  if (rule.startsWith('(')) return addSelector(user, wordsOf(rule.slice(1, -1)));
  const word = lower(rule);
  if (word === 'on' || word === 'off') user.isOn = word === 'on';
  else if (word === 'nopass' || word === 'resetpass') {
    user.hashes = [];
    user.acceptsAnyPassword = word === 'nopass';
  } else if (word === 'clearselectors') user.selectors = [user.selectors[0]];
  else if (word === 'reset') Object.assign(user, newUser(user.name, user.id));
  // The payload of RESTORE is always checked, and each user has all databases.
  else if (!/^((skip-)?sanitize-payload|alldbs)?$/.test(word))
    return applyPermission(user.selectors[0], rule);
  return undefined;
}

function applyPassword(user: User, sign: string, text: string): Problem {
  const hash = '><'.includes(sign) ? hashOf(text) : text;
  if (!/^[\da-f]{64}$/.test(hash)) {
    return 'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters';
  }
  const hashes = new Set(user.hashes);
  if ('>#'.includes(sign)) hashes.add(hash);
  else if (!hashes.delete(hash)) return 'The password you are trying to remove from the user does not exist';
  user.hashes = [...hashes];
  user.acceptsAnyPassword = false;
  return undefined;
}

function addSelector(user: User, rules: readonly string[]): Problem {
  const selector = newSelector();
  for (const rule of rules) {
    // In a saved file, the parenthesis would end the selector.
    const problem = rule.endsWith(')') ? SYNTAX : applyPermission(selector, rule);
    if (problem !== undefined) return problem;
  }
  user.selectors.push(selector);
  return undefined;
}

function applyPermission(selector: Selector, given: string): Problem {
  const word = lower(given);
  const rule = ALIASES.get(word) ?? given;
  if (SEPARATOR.test(rule)) return SYNTAX;
  if (/^[+-]/.test(rule)) return addCommands(selector, lower(rule));
  if (rule.startsWith('&')) return addChannels(selector, rule.slice(1));
  if (word === 'resetkeys') selector.keys = [];
  else if (word === 'resetchannels') selector.channels = [];
  else return addKeys(selector, rule);
  return undefined;
}

const afterStar = (kind: string): string =>
  `Adding a pattern after the * pattern (or the 'all${kind}' flag) is not valid. Use 'reset${kind}' first`;

function addKeys(selector: Selector, rule: string): Problem {
  const [, letters = 'RW', pattern] = /^(?:%(R|W|RW|WR))?~(.*)$/i.exec(rule) ?? [];
  if (pattern === undefined) return SYNTAX;
  if (hasAllKeys(selector) && rule !== '~*') return afterStar('keys');
  const mode = letters.length > 1 ? 'RW' : (letters.toUpperCase() as 'R' | 'W');
  const entry = selector.keys.find((known) => known.pattern === pattern) ?? { pattern, mode };
  if (entry.mode !== mode) entry.mode = 'RW';
  selector.keys = pattern === '*' && entry.mode === 'RW' ? [entry] : [...new Set(selector.keys).add(entry)];
  return undefined;
}

function addChannels(selector: Selector, pattern: string): Problem {
  if (selector.channels[0] === '*' && pattern !== '*') return afterStar('channels');
  selector.channels = pattern === '*' ? ['*'] : [...new Set(selector.channels).add(pattern)];
  return undefined;
}

/** Whether a rule allows a command only with a certain first argument, such as `+select|0`. */
export function isFirstArgumentRule(rule: string): boolean {
  return commandNamed(/^\+([^|]+)\|[^|]+$/.exec(rule)?.[1] ?? '')?.subcommands.length === 0;
}

function addCommands(selector: Selector, rule: string): Problem {
  const name = rule.slice(1);
  const isCommand = commandNamed(name) !== undefined || isFirstArgumentRule(rule) || ABSENT.test(name);
  if (!isCommand && name !== '@all' && !CATEGORIES.has(name)) return IGNORED.test(name) ? undefined : UNKNOWN;
  const isReplaced = (earlier: string) => name === '@all' || `${earlier}|`.startsWith(`${name}|`, 1);
  selector.commands = [...selector.commands.filter((earlier) => !isReplaced(earlier)), rule];
  return undefined;
}

export function flagsOf({ isOn, acceptsAnyPassword }: User): string[] {
  return [isOn ? 'on' : 'off', ...(acceptsAnyPassword ? ['nopass'] : []), 'sanitize-payload'];
}

/** Returns the rules that create a selector. */
export function describeSelector({ commands, keys, channels }: Selector): Record<keyof Selector, string> {
  return {
    commands: commands.join(' '),
    keys: keys.map(({ pattern, mode }) => `${mode === 'RW' ? '' : `%${mode}`}~${pattern}`).join(' '),
    channels: channels.map((pattern) => `&${pattern}`).join(' '),
  };
}

/** Returns the line of a user in `ACL LIST` and in an ACL file. */
export function describeUser(user: User): string {
  const selectors = user.selectors.map(describeSelector).map(({ commands, keys, channels }, at) => {
    const rules = [keys, channels !== '&*' && 'resetchannels', channels, commands].filter(Boolean).join(' ');
    return at === 0 ? rules : `(${rules})`;
  });
  return ['user', user.name, ...flagsOf(user), ...user.hashes.map((hash) => `#${hash}`), ...selectors].join(
    ' ',
  );
}
