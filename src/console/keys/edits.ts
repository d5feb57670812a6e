/** The request `edit`. Each change is one command of a Redis client, so the ACL applies. */
import { HoldfastError } from '../../errors.js';
import type { Argument } from '../../native/addon.js';
import type { Connection } from '../connection.js';
import type { Input } from '../input.js';
import type { Edit } from '../protocol.js';
import { missingKey } from './source.js';

const ENTRY_WORDS_MAX = 2_000;

/** For each action: the command, and its arguments after the key. */
const COMMANDS: Readonly<Record<Edit['action'], (input: Input) => readonly [string, ...Argument[]]>> = {
  delete: () => ['UNLINK'],
  rename: (input) => ['RENAMENX', input.bytes('to')],
  // A time of 0 would delete the key.
  expire: (input) => (input.has('ttlMs') ? ['PEXPIRE', input.whole('ttlMs', 1)] : ['PERSIST']),
  setString: (input) => ['SET', input.bytes('value'), 'KEEPTTL'],
  setField: (input) => ['HSET', input.bytes('field'), input.bytes('value')],
  deleteField: (input) => ['HDEL', input.bytes('field')],
  setItem: (input) => ['LSET', input.whole('index'), input.bytes('value')],
  pushItem: (input) => ['RPUSH', input.bytes('value')],
  deleteItem: (input) => ['LREM', 1, input.bytes('value')],
  addMember: (input) => ['SADD', input.bytes('member')],
  deleteMember: (input) => ['SREM', input.bytes('member')],
  setScore: (input) => ['ZADD', input.bytes('score'), input.bytes('member')],
  deleteScored: (input) => ['ZREM', input.bytes('member')],
  addEntry: (input) => ['XADD', '*', ...input.list('fields', ENTRY_WORDS_MAX)],
  deleteEntry: (input) => ['XDEL', input.bytes('id')],
};

export const EDIT_ACTIONS = Object.keys(COMMANDS) as Edit['action'][];

export async function edit(input: Input, connection: Connection): Promise<void> {
  const [command, ...rest] = COMMANDS[input.oneOf('action', EDIT_ACTIONS)](input);
  const key = input.bytes('key');
  await connection.select(input.db);
  const reply = await connection.call(command, key, ...rest);
  if (reply === 0 && command === 'RENAMENX') throw new HoldfastError('ERR', 'a key with the new name exists');
  if (reply === 0 && command === 'PEXPIRE') throw missingKey();
}
