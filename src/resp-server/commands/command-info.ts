/** `COMMAND`, which returns the catalog in the formats of Redis. */
import { native, type ReplyEncoding } from '../../native/addon.ts';
import { array, bulk, error, integer, map, nil, record, set, status } from '../../resp/codec/encode.ts';
import { errorOfLine } from '../../resp/codec/reply.ts';
import type { Client } from '../client.ts';
import { excerpt, type Family, family, fitsArity, nameOf, SYNTAX_ERROR } from '../command.ts';
import { CATALOG, COMMAND_LIST, type Description } from '../reference/catalog.ts';
import { findKeys, type KeySpec, keyRange } from '../reference/key-specs.ts';
import { descriptionOf } from '../reference/requests.ts';
import type { Parameter } from '../reference/syntax.ts';

/** Limits the size of a reply, because `COMMAND INFO` can name a command many times. */
const NAMES_MAX = 1_024;

function keySpecReply(
  { flags, index, keyword, counted, last, step, limit }: KeySpec,
  protocol: ReplyEncoding,
): string {
  const rule = (type: string, spec: Record<string, string>) =>
    record({ type: bulk(type), spec: record(spec, protocol) }, protocol);
  const fields = {
    flags: set(flags.map(status), protocol),
    begin_search: keyword
      ? rule('keyword', { keyword: bulk(keyword), startfrom: integer(index) })
      : rule('index', { index: integer(index) }),
    find_keys: counted
      ? rule('keynum', { keynumidx: integer(0), firstkey: integer(1), keystep: integer(step) })
      : rule('range', { lastkey: integer(last), keystep: integer(step), limit: integer(limit) }),
  };
  return record(fields, protocol);
}

function infoReply(command: Description | undefined, protocol: ReplyEncoding): string {
  if (command === undefined) return nil(protocol);
  const keySpecs = command.keySpecs.map((spec) => keySpecReply(spec, protocol));
  const subcommands = command.subcommands.map((subcommand) => infoReply(subcommand, protocol));
  return array([
    bulk(command.name),
    integer(command.arity),
    set(command.flags.map(status), protocol),
    ...keyRange(command.keySpecs).map(integer),
    set(command.categories.map(status), protocol),
    set(command.tips.map(bulk), protocol),
    set(keySpecs, protocol),
    subcommands.length === 0 ? set([], protocol) : array(subcommands),
  ]);
}

/** `keys` counts the key specifications that earlier parameters have used. */
function parametersReply(
  parameters: readonly Parameter[],
  protocol: ReplyEncoding,
  keys = { count: 0 },
): string | undefined {
  const replies = parameters.map(
    ({ name, type, token, optional, multiple, multipleToken, children = [] }) => {
      const flags = Object.entries({ optional, multiple, multiple_token: multipleToken }).flatMap(
        ([flag, isSet]) => (isSet ? status(flag) : []),
      );
      const fields = {
        name: bulk(name),
        type: bulk(type),
        key_spec_index: type === 'key' ? integer(keys.count++) : undefined,
        token: token && bulk(token),
        flags: flags.length > 0 ? set(flags, protocol) : undefined,
        arguments: parametersReply(children, protocol, keys),
      };
      return record(fields, protocol);
    },
  );
  return replies.length > 0 ? array(replies) : undefined;
}

function docsReply(commands: readonly Description[], protocol: ReplyEncoding): string {
  const pairs = commands.map(({ name, summary, since, history, group, parameters, subcommands }) => {
    const changes = history.map((change) => array(change.map((text) => bulk(text))));
    const fields = {
      summary: bulk(summary),
      since: since && bulk(since),
      group: bulk(group),
      history: changes.length > 0 ? set(changes, protocol) : undefined,
      arguments: parametersReply(parameters, protocol),
      subcommands: subcommands.length > 0 ? docsReply(subcommands, protocol) : undefined,
    };
    return [bulk(name), record(fields, protocol)] as const;
  });
  return map(pairs, protocol);
}

/** Returns the commands that a request names, or all if it names none. */
function named([, , ...names]: readonly Buffer[]): readonly (Description | undefined)[] {
  if (names.length > NAMES_MAX) throw errorOfLine(`ERR COMMAND accepts at most ${NAMES_MAX} names`);
  return names.length === 0 ? COMMAND_LIST : names.map((name) => CATALOG.get(nameOf(name)));
}

function info(argv: readonly Buffer[], { protocol }: Client): string {
  return array(named(argv).map((command) => infoReply(command, protocol)));
}

function docs(argv: readonly Buffer[], { protocol }: Client): string {
  const known = named(argv).filter((command) => command !== undefined);
  return docsReply(known, protocol);
}

const FILTERS = new Map<string, (command: Description, value: string) => boolean>([
  ['FILTERBY MODULE', () => false],
  ['FILTERBY ACLCAT', ({ categories }, category) => categories.includes(`@${category}`)],
  ['FILTERBY PATTERN', ({ name }, pattern) => native.matchesGlob(pattern, name) === true],
]);

function list(argv: readonly Buffer[]): string {
  const filter = argv.length === 2 ? () => true : FILTERS.get(`${nameOf(argv[2])} ${nameOf(argv[3])}`);
  if (filter === undefined || (argv.length !== 2 && argv.length !== 5)) return SYNTAX_ERROR;
  const value = excerpt(argv[4]).toLowerCase();
  return array(
    [...CATALOG.values()].filter((command) => filter(command, value)).map(({ name }) => bulk(name)),
  );
}

/** Returns the flags of the key specification at the position `at`, as the ACL check finds them for this request. */
function keyFlagsOf({ flags }: KeySpec, at: number, argv: readonly Buffer[]): readonly string[] {
  return flags.includes('variable_flags') ? (native.keyFlagsOf(argv)[at] ?? flags) : flags;
}

function keys([, subcommand, ...argv]: readonly Buffer[], { protocol }: Client): string {
  const command = descriptionOf(argv);
  if (command === undefined) return error('ERR Invalid command specified');
  const specs = command.keySpecs.filter(({ flags }) => !flags.includes('not_key'));
  if (specs.length === 0) return error('ERR The command has no key arguments');
  if (!fitsArity(command.arity, argv.length))
    return error('ERR Invalid number of arguments specified for command');
  const withFlags = nameOf(subcommand) === 'GETKEYSANDFLAGS';
  const found = specs.flatMap((spec, at) => {
    const flags = set(keyFlagsOf(spec, at, argv).map(status), protocol);
    return findKeys(spec, argv)?.map((key) => (withFlags ? array([bulk(key), flags]) : bulk(key)));
  });
  if (found.length > 0 && found.every((key) => key !== undefined)) return array(found);
  return command.flags.includes('no_mandatory_keys')
    ? array([])
    : error('ERR Invalid arguments specified for command');
}

/** Without a subcommand, it is `COMMAND INFO`. */
export const COMMAND: Family = {
  ...family({
    COUNT: () => integer(COMMAND_LIST.length),
    DOCS: docs,
    GETKEYS: keys,
    GETKEYSANDFLAGS: keys,
    INFO: info,
    LIST: list,
  }),
  run: info,
};
