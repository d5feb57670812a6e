/** The commands of the connection and the server, such as `CLIENT` and `CONFIG`. All others belong to the store. */
import { limits } from '../limits.js';
import { type CommandFact, native } from '../native/addon.js';
import { BAD_CLIENT_NAME, type Client, clientName, type ServerContext, type UnblockKind } from './client.js';
import { settingsLike } from './config.js';
import * as encode from './encode.js';
import { hello } from './hello.js';
import { infoText, roleReply } from './info.js';
import { changesPage, SUBSCRIPTION_COMMANDS } from './subscriptions.js';
import { onEveryThread } from './threads.js';

/** Runs a command. */
type Run = (argv: readonly Buffer[], client: Client, server: ServerContext) => string | Promise<string>;

interface ConnectionCommand {
  /** The length of `argv`. If negative, its absolute value is the minimum. */
  readonly arity: number;
  readonly run: Run;
  readonly subcommands?: ReadonlyMap<string, ConnectionCommand>;
}

/** Returns the error reply for a wrong number of arguments. */
export function wrongArity(name: string): string {
  return encode.error(`ERR wrong number of arguments for '${name.toLowerCase()}' command`);
}

/** Whether a request with `length` arguments, including the name, matches the arity. */
export function fitsArity(arity: number, length: number): boolean {
  return arity >= 0 ? length === arity : length >= -arity;
}

/** Longer names do not exist. */
const NAME_BYTES_MAX = 32;

/** Returns the name of a command in upper case, or an empty string if it is too long. */
export function nameOf(argument: Buffer | undefined): string {
  if (argument === undefined || argument.length > NAME_BYTES_MAX) return '';
  return argument.toString('latin1').toUpperCase();
}

function ping(argv: readonly Buffer[]): string {
  const [, message] = argv;
  if (argv.length > 2) return wrongArity('ping');
  return message === undefined ? encode.status('PONG') : encode.bulk(message);
}

const NOT_INTEGER = 'ERR value is not an integer or out of range';

/** Parses a 64-bit integer as Redis does: no spaces, no leading zeros. Returns `undefined` if it is invalid. */
function integerOf(argument: Buffer | undefined): bigint | undefined {
  const text = argument?.toString('latin1') ?? '';
  if (!/^(0|-?[1-9]\d{0,18})$/.test(text)) return undefined;
  const value = BigInt(text);
  return BigInt.asIntN(64, value) === value ? value : undefined;
}

/** Parses the number of a database. Returns an error reply if it is invalid. */
export function databaseOf(argument: Buffer | undefined): number | string {
  const number = integerOf(argument);
  if (number === undefined) return encode.error(NOT_INTEGER);
  if (number >= 0 && number < limits.databases) return Number(number);
  if (BigInt.asIntN(32, number) === number) return encode.error('ERR DB index is out of range');
  return encode.error('ERR value is out of range, value must between -2147483648 and 2147483647');
}

function select([, index]: readonly Buffer[], client: Client): string {
  const database = databaseOf(index);
  if (typeof database === 'string') return database;
  client.database = database;
  return encode.OK;
}

function auth(argv: readonly Buffer[]): string {
  const [, user] = argv;
  if (argv.length > 3) return encode.error('ERR syntax error');
  if (argv.length === 2) {
    const reason = 'called without any password configured for the default user';
    return encode.error(`ERR AUTH <password> ${reason}. Are you sure your configuration is correct?`);
  }
  if (user?.toString('latin1') === 'default') return encode.OK;
  return encode.error('WRONGPASS invalid username-password pair or user is disabled.');
}

function setName([, , argument]: readonly Buffer[], client: Client): string {
  const name = clientName(argument ?? Buffer.alloc(0));
  if (name === undefined) return encode.error(BAD_CLIENT_NAME);
  client.name = name;
  return encode.OK;
}

function setInfo([, , attribute, value]: readonly Buffer[], client: Client): string {
  const name = attribute?.toString('latin1').toLowerCase() ?? '';
  const text = clientName(value ?? Buffer.alloc(0));
  if (name !== 'lib-name' && name !== 'lib-ver') {
    return encode.error(`ERR Unrecognized option '${name}'`);
  }
  if (text === undefined) {
    return encode.error(`ERR ${name} cannot contain spaces, newlines or special characters.`);
  }
  if (name === 'lib-name') client.library = text;
  else client.libraryVersion = text;
  return encode.OK;
}

function flagsOf(client: Client): string {
  if (client.unblock !== undefined) return 'b';
  return client.queued >= 0 ? 'x' : 'N';
}

