/** The commands of the connection and the server, such as `CLIENT` and `CONFIG`. All others belong to the store. */

import { limits } from '../../base/limits.ts';
import { factOf } from '../../commands/facts.ts';
import { memoryUsage } from '../../engine/memory-usage.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { RemoteStatus } from '../../status/problems.ts';
import { ACL } from '../acl/commands.ts';
import { auth } from '../acl/gate.ts';
import type { Client, ServerContext } from '../client.ts';
import {
  type CommandTable,
  type ConnectionCommand,
  excerpt,
  family,
  fitsArity,
  integerOf,
  NOT_INTEGER,
  nameOf,
  type Run,
  SYNTAX_ERROR,
  wrongArity,
} from '../command.ts';
import { type Description, serverCommandOf } from '../reference/catalog.ts';
import { REPLICATION } from '../replication/commands.ts';
import { resetStatistics } from '../statistics.ts';
import { CLUSTER_COMMANDS } from '../topology/cluster.ts';
import { SENTINEL } from '../topology/sentinel.ts';
import { CLIENT } from './client-commands.ts';
import { COMMAND } from './command-info.ts';
import { configGet, configRewrite, configSet } from './config.ts';
import { DEBUG, killScript, lolwut } from './debug.ts';
import { hello } from './hello.ts';
import { infoText, roleReply } from './info.ts';
import { LATENCY, SLOWLOG } from './latency.ts';
import { MEMORY } from './memory.ts';
import { monitor } from './monitor.ts';
import { PERSISTENCE } from './persistence.ts';
import { replicaOf, upstreamOf, upstreamRole } from './replicaof.ts';
import { changesPage, SUBSCRIPTION_COMMANDS } from './subscriptions.ts';
import { wait, waitAof } from './wait.ts';

function ping(argv: readonly Buffer[]): string {
  const [, message] = argv;
  if (argv.length > 2) return wrongArity('ping');
  return message === undefined ? encode.status('PONG') : encode.bulk(message);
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

/**
 * Turns off `MOVED` for a connection. A light client opens such connections for `holdfast/ioredis`. With `UNORDERED`,
 * requests for different shards run in parallel. A restore would otherwise need a log entry for nearly each key.
 * With `GOODBYE`, the server announces the end of the connection as it does to a light client.
 */
function forward([, ...options]: readonly Buffer[], client: Client): string {
  const names = options.map(nameOf);
  if (names.some((name) => name !== 'UNORDERED' && name !== 'GOODBYE')) return SYNTAX_ERROR;
  client.origin.wantsGoodbye = names.includes('GOODBYE');
  client.cluster.isUnordered = names.includes('UNORDERED');
  client.cluster.isEnabled = false;
  return encode.OK;
}

const CONFIG: CommandTable = {
  GET: configGet,
  SET: configSet,
  RESETSTAT: (_, __, server) => resetStatistics(server),
  REWRITE: configRewrite,
};

/** The commands by their names in upper case. */
export const COMMANDS: ReadonlyMap<string, ConnectionCommand> = new Map<string, ConnectionCommand>([
  ['PING', ping],
  ['ECHO', ([, message = '']) => encode.bulk(message)],
  ['HELLO', hello],
  ['AUTH', auth],
  ...SUBSCRIPTION_COMMANDS,
  ['SELECT', select],
  // The dispatcher ends the watches.
  ['UNWATCH', () => encode.OK],
  ['ACL', family(ACL)],
  ['CLIENT', family(CLIENT)],
  ['CONFIG', family(CONFIG)],
  ['COMMAND', COMMAND],
  ['DEBUG', family(DEBUG)],
  ['SCRIPT', family({ KILL: killScript })],
  ['FUNCTION', family({ KILL: killScript })],
  ['LATENCY', family(LATENCY)],
  ['SLOWLOG', family(SLOWLOG)],
  ['MEMORY', family(MEMORY)],
  ['MODULE', family({ LIST: () => encode.array([]) })],
  ['REPLICAOF', replicaOf],
  ['SLAVEOF', replicaOf],
  ['MONITOR', monitor],
  ['WAIT', wait],
  ['WAITAOF', waitAof],
  ['LOLWUT', lolwut],
  ...Object.entries(PERSISTENCE),
  ...Object.entries(REPLICATION),
  ...Object.entries(CLUSTER_COMMANDS),
  ['SENTINEL', SENTINEL],
  [
    'INFO',
    async ([, ...sections], client, server) => {
      const text = await infoText(
        server,
        client,
        sections.map((section) => section.toString('latin1')),
      );
      return encode.verbatim(text, client.protocol);
    },
  ],
  // For light clients.
  ['HOLDFAST.FORWARD', forward],
  ['HOLDFAST.CHANGES', changesPage],
  [
    'HOLDFAST.STATUS',
    async (_, __, { status, keyspaces }) => {
      const reply: RemoteStatus = { ...(await status()), memory: memoryUsage(keyspaces) };
      return encode.bulk(JSON.stringify(reply));
    },
  ],
  [
    'ROLE',
    async (_, __, server) =>
      upstreamRole(await upstreamOf(server)) ?? roleReply(server, await server.status()),
  ],
]);

/** Runs a command with the arguments of one request. It never throws or rejects. `signal` ends a wait. */
export type BoundCommand = (
  client: Client,
  server: ServerContext,
  signal?: AbortSignal,
) => string | Promise<string>;

/** A valid request of a command that the store does not run. */
export interface OwnRequest {
  /** The command, or the subcommand if the request has one. */
  readonly description: Description;
  readonly run: BoundCommand;
}

/**
 * Looks up a command of the connection. Returns an error reply for a wrong number of arguments or an unknown
 * subcommand, and `undefined` for commands of the store.
 */
export function connectionCommand(name: string, argv: readonly Buffer[]): OwnRequest | string | undefined {
  const command = COMMANDS.get(name);
  if (command === undefined) return undefined;
  if (typeof command === 'function') return checked(name, command, argv);
  if (argv.length === 1) return checked(name, command.run, argv);
  const subcommand = nameOf(argv[1]);
  const instead = command.unsupported?.[subcommand];
  if (instead !== undefined) return encode.error(`ERR ${name} ${subcommand} is not supported: ${instead}`);
  const run = command.subcommands.get(subcommand);
  if (run !== undefined) return checked(`${name}|${subcommand}`, run, argv);
  // The store has other subcommands, such as MEMORY USAGE.
  if (factOf(name) !== undefined) return undefined;
  const reason = name === 'DEBUG' ? ' Hooks into the internals of Redis do not exist in holdfast.' : '';
  return encode.error(`ERR unknown subcommand '${excerpt(argv[1])}'. Try ${name} HELP.${reason}`);
}

function checked(name: string, run: Run, argv: readonly Buffer[]): OwnRequest | string {
  const description = serverCommandOf(name);
  return fitsArity(description.arity, argv.length)
    ? { description, run: bound(run, argv) }
    : wrongArity(name);
}

function bound(run: Run, argv: readonly Buffer[]): BoundCommand {
  return (client, server, signal) => {
    try {
      const reply = run(argv, client, server, signal);
      return reply instanceof Promise ? reply.catch(encode.failure) : reply;
    } catch (thrown) {
      return encode.failure(thrown);
    }
  };
}
