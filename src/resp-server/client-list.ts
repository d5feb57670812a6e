/** `CLIENT LIST` and `CLIENT KILL`, which select among the clients of both threads. */

import * as encode from '../resp/codec/encode.js';
import type { Client, ServerContext } from './client.js';
import { excerpt, integerOf, nameOf, type Run, SYNTAX_ERROR } from './command.js';
import { onEveryThread } from './threads.js';

/** Peers do not connect to the RESP server, so `MASTER` selects no client. */
const TYPES: readonly string[] = ['NORMAL', 'PUBSUB', 'MASTER', 'REPLICA', 'SLAVE'];

/** A client must match all given properties. */
interface ClientFilter {
  readonly id?: number;
  readonly type?: string;
  readonly user?: string;
  readonly address?: string;
  readonly localAddress?: string;
  readonly olderThanMs?: number;
  readonly skipsCaller?: boolean;
}

function typeOf({ replica, subscriptions }: Client): string {
  if (replica) return 'REPLICA';
  return subscriptions ? 'PUBSUB' : 'NORMAL';
}

function matching({ clients, nowMs }: ServerContext, filter: ClientFilter): Client[] {
  const connectedUntilMs = nowMs() - (filter.olderThanMs ?? 0);
  const fits = <T>(wanted: T | undefined, value: T) => wanted === undefined || wanted === value;
  return [...clients.values()].filter(
    (client) =>
      !client.isKilled &&
      fits(filter.id, client.id) &&
      fits(filter.type, typeOf(client)) &&
      fits(filter.user, client.user?.name ?? 'default') &&
      fits(filter.address, client.info.address) &&
      fits(filter.localAddress, client.info.localAddress) &&
      client.info.connectedAtMs <= connectedUntilMs,
  );
}

function flagsOf(client: Client): string {
  const flags = {
    S: client.replica,
    O: client.monitor.stop,
    P: client.subscriptions,
    x: client.transaction.queued >= 0,
    b: client.blocking.unblock ?? client.blocking.isPaused,
    t: client.tracking,
    R: client.tracking?.isRedirectBroken,
    B: client.tracking?.options.flags.has('bcast'),
    e: client.modes.noEvict,
    T: client.modes.noTouch,
  };
  return (
    Object.entries(flags)
      .map(([letter, isSet]) => (isSet ? letter : ''))
      .join('') || 'N'
  );
}

/** Returns the line of a client. Connections have no preallocated buffers, so the sizes of these are 0. */
export function describeClient(client: Client, nowMs: number): string {
  const seconds = (sinceMs: number): number => Math.floor((nowMs - sinceMs) / 1000);
  const { descriptor, inputBytes, outputBytes } = client.connection;
  const kinds = ['channel', 'pattern', 'shardChannel'] as const;
  const [sub, psub, ssub] = kinds.map((kind) => client.subscriptions?.count(kind) ?? 0);
  return [
    `id=${client.id} addr=${client.info.address} laddr=${client.info.localAddress} fd=${descriptor} name=${client.info.name}`,
    `age=${seconds(client.info.connectedAtMs)} idle=${seconds(client.lastCommandAtMs)} flags=${flagsOf(client)}`,
    `db=${client.database} sub=${sub} psub=${psub} ssub=${ssub}`,
    `multi=${client.transaction.queued} qbuf=${inputBytes} qbuf-free=0 argv-mem=0 multi-mem=${client.transaction.bytes}`,
    `rbs=0 rbp=0 obl=0 oll=${Math.sign(outputBytes)} omem=${outputBytes}`,
    `tot-mem=${inputBytes + client.transaction.bytes + outputBytes} events=${outputBytes > 0 ? 'rw' : 'r'}`,
    `cmd=${client.info.lastCommand} user=${Buffer.from(client.user?.name ?? 'default', 'latin1')} redir=${client.tracking?.options.redirect ?? -1} resp=${client.protocol}`,
    `lib-name=${client.info.library.name} lib-ver=${client.info.library.version}\n`,
  ].join(' ');
}

/** Parses an option with its value. Returns an error reply if they are invalid. */
function parseFilter(
  option: string,
  value: Buffer | undefined,
  { users }: ServerContext,
): ClientFilter | string {
  if (value === undefined) return SYNTAX_ERROR;
  const [text, word, number] = [excerpt(value), nameOf(value), Number(integerOf(value))];
  switch (option) {
    case 'ID':
      return number > 0 ? { id: number } : encode.error('ERR client-id should be greater than 0');
    case 'TYPE':
      return TYPES.includes(word)
        ? { type: word.replace('SLAVE', 'REPLICA') }
        : encode.error(`ERR Unknown client type '${text}'`);
    case 'ADDR':
      return { address: text };
    case 'LADDR':
      return { localAddress: text };
    case 'USER':
      return users.named(value.toString('latin1'))
        ? { user: value.toString('latin1') }
        : encode.error(`ERR No such user '${text}'`);
    case 'MAXAGE':
      return number > 0
        ? { olderThanMs: number * 1000 }
        : encode.error('ERR maxage should be greater than 0');
    case 'SKIPME':
      return word === 'YES' || word === 'NO' ? { skipsCaller: word === 'YES' } : SYNTAX_ERROR;
    default:
      return SYNTAX_ERROR;
  }
}

const describeClients = onEveryThread('describeClients', (server, filter: ClientFilter) =>
  matching(server, filter).map((client) => [client.id, describeClient(client, server.nowMs())] as const),
);

/** Runs `CLIENT LIST`. */
export const listClients: Run = async (argv, { protocol }, server) => {
  const option = nameOf(argv[2]);
  const ids = option === 'ID' && argv.length > 3 ? argv.slice(3).map(integerOf) : undefined;
  if (ids?.includes(undefined)) return encode.error('ERR Invalid client ID');
  const hasType = option === 'TYPE' && argv.length === 4;
  if (argv.length > 2 && ids === undefined && !hasType) return SYNTAX_ERROR;
  const filter = hasType ? parseFilter(option, argv[3], server) : {};
  if (typeof filter === 'string') return filter;
  const lines = new Map((await describeClients(server, filter)).flat().sort(([a], [b]) => a - b));
  const selected = ids === undefined ? lines.keys() : ids.map(Number);
  return encode.verbatim(Array.from(selected, (id) => lines.get(id)).join(''), protocol);
};

const kill = onEveryThread('killClients', (server, filter: ClientFilter, caller: number) => {
  const clients = matching(server, filter).filter(({ id }) => id !== caller || !filter.skipsCaller);
  for (const client of clients) client.kill(caller);
  return clients.map(({ id }) => id);
});

/** Runs `CLIENT KILL`. */
export const killClients: Run = async (argv, { id }, server) => {
  if (argv.length === 3) {
    const killed = await kill(server, { address: excerpt(argv[2]) }, id);
    return killed.flat().length > 0 ? encode.OK : encode.error('ERR No such client');
  }
  const filter: ClientFilter = { skipsCaller: true };
  for (let at = 2; at < argv.length; at += 2) {
    const parsed = parseFilter(nameOf(argv[at]), argv[at + 1], server);
    if (typeof parsed === 'string') return parsed;
    Object.assign(filter, parsed);
  }
  return encode.integer((await kill(server, filter, id)).flat().length);
};
