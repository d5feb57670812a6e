/** `HELLO`, which selects the protocol of the connection: 2, 3, or 0 for light clients. */

import { REDACTED } from '../../base/errors.ts';
import type { ReplyEncoding } from '../../native/addon.ts';
import * as encode from '../../resp/codec/encode.ts';
import { logIn } from '../acl/gate.ts';
import { BAD_CLIENT_NAME, type Client, clientName, type ServerContext } from '../client.ts';
import { excerpt, type Run } from '../command.ts';
import { REDIS_VERSION, roleOf } from './info.ts';

const PROTOCOLS: readonly ReplyEncoding[] = [0, 2, 3];

interface HelloOptions {
  readonly protocol: ReplyEncoding;
  readonly name: string | undefined;
  readonly credentials: readonly Buffer[] | undefined;
}

/** Runs `HELLO`. The reply already uses the new protocol. An error changes nothing. */
export const hello: Run = (argv, client, server) => {
  const options = parseHello(argv, client, server);
  if (typeof options === 'string') return encode.error(options);
  const refusal = options.credentials && logIn(options.credentials, client, server);
  if (refusal !== undefined) return refusal;
  if (server.users.permissionsOf(client) === undefined) {
    return encode.error(
      'NOAUTH HELLO must be called with the client already authenticated, or with a user and a password',
    );
  }
  client.protocol = options.protocol;
  if (options.protocol === 0) client.cluster.isEnabled = false;
  client.info.name = options.name ?? client.info.name;
  return describe(client, server);
};

async function describe({ id, protocol, cluster }: Client, server: ServerContext): Promise<string> {
  const { master } = roleOf(server, await server.status());
  const fields = {
    server: encode.bulk('redis'),
    version: encode.bulk(REDIS_VERSION),
    proto: encode.integer(protocol),
    id: encode.integer(id),
    mode: encode.bulk(cluster.isEnabled ? 'cluster' : 'standalone'),
    role: encode.bulk(master ? 'master' : 'replica'),
    modules: encode.array([]),
  };
  return encode.record(fields, protocol);
}

/** Parses the arguments. Returns the text of the error if they are invalid. */
function parseHello(
  [, version, ...options]: readonly Buffer[],
  client: Client,
  { users }: ServerContext,
): HelloOptions | string {
  const text = version?.toString('latin1') ?? String(client.protocol);
  if (!/^-?\d{1,18}$/.test(text)) return 'ERR Protocol version is not an integer or out of range';
  const protocol = PROTOCOLS.find((known) => String(known) === text);
  if (protocol === undefined) return 'NOPROTO unsupported protocol version';
  let name: string | undefined;
  let credentials: Buffer[] | undefined;
  for (let i = 0; i < options.length;) {
    const option = options[i]?.toString('latin1').toUpperCase() ?? '';
    const left = options.length - i - 1;
    if (option === 'AUTH' && left >= 2) {
      credentials = options.slice(i + 1, i + 3);
      i += 3;
    } else if (option === 'SETNAME' && left >= 1) {
      name = clientName(options[i + 1] ?? Buffer.alloc(0));
      if (name === undefined) return BAD_CLIENT_NAME;
      i += 2;
    } else {
      return `ERR Syntax error in HELLO option '${users.hasPasswords ? REDACTED : excerpt(options[i])}'`;
    }
  }
  return { protocol, name, credentials };
}
