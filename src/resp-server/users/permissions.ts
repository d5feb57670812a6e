/** What a user may do. `native/src/command/permissions.rs` checks requests, and describes the encoding. */

import { keptCopy } from '../../base/kept-bytes.ts';
import type { Request } from '../../commands/executor.ts';
import { factOf } from '../../commands/facts.ts';
import { RUNS_SCRIPT, withCaller } from '../../commands/script-caller.ts';
import { type Denial, native } from '../../native/addon.ts';
import { answered } from '../../native/answered.ts';
import { excerpt, nameOf } from '../../resp/codec/arguments.ts';
import { COMMAND_LIST, type Description } from '../reference/catalog.ts';
import { carriedRequest, descriptionOf } from '../reference/requests.ts';
import { hasAllKeys, isFirstArgumentRule, type Selector, type User } from './rules.ts';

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
  return keptCopy(Buffer.from(lines.join('\n'), 'latin1'));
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

function coversPrefix(pattern: string, prefix: Buffer): boolean {
  return (
    /^[^*?[\\]*\*$/.test(pattern) && prefix.toString('latin1', 0, pattern.length - 1) === pattern.slice(0, -1)
  );
}

/** The patterns of one selector that allows a request. */
export interface Grant {
  /** The glob patterns of the keys that may be read, with one character for each byte. */
  readonly readablePatterns: readonly string[];
  /** Whether all keys that start with `prefix` may be read. */
  readsPrefix(prefix: Buffer): boolean;
  readsKey(key: Buffer): boolean;
  readsChannel(channel: Buffer): boolean;
}

export class Permissions {
  /** Whether the user may run every request, including those of internal commands. */
  readonly isUnrestricted: boolean;
  readonly #selectors: readonly Selector[];
  #forClients: Buffer | undefined;
  #forScripts: Buffer | undefined;
  #forPatterns: Buffer | undefined;
  #parts: readonly Permissions[] | undefined;

  /** Returns the permissions of a user. They are cached, because a change replaces the whole user. */
  static of(user: User): Permissions {
    let permissions = CACHE.get(user);
    if (permissions === undefined) {
      permissions = new Permissions(user);
      CACHE.set(user, permissions);
    }
    return permissions;
  }

  private constructor({ selectors }: Pick<User, 'selectors'>) {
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
    const denial = answered(native.denialOf(this.#forClients, [...names, ...argv.slice(names.length)]));
    return denial?.[0] === 'command' ? ['command', command.name] : (denial ?? undefined);
  }

  /**
   * Returns each selector that allows `request`. Some requests show keys or channels that they do not name, and the same
   * selector must allow these too. So there is no way to ask for the patterns of a user without a request.
   */
  grantsOf(request: readonly Buffer[]): Grant[] {
    this.#parts ??= this.#selectors.map((selector) => new Permissions({ selectors: [selector] }));
    return this.#parts.filter((part) => !part.denialOf(request)).map((part) => part.#asGrant());
  }

  #asGrant(): Grant {
    const keys = this.#selectors.flatMap((selector) => selector.keys);
    const readablePatterns = keys.filter(({ mode }) => mode !== 'W').map(({ pattern }) => pattern);
    return {
      readablePatterns,
      readsPrefix: (prefix) => readablePatterns.some((pattern) => coversPrefix(pattern, prefix)),
      readsKey: (key) => this.#patternsAllow('get', key),
      readsChannel: (channel) => this.#patternsAllow('subscribe', channel),
    };
  }

  #patternsAllow(command: string, name: Buffer): boolean {
    this.#forPatterns ??= encodeSelectors(
      this.#selectors.map((selector) => ({ ...selector, commands: ['+@all'] })),
      COMMAND_LIST,
    );
    return !answered(native.denialOf(this.#forPatterns, [Buffer.from(command), name]));
  }

  /** Adds the permissions to a request that runs a script, so that all peers deny the same commands. */
  restrict(request: Request): Request {
    if (this.isUnrestricted || !RUNS_SCRIPT.test(request.command.name)) return request;
    this.#forScripts ??= encodeSelectors(this.#selectors, SCRIPT_COMMANDS);
    return withCaller(request, { permissions: this.#forScripts });
  }
}