function describe(client: Client, nowMs: number): string {
  const seconds = (sinceMs: number): number => Math.floor((nowMs - sinceMs) / 1000);
  const fields = {
    ...{ id: client.id, addr: client.address, laddr: client.localAddress, name: client.name },
    age: seconds(client.connectedAtMs),
    idle: seconds(client.lastCommandAtMs),
    ...{ flags: flagsOf(client), db: client.database, sub: 0, psub: 0, multi: client.queued },
    ...{ cmd: client.lastCommand.toLowerCase(), user: 'default' },
    ...{ 'lib-name': client.library, 'lib-ver': client.libraryVersion, resp: client.protocol },
  };
  return Object.entries(fields)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');
}

/** Replicas and subscribers do not connect to the endpoint. */
const CLIENT_TYPES: readonly string[] = ['NORMAL', 'MASTER', 'REPLICA', 'SLAVE', 'PUBSUB'];

const describeClients = onEveryThread('describeClients', ({ clients, nowMs }) =>
  [...clients.values()].map((client) => [client.id, `${describe(client, nowMs())}\n`] as const),
);

/** The lines of the clients that `CLIENT LIST [TYPE type] [ID id ...]` selects, or an error reply. */
function selectedClients(
  [, , filter, ...values]: readonly Buffer[],
  clients: ReadonlyMap<number, string>,
): readonly (string | undefined)[] | string {
  const kind = nameOf(filter);
  const [value] = values;
  if (kind === 'ID' && value !== undefined) {
    const ids = values.map(integerOf);
    if (ids.includes(undefined)) return encode.error('ERR Invalid client ID');
    return ids.map((id) => clients.get(Number(id)));
  }
  if (kind === 'TYPE' && value !== undefined && values.length === 1) {
    const type = nameOf(value);
    if (type === 'NORMAL') return [...clients.values()];
    if (CLIENT_TYPES.includes(type)) return [];
    return encode.error(`ERR Unknown client type '${value.toString('utf8', 0, 128)}'`);
  }
  return filter === undefined ? [...clients.values()] : encode.error('ERR syntax error');
}

async function listClients(
  argv: readonly Buffer[],
  { protocol }: Client,
  server: ServerContext,
): Promise<string> {
  const lines = (await describeClients(server)).flat().sort(([a], [b]) => a - b);
  const selected = selectedClients(argv, new Map(lines));
  return typeof selected === 'string' ? selected : encode.verbatim(selected.join(''), protocol);
}

const unblockClient = onEveryThread('unblockClient', ({ clients }, id: number, kind: UnblockKind) => {
  const waiting = clients.get(id)?.unblock;
  waiting?.(kind);
  return waiting !== undefined;
});

