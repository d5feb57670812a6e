/** Logs clients in, and refuses the requests that their users may not run. */

import { REDACTED } from '../../base/errors.ts';
import { within } from '../../base/wait.ts';
import type { Denial } from '../../native/addon.ts';
import * as encode from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import { excerpt, nameOf, SYNTAX_ERROR } from '../command.ts';
import type { Gate } from '../gate.ts';
import { descriptionOf } from '../reference/requests.ts';
import { onEveryThread } from '../threads.ts';
import type { Permissions } from '../users/permissions.ts';
import type { UsersChange } from '../users/shared-users.ts';
import { TRUSTED } from '../users/users.ts';
import { logDenial } from './log.ts';

/** How long a busy application can delay the reply to a change of users. It shares the change afterwards. */
const SHARE_MS = 2_000;

const NO_AUTH = encode.error('NOAUTH Authentication required.');
/** The reply to a client beyond loopback in protected mode. */
export const PROTECTED = encode.error(
  'DENIED holdfast is running in protected mode, because the default user has no password. It only serves clients ' +
    'on the loopback interface. Set a password, require client certificates, or set the insecure option.',
);

/** The request that a client needs for as long as it tracks keys. */
export const TRACKING_REQUEST = ['CLIENT', 'TRACKING', 'ON'].map((word) => Buffer.from(word));

const SUBSCRIBING = [
  ['channel', 'SUBSCRIBE'],
  ['pattern', 'PSUBSCRIBE'],
  ['shardChannel', 'SSUBSCRIBE'],
] as const;

/** Returns the text of a denial, without a code. */
export function describeDenial([reason, object]: Denial, user: string): string {
  if (reason === 'lookup') return `${object} option of SORT denied due to insufficient ACL permissions.`;
  const action = reason === 'command' ? 'run' : 'access';
  return `User ${Buffer.from(user, 'latin1')} has no permissions to ${action} the '${object}' ${reason}`;
}

/** Logs a denial, and returns the error reply. As in Redis, it names no key and no channel. */
function refuse(denial: Denial, client: Client, server: ServerContext): string {
  const [reason] = denial;
  logDenial(denial, client, server);
  if (reason === 'key' || reason === 'channel')
    return encode.error(`NOPERM No permissions to access a ${reason}`);
  return encode.error(
    `${reason === 'lookup' ? 'ERR' : 'NOPERM'} ${describeDenial(denial, client.user?.name ?? '')}`,
  );
}

export const ACL_GATE = {
  isOpen: (client, { users }) => users.permissionsOf(client)?.isUnrestricted === true,
  refusalOf({ name, argv, queued }, client, server) {
    const command = descriptionOf(argv, name);
    const permissions = server.users.permissionsOf(client);
    if (permissions === undefined && client.origin.isRemote && server.users.isProtected) return PROTECTED;
    if (permissions === undefined) return command?.flags.includes('no_auth') ? undefined : NO_AUTH;
    client.info.lastCommand = command?.name ?? 'NULL';
    // The permissions may have changed since the requests were queued.
    for (const request of name === 'EXEC' ? [argv, ...queued] : [argv]) {
      const denial = permissions.denialOf(request);
      if (denial !== undefined) return refuse(denial, client, server);
    }
    return name === 'HOLDFAST.CHANGES' ? prefixRefusal(argv, argv.slice(1, 2), client, server) : undefined;
  },
} satisfies Gate;

/** Checks a request again that has passed the gate earlier, and takes effect now. Returns an error reply if it is denied. */
export function lateRefusal(
  argv: readonly Buffer[],
  client: Client,
  server: ServerContext,
): string | undefined {
  if (ACL_GATE.isOpen(client, server)) return undefined;
  return ACL_GATE.refusalOf({ name: nameOf(argv[0]), argv, queued: [] }, client, server);
}

/** Whether a request can change the permissions of the client that sends it. */
export function changesOwnUser(argv: readonly Buffer[], { user }: Client): boolean {
  const isOwn = (name: Buffer) => user !== TRUSTED && name.toString('latin1') === user?.name;
  switch (descriptionOf(argv)?.name) {
    case 'auth':
    case 'acl|load':
      return true;
    case 'hello':
      return argv.some((word) => nameOf(word) === 'AUTH');
    case 'acl|setuser':
      return argv.slice(2, 3).some(isOwn);
    case 'acl|deluser':
      return argv.slice(2).some(isOwn);
    default:
      return false;
  }
}

