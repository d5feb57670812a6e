import * as encode from '../../resp/codec/encode.js';
import { BAD_CLIENT_NAME, type Client, clientName, type ServerContext, type UnblockKind } from '../client.js';
import { describeClient, killClients, listClients } from '../client-list.js';
import {
  type CommandTable,
  integerOf,
  NOT_INTEGER,
  nameOf,
  SYNTAX_ERROR,
  wrongSubcommand,
} from '../command.js';
import { onEveryThread } from '../threads.js';
import { pause, unpause } from './pause.js';
import { getRedirect, setCaching, setTracking, trackingInfo } from './tracking-commands.js';

function setName([, , argument]: readonly Buffer[], client: Client): string {
  const name = clientName(argument ?? Buffer.alloc(0));
  if (name === undefined) return encode.error(BAD_CLIENT_NAME);
  client.info.name = name;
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
  if (name === 'lib-name') client.info.library.name = text;
  else client.info.library.version = text;
  return encode.OK;
}

const unblockClient = onEveryThread('unblockClient', ({ clients }, id: number, kind: UnblockKind) => {
  const waiting = clients.get(id)?.blocking.unblock;
  waiting?.(kind);
  return waiting !== undefined;
});

async function unblock(argv: readonly Buffer[], _: Client, server: ServerContext): Promise<string> {
  const [, , id, kind] = argv;
  if (argv.length > 4) return wrongSubcommand(argv);
  const how = kind === undefined ? 'TIMEOUT' : nameOf(kind);
  if (how !== 'TIMEOUT' && how !== 'ERROR') {
    return encode.error('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  const number = integerOf(id);
  if (number === undefined) return encode.error(NOT_INTEGER);
  const found = await unblockClient(server, Number(number), how);
  return encode.integer(found.includes(true) ? 1 : 0);
}

/** The supervisor omits the replies, including this one. */
function setReplies([, , argument]: readonly Buffer[], client: Client): string {
  const mode = nameOf(argument);
  if (mode !== 'ON' && mode !== 'OFF' && mode !== 'SKIP') return SYNTAX_ERROR;
  if (mode !== 'SKIP' || client.modes.replies !== 'OFF') client.modes.replies = mode;
  return encode.OK;
}

function setFlag([, , argument]: readonly Buffer[], client: Client, flag: 'noEvict' | 'noTouch'): string {
  const mode = nameOf(argument);
  if (mode !== 'ON' && mode !== 'OFF') return SYNTAX_ERROR;
  client.modes[flag] = mode === 'ON';
  return encode.OK;
}

/** The subcommands of `CLIENT`, which show and manage the connections of this process. */
export const CLIENT: CommandTable = {
  ID: (_, client) => encode.integer(client.id),
  GETNAME: (_, { info: { name }, protocol }) => (name === '' ? encode.nil(protocol) : encode.bulk(name)),
  SETNAME: setName,
  TRACKING: setTracking,
  CACHING: setCaching,
  GETREDIR: getRedirect,
  TRACKINGINFO: trackingInfo,
  SETINFO: setInfo,
  INFO: (_, client, { nowMs }) => encode.verbatim(describeClient(client, nowMs()), client.protocol),
  LIST: listClients,
  KILL: killClients,
  PAUSE: pause,
  UNPAUSE: unpause,
  REPLY: setReplies,
  'NO-EVICT': (argv, client) => setFlag(argv, client, 'noEvict'),
  'NO-TOUCH': (argv, client) => setFlag(argv, client, 'noTouch'),
  UNBLOCK: unblock,
};
