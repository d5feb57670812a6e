/** Creates the users from the options of a store and from an ACL file. */

import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { messageOf } from '../../base/kinds.ts';
import { visible } from '../../base/printable.ts';
import { decodeTextFile } from '../../base/text-input.ts';
import { native } from '../../native/addon.ts';
import type { CheckedRespOptions } from '../../options/resp.ts';
import { readConfigFile } from '../../platform/files.ts';
import { type ValueMemory, valueMemory } from '../shared/shared-value.ts';
import { hashOf, newUser, RuleError, SEPARATOR, type User, withRules, wordsOf } from './rules.ts';

/** Size of all users as JSON. */
const STATE_BYTES_MAX = 4 * 1024 * 1024;
/** A rule that adds or removes a password. */
const PASSWORD = /(?<=[\t ])[<>][^\t-\r ]*/g;
const COMMAND_RULE = /^[+-]@?[a-z][a-z.|_-]*$/i;
const EVERYTHING = ['on', 'nopass', '~*', '&*', '+@all'];

type Access = CheckedRespOptions['access'];

/** Everything about users that commands can change. */
export interface AclState {
  readonly users: readonly User[];
  readonly protectedMode: boolean;
  readonly logEntriesMax: number;
}

/** Plain data that the servers of both threads receive. It contains no password. */
export interface AclSetup {
  readonly initial: AclState;
  readonly file: string | undefined;
  /** When `initial` was read from `file`, on the lease clock. */
  readonly readAtMs?: number;
  /** The digest of `resp.password`. */
  readonly passwordHash: string | undefined;
  readonly stateMemory: ValueMemory;
}

const bytesOf = (text: string): string => Buffer.from(text).toString('latin1');

/** Misuse in `open()`. It has a code, because `ACL LOAD` and a promotion read the file later, and expect mistakes in it. */
class InvalidUserError extends TypeError {
  readonly code = 'ERR_INVALID_ARG_VALUE';
}

/** Ends the error for an invalid word. Only a rule for a command is quoted, because another word may be a password. */
function hintFor(word: string): string {
  if (COMMAND_RULE.test(word)) return ` (${word})`;
  const hidden = [...Buffer.from(word, 'latin1').toString()].find(
    (character) => visible(character) !== character,
  );
  return hidden === undefined ? '' : ` (found the invisible character ${visible(hidden)})`;
}

/** `place` names the option or the line in errors. */
function parseUser(place: string, name: string, words: readonly string[]): User {
  if (name === '' || SEPARATOR.test(name))
    throw new InvalidUserError(`${place}: a user needs a name without spaces`);
  try {
    return withRules(newUser(name), words);
  } catch (error) {
    if (!(error instanceof RuleError)) throw error;
    throw new InvalidUserError(
      `${place}, rule ${error.at + 1}: ${error.message}${hintFor(words[error.at] ?? '')}`,
    );
  }
}

/** Adds the `default` user if missing. Without a password it is disabled, so clients must log in as another user. */
function withDefault(users: readonly User[], passwordHash: string | undefined): User[] {
  const given = users.find(({ name }) => name === 'default');
  const base = given ?? withRules(newUser('default'), passwordHash ? EVERYTHING : []);
  const others = users.filter((user) => user !== given);
  return [withRules(base, passwordHash ? ['resetpass', `#${passwordHash}`] : []), ...others];
}

/**
 * Reads an ACL file of Redis.
 *
 * @throws TypeError for an invalid line. HoldfastError `IO` if the file cannot be read.
 */
export async function readUsers(file: string, passwordHash: string | undefined): Promise<User[]> {
  const bytes = await readConfigFile(file).catch((cause) => {
    rethrowBug(cause);
    throw new HoldfastError('IO', `cannot read the ACL file: ${messageOf(cause)}`, { cause });
  });
  const text = bytes.toString('latin1').replace(/^\xef\xbb\xbf/, '');
  // `ACL SAVE` writes names and patterns as binary. A password in another encoding would differ from the one that clients send.
  const passwords = text.replaceAll(/(?<=^|\r)[\t ]*#.*/gm, '').match(PASSWORD) ?? [];
  decodeTextFile(Buffer.from(text.includes('\0') ? text : passwords.join(' '), 'latin1'), file);
  const users = new Map<string, User>();
  text.split(/\r*\n|\r/).forEach((line, at) => {
    const [keyword = '#', name = '', ...words] = wordsOf(line);
    const place = `${file}:${at + 1}`;
    if (keyword.startsWith('#')) return;
    if (keyword !== 'user')
      throw new InvalidUserError(`${place}: a line must start with "user"${hintFor(keyword)}`);
    if (users.has(name)) throw new InvalidUserError(`${place}: an earlier line has the same user`);
    users.set(name, parseUser(place, name, words));
  });
  return withDefault([...users.values()], passwordHash);
}

/** Returns the setup of a store without passwords. */
export function openSetup(): AclSetup {
  return {
    initial: { users: [withRules(newUser('default'), EVERYTHING)], protectedMode: true, logEntriesMax: 128 },
    file: undefined,
    passwordHash: undefined,
    stateMemory: valueMemory(STATE_BYTES_MAX),
  };
}

/** Returns the setup for a password and for users with their rules. Throws a `TypeError` for an invalid rule. */
export function setupWith({ password, users }: Pick<Access, 'password' | 'users'>, option: string): AclSetup {
  const setup = openSetup();
  if (password === undefined && users === undefined) return setup;
  const passwordHash = password && hashOf(bytesOf(password));
  const given = Object.entries(users ?? {}).map(([name, rules]) =>
    parseUser(`${option}.${wordsOf(name)[0] ?? ''}`, bytesOf(name), wordsOf(bytesOf(rules))),
  );
  return { ...setup, passwordHash, initial: { ...setup.initial, users: withDefault(given, passwordHash) } };
}

/** Returns the setup for the option `resp`. Rejects like {@link readUsers}. */
export async function setupOf(options: Access): Promise<AclSetup> {
  const { aclFile: file, protectedMode } = options;
  const setup = setupWith(options, 'resp.users');
  const readAtMs = native.boottimeMs();
  const users = file === undefined ? setup.initial.users : await readUsers(file, setup.passwordHash);
  return { ...setup, file, readAtMs, initial: { ...setup.initial, users, protectedMode } };
}
