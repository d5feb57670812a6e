/** The commands of the connection and the server, such as `CLIENT` and `CONFIG`. All others belong to the store. */

import { factOf } from '../../commands/api/table.js';
import { limits } from '../../limits.js';
import * as encode from '../../resp-codec/encode.js';
import { ACL } from '../acl/commands.js';
import { auth } from '../acl/gate.js';
import type { Client, ServerContext } from '../client.js';
import {
  type ConnectionCommand,
  excerpt,
  family,
  fitsArity,
  integerOf,
  NOT_INTEGER,
  nameOf,
  wrongArity,
} from '../command.js';
import { REPLICATION } from '../replication/commands.js';
import { CLUSTER_COMMANDS } from '../topology/cluster.js';
import { SENTINEL } from '../topology/sentinel.js';
import { CLIENT } from './client-commands.js';
import { COMMAND } from './command-info.js';
import { configGet, configRewrite, configSet } from './config.js';
import { DEBUG, killScript, lolwut } from './debug.js';
import { hello } from './hello.js';
import { infoText, roleReply } from './info.js';
import { LATENCY, SLOWLOG } from './latency.js';
import { MEMORY } from './memory.js';
import { monitor } from './monitor.js';
import { PERSISTENCE } from './persistence.js';
import { replicaOf, upstreamOf, upstreamRole } from './replicaof.js';
import { resetStatistics } from './statistics.js';
import { changesPage, SUBSCRIPTION_COMMANDS } from './subscriptions.js';
import { wait } from './wait.js';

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

/** Turns off `MOVED` for a connection. A light client opens such connections for `holdfast/ioredis`. */
function forward(_: readonly Buffer[], client: Client): string {
  client.cluster.isEnabled = false;
  return encode.OK;
}

const CONFIG: Readonly<Record<string, ConnectionCommand>> = {
  GET: { arity: -3, run: configGet },
  SET: { arity: -4, run: configSet },
  RESETSTAT: { arity: 2, run: (_, __, server) => resetStatistics(server) },
  REWRITE: { arity: 2, run: configRewrite },
};

/** The commands by their names in upper case. */
export const COMMANDS: ReadonlyMap<string, ConnectionCommand> = new Map<string, ConnectionCommand>([
  ['PING', { arity: -1, run: ping }],
  ['ECHO', { arity: 2, run: ([, message = '']) => encode.bulk(message) }],
  ['HELLO', { arity: -1, run: hello }],
  ['AUTH', { arity: -2, run: auth }],
  ...SUBSCRIPTION_COMMANDS,
  ['SELECT', { arity: 2, run: select }],
  // The dispatcher ends the watches.
  ['UNWATCH', { arity: 1, run: () => encode.OK }],
  ['ACL', family(ACL)],
  ['CLIENT', family(CLIENT)],
  ['CONFIG', family(CONFIG)],
  ['COMMAND', COMMAND],
  ['DEBUG', family(DEBUG)],
  ['SCRIPT', family({ KILL: { arity: 2, run: killScript } })],
  ['FUNCTION', family({ KILL: { arity: 2, run: killScript } })],
  ['LATENCY', family(LATENCY)],
  ['SLOWLOG', family(SLOWLOG)],
  ['MEMORY', family(MEMORY)],
  ['MODULE', family({ LIST: { arity: 2, run: () => encode.array([]) } })],
  ['REPLICAOF', { arity: -3, run: replicaOf }],
  ['SLAVEOF', { arity: -3, run: replicaOf }],
  ['MONITOR', { arity: 1, run: monitor }],
  ['WAIT', { arity: 3, run: wait }],
  ['LOLWUT', { arity: -1, run: lolwut }],
  ...Object.entries(PERSISTENCE),
  ...Object.entries(REPLICATION),
  ...Object.entries(CLUSTER_COMMANDS),
  ['SENTINEL', SENTINEL],
  [
    'INFO',
    {
      arity: -1,
      run: async ([, ...sections], client, server) => {
        const text = await infoText(
          server,
          client,
          sections.map((section) => section.toString('latin1')),
        );
        return encode.verbatim(text, client.protocol);
      },
    },
  ],
  // For light clients.
  ['HOLDFAST.FORWARD', { arity: 1, run: forward }],
  ['HOLDFAST.CHANGES', { arity: -2, run: changesPage }],
  [
    'HOLDFAST.STATUS',
    { arity: 1, run: async (_, __, { status }) => encode.bulk(JSON.stringify(await status())) },
  ],
  [
    'ROLE',
    {
      arity: 1,
      run: async (_, __, server) =>
        upstreamRole(await upstreamOf(server)) ?? roleReply(server, await server.status()),
    },
  ],
]);

/** A command with its arguments. See {@link ConnectionCommand}. */
export type BoundCommand = (
  client: Client,
  server: ServerContext,
  signal?: AbortSignal,
) => string | Promise<string>;

/**
 * Looks up a command of the connection. Returns a function that runs it and never throws or rejects. Returns an error reply
 * for a wrong number of arguments or an unknown subcommand, and `undefined` for commands of the store.
 */
export function connectionCommand(name: string, argv: readonly Buffer[]): BoundCommand | string | undefined {
  let command = COMMANDS.get(name);
  if (command === undefined) return undefined;
  if (!fitsArity(command.arity, argv.length)) return wrongArity(name);
  if (command.subcommands !== undefined && argv.length > 1) {
    const subcommand = nameOf(argv[1]);
    const instead = command.unsupported?.[subcommand];
    if (instead !== undefined) return encode.error(`ERR ${name} ${subcommand} is not supported: ${instead}`);
    command = command.subcommands.get(subcommand);
    if (command === undefined) {
      // The store has other subcommands, such as MEMORY USAGE.
      if (factOf(name) !== undefined) return undefined;
      const reason = name === 'DEBUG' ? ' Hooks into the internals of Redis do not exist in holdfast.' : '';
      return encode.error(`ERR unknown subcommand '${excerpt(argv[1])}'. Try ${name} HELP.${reason}`);
    }
    if (!fitsArity(command.arity, argv.length)) return wrongArity(`${name}|${subcommand}`);
  }
  const { run } = command;
  return (client, server, signal) => {
    try {
      const reply = run(argv, client, server, signal);
      return reply instanceof Promise ? reply.catch(encode.failure) : reply;
    } catch (thrown) {
      return encode.failure(thrown);
    }
  };
}