async function unblock(
  [, name, id, kind, ...others]: readonly Buffer[],
  _: Client,
  server: ServerContext,
): Promise<string> {
  if (others.length > 0) {
    const problem = `unknown subcommand or wrong number of arguments for '${name}'`;
    return encode.error(`ERR ${problem}. Try CLIENT HELP.`);
  }
  const how = kind === undefined ? 'TIMEOUT' : nameOf(kind);
  if (how !== 'TIMEOUT' && how !== 'ERROR') {
    return encode.error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  const number = integerOf(id);
  if (number === undefined) return encode.error(NOT_INTEGER);
  const found = await unblockClient(server, Number(number), how);
  return encode.integer(found.includes(true) ? 1 : 0);
}

const CLIENT: Readonly<Record<string, ConnectionCommand>> = {
  ID: { arity: 2, run: (_, client) => encode.integer(client.id) },
  GETNAME: {
    arity: 2,
    run: (_, { name, protocol }) => (name === '' ? encode.nil(protocol) : encode.bulk(name)),
  },
  SETNAME: { arity: 3, run: setName },
  SETINFO: { arity: 4, run: setInfo },
  INFO: {
    arity: 2,
    run: (_, client, { nowMs }) => encode.verbatim(`${describe(client, nowMs())}\n`, client.protocol),
  },
  LIST: { arity: -2, run: listClients },
  UNBLOCK: { arity: -3, run: unblock },
};

function configGet(argv: readonly Buffer[], { protocol }: Client, { settings }: ServerContext): string {
  const patterns = argv.slice(2).map((argument) => argument.toString('latin1'));
  const found = settingsLike(settings, patterns);
  return encode.map(
    found.map(([name, value]) => [encode.bulk(name), encode.bulk(value)]),
    protocol,
  );
}

function configFixed(argv: readonly Buffer[]): string {
  const advice = 'use the options of open() or the flags of holdfast serve';
  return encode.error(`ERR CONFIG ${nameOf(argv[1])} is not supported: ${advice}`);
}

const CONFIG: Readonly<Record<string, ConnectionCommand>> = {
  GET: { arity: -3, run: configGet },
  SET: { arity: -4, run: configFixed },
  REWRITE: { arity: 2, run: configFixed },
};

/** Encodes a row of the command table for `COMMAND`. The last four items, added by Redis 7, are empty. */
function factReply({ name, arity, write, grows, keys }: CommandFact, { protocol }: Client): string {
  const flags = [encode.status(write ? 'write' : 'readonly')];
  if (grows) flags.push(encode.status('denyoom'));
  const range = typeof keys === 'object' && 'first' in keys ? keys : { first: 0, last: 0, step: 0 };
  if (keys === 'found' || (typeof keys === 'object' && 'counted' in keys))
    flags.push(encode.status('movablekeys'));
  return encode.array([
    ...[encode.bulk(name), encode.integer(arity), encode.set(flags, protocol)],
    ...[range.first, range.last, range.step].map(encode.integer),
    ...[encode.set([], protocol), encode.array([]), encode.array([]), encode.array([])],
  ]);
}

function commandInfo(argv: readonly Buffer[], client: Client): string {
  const facts = new Map(native.commandTable().map((fact) => [fact.name.toUpperCase(), fact]));
  const names = argv.length > 2 ? argv.slice(2).map(nameOf) : [...facts.keys()];
  const rows = names.map((name) => {
    const fact = facts.get(name);
    return fact === undefined ? encode.nil(client.protocol) : factReply(fact, client);
  });
  return encode.array(rows);
}

const COMMAND: Readonly<Record<string, ConnectionCommand>> = {
  COUNT: { arity: 2, run: () => encode.integer(native.commandTable().length) },
  INFO: { arity: -2, run: commandInfo },
  LIST: { arity: 2, run: () => encode.array(native.commandTable().map(({ name }) => encode.bulk(name))) },
  DOCS: { arity: -2, run: (_, { protocol }) => encode.map([], protocol) },
};

/** Returns a command that needs a subcommand. */
function family(subcommands: Readonly<Record<string, ConnectionCommand>>): ConnectionCommand {
  return { arity: -2, run: () => encode.OK, subcommands: new Map(Object.entries(subcommands)) };
}

const COMMANDS: ReadonlyMap<string, ConnectionCommand> = new Map<string, ConnectionCommand>([
  ['PING', { arity: -1, run: ping }],
  ['ECHO', { arity: 2, run: ([, message = '']) => encode.bulk(message) }],
  ['HELLO', { arity: -1, run: hello }],
  ['AUTH', { arity: -2, run: auth }],
  ...SUBSCRIPTION_COMMANDS,
  ['SELECT', { arity: 2, run: select }],
  // WATCH is not supported, so there is nothing to do.
  ['UNWATCH', { arity: 1, run: () => encode.OK }],
  ['CLIENT', family(CLIENT)],
  ['CONFIG', family(CONFIG)],
  ['COMMAND', { ...family(COMMAND), arity: -1, run: commandInfo }],
  [
    'INFO',
    {
      arity: -1,
      run: async ([, ...sections], { protocol }, server) => {
        const text = await infoText(
          server,
          sections.map((section) => section.toString('latin1')),
        );
        return encode.verbatim(text, protocol);
      },
    },
  ],
  // For light clients.
  ['HOLDFAST.CHANGES', { arity: -2, run: changesPage }],
  [
    'HOLDFAST.STATUS',
    { arity: 1, run: async (_, __, { status }) => encode.bulk(JSON.stringify(await status())) },
  ],
  ['ROLE', { arity: 1, run: async (_, __, { status }) => roleReply(await status()) }],
]);

/**
 * Looks up a command of the connection. Returns a function that runs it and never throws or rejects. Returns an error reply
 * for a wrong number of arguments or an unknown subcommand, and `undefined` for commands of the store.
 */
export function connectionCommand(
  name: string,
  argv: readonly Buffer[],
): ((client: Client, server: ServerContext) => string | Promise<string>) | string | undefined {
  let command = COMMANDS.get(name);
  if (command === undefined) return undefined;
  if (!fitsArity(command.arity, argv.length)) return wrongArity(name);
  if (command.subcommands !== undefined && argv.length > 1) {
    const subcommand = nameOf(argv[1]);
    command = command.subcommands.get(subcommand);
    if (command === undefined) {
      const given = argv[1]?.toString('utf8', 0, 128) ?? '';
      return encode.error(`ERR unknown subcommand '${given}'. Try ${name} HELP.`);
    }
    if (!fitsArity(command.arity, argv.length)) return wrongArity(`${name}|${subcommand}`);
  }
  const { run } = command;
  return (client, server) => {
    try {
      const reply = run(argv, client, server);
      return reply instanceof Promise ? reply.catch(encode.failure) : reply;
    } catch (thrown) {
      return encode.failure(thrown);
    }
  };
}