/** Returns an error reply unless one selector allows `request`, and to read all keys that start with one of the prefixes. */
export function prefixRefusal(
  request: readonly Buffer[],
  prefixes: readonly Buffer[],
  client: Client,
  server: ServerContext,
): string | undefined {
  const grants = server.users.permissionsOf(client)?.grantsOf(request) ?? [];
  if (grants.some(({ readsPrefix }) => prefixes.every(readsPrefix))) return undefined;
  const denied = prefixes.find((prefix) => !grants[0]?.readsPrefix(prefix));
  return refuse(['key', excerpt(denied)], client, server);
}

/** Changes the user of a client. Returns an error reply if the credentials are wrong. */
export function logIn(
  credentials: readonly Buffer[],
  client: Client,
  server: ServerContext,
): string | undefined {
  const [password = '', name = 'default'] = credentials.map((word) => word.toString('latin1')).reverse();
  const user = server.users.verify(name, password);
  const previous = client.user;
  // An in-process client with a wrong password must not keep more permissions than the right one would grant.
  if (user !== undefined || client.user === TRUSTED) client.user = user;
  // `mayStay` visits each subscription, so a flood of logins that change nothing must not repeat it.
  if (client.user !== previous && isReceiving(client) && !mayStay(client, server)) client.kill(client.id);
  if (user !== undefined) return undefined;
  // An unknown name may be a password in the wrong place.
  logDenial(['auth', client.info.lastCommand.toUpperCase()], client, server, {
    user: server.users.named(name)?.name ?? REDACTED,
  });
  return encode.error('WRONGPASS invalid username-password pair or user is disabled.');
}

/** Runs `AUTH`. */
export function auth([, ...credentials]: readonly Buffer[], client: Client, server: ServerContext): string {
  if (credentials.length > 2) return SYNTAX_ERROR;
  if (credentials.length === 1 && server.users.named('default')?.acceptsAnyPassword) {
    const reason = 'called without any password configured for the default user';
    return encode.error(`ERR AUTH <password> ${reason}. Are you sure your configuration is correct?`);
  }
  return logIn(credentials, client, server) ?? encode.OK;
}

/** Whether the server sends a client anything without a further request. */
function isReceiving({ subscriptions, monitor, blocking, tracking, replica }: Client): boolean {
  return (subscriptions ?? monitor.stop ?? tracking ?? replica) !== undefined || blocking.requests.size > 0;
}

/** Whether a client may still receive what it waits for. */
function mayContinue(
  { subscriptions, monitor, blocking, tracking, replica }: Client,
  permissions: Permissions,
): boolean {
  if (replica && ['PSYNC', 'SYNC'].every((name) => permissions.denialOf([Buffer.from(name)]))) return false;
  const requests = [...blocking.requests, ...(monitor.stop ? [[Buffer.from('MONITOR')]] : [])];
  for (const [kind, command] of SUBSCRIBING) {
    for (const name of subscriptions?.names[kind] ?? [])
      requests.push([Buffer.from(command), Buffer.from(name, 'latin1')]);
  }
  if (tracking) requests.push(TRACKING_REQUEST);
  const grants = tracking ? permissions.grantsOf(TRACKING_REQUEST) : [];
  const prefixes = tracking?.options.prefixes ?? [];
  return (
    requests.every((argv) => !permissions.denialOf(argv)) &&
    prefixes.every((prefix) => grants.some((grant) => grant.readsPrefix(prefix)))
  );
}

function mayStay(client: Client, { users }: ServerContext): boolean {
  const permissions = users.permissionsOf(client);
  // A client can lose its user while it still receives something, for example an in-process subscriber that sends a
  // wrong password. It has no permissions left. Other clients without a user may still log in.
  return permissions ? mayContinue(client, permissions) : !client.user && !isReceiving(client);
}

/** After a change of users, disconnects the clients that have lost their user or a permission that they are using. */
export const disconnectDenied = onEveryThread('disconnectDenied', (server, caller: number) => {
  for (const client of server.clients.values()) if (!mayStay(client, server)) client.kill(caller);
});

const shareOnApplicationThread = onEveryThread(
  'shareUsers',
  (server, change: UsersChange) => server.shareUsers?.(change),
  (server) => server.shareUsers === undefined && Boolean(server.settings.get('dir')),
);

/** Sends a change of users to the other processes that share the directory. */
export async function shareUsers(server: ServerContext, change: UsersChange): Promise<void> {
  await within(shareOnApplicationThread(server, change), SHARE_MS);
}
