/** The subcommands of `ACL`. */

import { randomBytes, randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { logBug } from '../../base/bugs.ts';
import { REDACTED } from '../../base/errors.ts';
import { rename } from '../../platform/files.ts';
import { writePrivate } from '../../platform/private-files.ts';
import { removeLeftFiles } from '../../platform/temporary-files.ts';
import { array, bulk, error, integer, nil, OK, record, set } from '../../resp/codec/encode.ts';
import type { Client, ServerContext } from '../client.ts';
import {
  type CommandTable,
  excerpt,
  fitsArity,
  integerOf,
  NOT_INTEGER,
  wrongArity,
  wrongSubcommand,
} from '../command.ts';
import { CATALOG } from '../reference/catalog.ts';
import { descriptionOf } from '../reference/requests.ts';
import { Permissions } from '../users/permissions.ts';
import {
  CATEGORIES,
  describeSelector,
  describeUser,
  flagsOf,
  RuleError,
  SEPARATOR,
  type User,
} from '../users/rules.ts';
import { readUsers } from '../users/setup.ts';
import { describeDenial, disconnectDenied, shareUsers } from './gate.ts';
import { showLog } from './log.ts';

const PASSWORD_BITS_MAX = 4096;
const NO_FILE = error(
  'ERR This Redis instance is not configured to use an ACL file. Set resp.aclFile or --acl-file.',
);

const textsOf = (argv: readonly Buffer[]): string[] => argv.slice(2).map((word) => word.toString('latin1'));
const bytes = (text: string): string => bulk(Buffer.from(text, 'latin1'));
const sorted = ({ users }: ServerContext): User[] => users.all.toSorted((a, b) => (a.name < b.name ? -1 : 1));

async function setUser(argv: readonly Buffer[], client: Client, server: ServerContext): Promise<string> {
  const [name = '', ...rules] = textsOf(argv);
  if (name === '' || SEPARATOR.test(name))
    return error("ERR Usernames can't contain spaces or null characters");
  try {
    server.users.set(name, rules);
  } catch (thrown) {
    if (!(thrown instanceof RuleError)) throw thrown;
    const rule = excerpt(argv[3 + thrown.at]);
    // Any other rule may be or contain a password.
    const shown = /^([-+~&]|%\w*~)[^\s<>]*$/.test(rule) ? rule : REDACTED;
    return error(`ERR Error in ACL SETUSER modifier '${shown}': ${thrown.message}`);
  }
  await disconnectDenied(server, client.id);
  await shareUsers(server, 'set');
  return OK;
}

async function deleteUsers(argv: readonly Buffer[], client: Client, server: ServerContext): Promise<string> {
  const names = new Set(textsOf(argv));
  if (names.has('default')) return error("ERR The 'default' user cannot be removed");
  let count = 0;
  server.users.update((users) => {
    const remaining = users.filter(({ name }) => !names.has(name));
    count = users.length - remaining.length;
    return remaining;
  });
  await disconnectDenied(server, client.id);
  await shareUsers(server, 'set');
  return integer(count);
}

function getUser(argv: readonly Buffer[], { protocol }: Client, { users }: ServerContext): string {
  const user = users.named(textsOf(argv)[0] ?? '');
  if (user === undefined) return nil(protocol);
  const [root, ...others] = user.selectors.map(describeSelector).map(({ commands, keys, channels }) => ({
    commands: bytes(commands),
    keys: bytes(keys),
    channels: bytes(channels),
  }));
  const selectors = array(others.map((selector) => record(selector, protocol)));
  const flags = set(flagsOf(user).map(bulk), protocol);
  return record({ flags, passwords: array(user.hashes.map(bulk)), ...root, selectors }, protocol);
}

function categories(argv: readonly Buffer[]): string {
  if (argv.length > 3) return wrongSubcommand(argv);
  if (argv.length === 2) return array([...CATEGORIES].map((name) => bulk(name.slice(1))));
  const category = `@${excerpt(argv[2]).toLowerCase()}`;
  if (!CATEGORIES.has(category)) return error(`ERR Unknown category '${excerpt(argv[2])}'`);
  const commands = [...CATALOG.values()].filter((command) => command.categories.includes(category));
  return array(commands.map(({ name }) => bulk(name)));
}

function dryRun([, , name, ...argv]: readonly Buffer[], _: Client, { users }: ServerContext): string {
  const user = users.named(name?.toString('latin1') ?? '');
  const command = descriptionOf(argv);
  if (user === undefined) return error(`ERR User '${excerpt(name)}' not found`);
  if (command === undefined) return error(`ERR Command '${excerpt(argv[0])}' not found`);
  if (!fitsArity(command.arity, argv.length)) return wrongArity(command.name);
  const denial = Permissions.of(user).denialOf(argv);
  return denial === undefined ? OK : bulk(describeDenial(denial, user.name));
}

function generatePassword(argv: readonly Buffer[]): string {
  if (argv.length > 3) return wrongSubcommand(argv);
  const bits = argv.length === 2 ? 256 : integerOf(argv[2]);
  if (bits === undefined) return error(NOT_INTEGER);
  if (bits < 1 || bits > PASSWORD_BITS_MAX) {
    return error(`ERR ACL GENPASS argument must be the number of bits, from 1 to ${PASSWORD_BITS_MAX}`);
  }
  const digits = Math.ceil(Number(bits) / 4);
  return bulk(randomBytes(digits).toString('hex').slice(0, digits));
}

async function load(_: readonly Buffer[], client: Client, server: ServerContext): Promise<string> {
  const { file, passwordHash } = server.users.setup;
  if (file === undefined) return NO_FILE;
  const loaded = await readUsers(file, passwordHash);
  server.users.replace(() => loaded);
  await disconnectDenied(server, client.id);
  await shareUsers(server, 'load');
  return OK;
}

async function save(_: readonly Buffer[], __: Client, server: ServerContext): Promise<string> {
  const { file } = server.users.setup;
  if (file === undefined) return NO_FILE;
  const temporary = `${file}.${randomUUID()}.tmp`;
  const text = `${sorted(server).map(describeUser).join('\n')}\n`;
  // A process that was killed during a save has left a file with the hashes of passwords.
  const isTemporary = (name: string) => name.replace(/\.[\da-f-]{36}\.tmp$/, '/') === `${basename(file)}/`;
  await removeLeftFiles(dirname(file), isTemporary).catch(logBug);
  try {
    await writePrivate(temporary, Buffer.from(text, 'latin1'));
    await rename(temporary, file);
    await shareUsers(server, 'save');
    return OK;
  } finally {
    await rm(temporary, { force: true });
  }
}

export const ACL: CommandTable = {
  CAT: categories,
  DELUSER: deleteUsers,
  DRYRUN: dryRun,
  GENPASS: generatePassword,
  GETUSER: getUser,
  LIST: (_, __, server) => array(sorted(server).map(describeUser).map(bytes)),
  LOAD: load,
  LOG: showLog,
  SAVE: save,
  SETUSER: setUser,
  USERS: (_, __, server) => array(sorted(server).map(({ name }) => bytes(name))),
  WHOAMI: (_, { user }) => bytes(user?.name ?? 'default'),
};
