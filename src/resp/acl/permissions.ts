/** What a user may do. `native/src/command/permissions.rs` checks requests, and describes the encoding. */

import type { Request } from '../../commands/executor.js';
import { factOf } from '../../commands/facts.js';
import { RUNS_SCRIPT, withCaller } from '../../commands/script-caller.js';
import { native } from '../../native/addon.js';
import type { Denial } from '../../native/addon-activity.js';
import { carriedRequest, descriptionOf, excerpt, nameOf } from '../command.js';
import { COMMAND_LIST, type Description } from '../reference/catalog.js';
import { hasAllKeys, isFirstArgumentRule, type Selector, type User } from './rules.js';

const SCRIPT_COMMANDS = COMMAND_LIST.filter(
  ({ name }) => factOf(name) !== undefined || ['select', 'info'].includes(name),
);
const ALWAYS_ALLOWED = ['HOLDFAST.UNBLOCK', 'HOLDFAST.FORWARD'];
const CACHE = new WeakMap<User, Permissions>();

/** Returns whether a command is allowed, and the subcommands or first arguments for which the opposite holds. */
function resolveRules(rules: readonly string[], command: Description) {
  const lastRuleFor = ({ name, categories }: Description) =>
    rules.findLastIndex((rule) => ['@all', command.name, name, ...categories].includes(rule.slice(1)));
  const allows = (one: Description) => rules[lastRuleFor(one)]?.[0] === '+';
  const isAllowed = allows(command);
  const subcommands = command.subcommands.filter((one) => allows(one) !== isAllowed);
  const firstArguments = rules
    .slice(lastRuleFor(command))
    .filter((rule) => rule.startsWith(`+${command.name}|`) && isFirstArgumentRule(rule));
  const exceptions = [...subcommands.map(({ name }) => signed(!isAllowed, name)), ...firstArguments];
  return { name: command.name, isAllowed, exceptions };
}

const signed = (isAllowed: boolean, name: string): string => (isAllowed ? '+' : '-') + name;

function encodeSelectors(selectors: readonly Selector[], known: readonly Description[]): Buffer {
  const lines = selectors.map(({ commands, keys, channels }) => {
    const resolved = known.map((command) => resolveRules(commands, command));
    // The log contains these words for each call of a script, so they only name the minority of the commands.
    const allowsMost = resolved.filter(({ isAllowed }) => isAllowed).length > known.length / 2;
    return [
      signed(allowsMost, '*'),
      ...resolved.flatMap(({ name, isAllowed }) => (isAllowed === allowsMost ? [] : signed(isAllowed, name))),
      ...resolved.flatMap(({ exceptions }) => exceptions),
      ...keys.map(({ pattern, mode }) => (mode === 'RW' ? '~' : mode) + pattern),
      ...channels.map((pattern) => `&${pattern}`),
    ].join(' ');
  });
  return Buffer.from(lines.join('\n'), 'latin1');
}

/** Converts a request of a light client to the request of Redis that needs the same permissions. */
function equivalentOf(argv: readonly Buffer[]): readonly Buffer[] {
  switch (nameOf(argv[0])) {
    case 'HOLDFAST.UNWATCH':
      return [Buffer.from('WATCH'), ...argv.slice(2)];
    case 'HOLDFAST.CHANGES':
      return [Buffer.from('SCAN')];
    case 'HOLDFAST.STATUS':
      return [Buffer.from('INFO')];
    case 'HOLDFAST.WAITREPLICAS':
      return [Buffer.from('WAIT')];
    default:
      return carriedRequest(argv);
  }
}

export class Permissions {
  /** Whether the user may run every request, including those of internal commands. */
  readonly isUnrestricted: boolean;
  readonly #selectors: readonly Selector[];
  #forClients: Buffer | undefined;
  #forScripts: Buffer | undefined;
  #forKeys: Buffer | undefined;

  /** Returns the permissions of a user. They are cached, because a change replaces the whole user. */
  static of(user: User): Permissions {
    let permissions = CACHE.get(user);
    if (permissions === undefined) {
      permissions = new Permissions(user);
      CACHE.set(user, permissions);
    }
    return permissions;
  }

  private constructor({ selectors }: User) {
    this.#selectors = selectors;
    this.isUnrestricted = selectors.some(
      (one) => one.commands.every((rule) => rule[0] === '+') && hasAllKeys(one) && one.channels[0] === '*',
    );
  }

  /** Returns `undefined` if the request is allowed. Commands without a description need an unrestricted user. */
  denialOf(request: readonly Buffer[]): Denial | undefined {
    if (this.isUnrestricted || ALWAYS_ALLOWED.includes(nameOf(request[0]))) return undefined;
    const [name, database = Buffer.alloc(0)] = request;
    const selects = nameOf(name) === 'HOLDFAST.DB' && excerpt(database) !== '0';
    return (
      (selects && this.#denialOf([Buffer.from('SELECT'), database])) || this.#denialOf(equivalentOf(request))
    );
  }

  #denialOf(argv: readonly Buffer[]): Denial | undefined {
    const command = descriptionOf(argv);
    if (command === undefined) return ['command', excerpt(argv[0]).toLowerCase()];
    if (command.flags.includes('no_auth')) return undefined;
    // JavaScript has more spellings of a name than native code: the upper case of `ß` is `SS`.
    const names = command.name.split('|').map((name) => Buffer.from(name));
    this.#forClients ??= encodeSelectors(this.#selectors, COMMAND_LIST);
    const denial = native.denialOf(this.#forClients, [...names, ...argv.slice(names.length)]);
    return denial?.[0] === 'command' ? ['command', command.name] : (denial ?? undefined);
  }

  /** Whether the user may read all keys that start with `prefix`. */
  readsPrefix(prefix: Buffer): boolean {
    const covers = ({ pattern, mode }: Selector['keys'][number]) =>
      mode !== 'W' &&
      /^[^*?[\\]*\*$/.test(pattern) &&
      prefix.toString('latin1', 0, pattern.length - 1) === pattern.slice(0, -1);
    return this.#selectors.some(({ keys }) => keys.some(covers));
  }

  /** Whether one of {@link readablePatterns} matches `key`, whichever commands the user may run. */
  readsKey(key: Buffer): boolean {
    this.#forKeys ??= encodeSelectors(
      this.#selectors.map((selector) => ({ ...selector, commands: ['+@all'] })),
      COMMAND_LIST,
    );
    return !native.denialOf(this.#forKeys, [Buffer.from('get'), key]);
  }

  /** The glob patterns of the keys that the user may read, with one character for each byte. */
  get readablePatterns(): string[] {
    const keys = this.#selectors.flatMap((selector) => selector.keys);
    return keys.filter(({ mode }) => mode !== 'W').map(({ pattern }) => pattern);
  }

  /** Adds the permissions to a request that runs a script, so that all peers deny the same commands. */
  restrict(request: Request): Request {
    if (this.isUnrestricted || !RUNS_SCRIPT.test(request.command.name)) return request;
    this.#forScripts ??= encodeSelectors(this.#selectors, SCRIPT_COMMANDS);
    return withCaller(request, { permissions: this.#forScripts });
  }
}
