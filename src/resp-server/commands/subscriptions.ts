/** `SUBSCRIBE` and its relatives. `PUBLISH` and `PUBSUB` are commands of the store. */

import { limits } from '../../base/limits.ts';
import { clearTimeout, setTimeout } from '../../base/timers.ts';
import { TOO_MANY_SUBSCRIPTIONS } from '../../commands/feeds/sources.ts';
import { Topic } from '../../native/addon.ts';
import * as encode from '../../resp/codec/encode.ts';
import { lateRefusal } from '../acl/gate.ts';
import type { Client, ServerContext } from '../client.ts';
import type { Run } from '../command.ts';
import { type Kind, Subscriptions } from '../subscriptions.ts';
import { withOwnEvents } from '../topology/per-node.ts';

/** The first letter of the commands for each kind of subscription. */
const PREFIXES = { channel: '', pattern: 'p', shardChannel: 's' } as const;

/** For a light client this is an ordinary reply, so that its only pushes are messages. */
function confirmation(
  { protocol, subscriptions }: Client,
  kind: Kind,
  action: string,
  name?: Buffer,
): string {
  const counted: Kind[] = kind === 'shardChannel' ? [kind] : ['channel', 'pattern'];
  const count = counted.reduce((sum, other) => sum + (subscriptions?.count(other) ?? 0), 0);
  const subject = name === undefined ? encode.nil(protocol) : encode.bulk(name);
  return encode.push([encode.bulk(PREFIXES[kind] + action), subject, encode.integer(count)], protocol);
}

/** Returns the subscriptions of a client, and creates them if it has none. */
export function subscriptionsOf(client: Client, server: ServerContext): Subscriptions {
  client.subscriptions ??= new Subscriptions(client, server, withOwnEvents);
  return client.subscriptions;
}

function subscribe(
  kind: Kind,
  [, ...names]: readonly Buffer[],
  client: Client,
  server: ServerContext,
): string {
  // A transaction can end after its connection.
  if (!server.clients.has(client.id)) return '';
  const subscriptions = subscriptionsOf(client, server);
  const replies = names.map((name) => {
    if (!subscriptions.inbox.subscriber.subscribe(Topic[kind], name))
      return encode.error(TOO_MANY_SUBSCRIPTIONS);
    subscriptions.names[kind].add(name.toString('latin1'));
    return confirmation(client, kind, 'subscribe', name);
  });
  subscriptions.closeIfEmpty();
  return replies.join('');
}

function unsubscribe(kind: Kind, [, ...given]: readonly Buffer[], client: Client): string {
  const { subscriptions } = client;
  const all = () => Array.from(subscriptions?.names[kind] ?? [], (name) => Buffer.from(name, 'latin1'));
  const replies = (given.length > 0 ? given : all()).map((name) => {
    subscriptions?.remove(kind, name);
    return confirmation(client, kind, 'unsubscribe', name);
  });
  // No message may follow the confirmation.
  subscriptions?.inbox.flush();
  subscriptions?.closeIfEmpty();
  return replies.join('') || confirmation(client, kind, 'unsubscribe');
}

/**
 * Changes the subscriptions immediately, but replies only when the other processes know. Otherwise a client could ask one
 * of them to publish a reply, and that process would conclude from a count of 0 that nobody listens.
 */
function confirmed(change: typeof subscribe, kind: Kind): Run {
  return (argv, client, server) => {
    const reply = change(kind, argv, client, server);
    return server.confirmSubscribers?.()?.then(() => reply) ?? reply;
  };
}

/** The commands that change subscriptions. */
export const SUBSCRIPTION_COMMANDS = new Map([
  ['SUBSCRIBE', confirmed(subscribe, 'channel')],
  ['PSUBSCRIBE', confirmed(subscribe, 'pattern')],
  ['SSUBSCRIBE', confirmed(subscribe, 'shardChannel')],
  ['UNSUBSCRIBE', confirmed(unsubscribe, 'channel')],
  ['PUNSUBSCRIBE', confirmed(unsubscribe, 'pattern')],
  ['SUNSUBSCRIBE', confirmed(unsubscribe, 'shardChannel')],
]);

/**
 * Returns the reply for a subscriber in RESP2, where other replies could be mistaken for messages. Returns
 * `undefined` if the request runs as usual.
 */
export function subscriberReply(name: string, argv: readonly Buffer[]): string | undefined {
  if (name === 'PING' && argv.length <= 2)
    return encode.array([encode.bulk('pong'), encode.bulk(argv[1] ?? '')]);
  if (SUBSCRIPTION_COMMANDS.has(name) || ['PING', 'QUIT', 'RESET'].includes(name)) return undefined;
  const allowed = 'only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context';
  return encode.error(`ERR Can't execute '${name.toLowerCase()}': ${allowed}`);
}

/** `HOLDFAST.CHANGES pattern [position]`, for light clients. Returns a page, after a short wait if it is empty. */
export const changesPage: Run = async (argv, client, server) => {
  const [, pattern = Buffer.alloc(0), after] = argv;
  const reader = server.distribution.changesReader(client, server);
  const timer = setTimeout(() => reader.wake(), limits.respChangesWaitMs);
  const read = async () => {
    const page = await reader.wholePage(pattern, after?.toString('latin1'));
    return lateRefusal(argv, client, server) ?? page.toString('latin1');
  };
  try {
    const page = await read();
    if (after === undefined || !page.startsWith('*1\r')) return page;
    await reader.wait();
    return await read();
  } finally {
    clearTimeout(timer);
    reader.close();
  }
};
