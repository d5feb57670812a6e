import * as encode from '../../resp/codec/encode.ts';
import { BAD_CLIENT_NAME, type Client, clientName } from '../client.ts';
import { describeClient, killClients, listClients, unblockClient } from '../client-list.ts';
import { type CommandTable, nameOf, SYNTAX_ERROR } from '../command.ts';
import { pause, unpause } from './pause.ts';
import { getRedirect, setCaching, setTracking, trackingInfo } from './tracking-commands.ts';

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

/** The subcommands of `CLIENT`, which show and manage connections. */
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
  UNBLOCK: unblockClient,
};
