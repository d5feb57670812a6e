/** The request `edit`. Each change is one command of a Redis client, so the ACL applies. */
import { HoldfastError } from '../../base/errors.ts';
import type { Argument, ReplyValue } from '../../native/addon.ts';
import { bufferOf, type Connection, isDenial, isUnknownCommand, itemsOf } from '../connection.ts';
import { badRequest, type Input } from '../input.ts';
import type { Edit } from '../protocol.ts';
import { fieldTtlsMs } from './metadata.ts';
import { missingKey } from './source.ts';

const ENTRY_WORDS_MAX = 2_000;
/** A write to any element of the key cancels a conditional edit, which is then tried again. */
const ATTEMPTS_MAX = 10;

/** A command, and its arguments after the key. */
type Words = readonly [string, ...Argument[]];

const COMMANDS: Readonly<Record<Edit['action'], (input: Input) => Words>> = {
  delete: () => ['UNLINK'],
  rename: (input) => ['RENAMENX', input.bytes('to')],
  // A time of 0 would delete the key.
  expire: (input) => (input.has('ttlMs') ? ['PEXPIRE', input.whole('ttlMs', 1)] : ['PERSIST']),
  setString: (input) => ['SET', input.bytes('value'), 'KEEPTTL'],
  setField: (input) => ['HSETEX', 'KEEPTTL', 'FIELDS', 1, input.bytes('field'), input.bytes('value')],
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

/** For the actions that replace something: the command that reads it. */
const REPLACED: Readonly<Partial<Record<Edit['action'], (input: Input) => Words>>> = {
  setString: () => ['GET'],
  setField: (input) => ['HGET', input.bytes('field')],
  setItem: (input) => ['LINDEX', input.whole('index')],
  setScore: (input) => ['ZSCORE', input.bytes('member')],
};

export const EDIT_ACTIONS = Object.keys(COMMANDS) as Edit['action'][];

/** A read, what it must return for the edit to run, and the message if it returns something else. */
interface Condition {
  readonly read: Words;
  holds(reply: ReplyValue): boolean;
  readonly refusal: string;
}

function conditionOf(input: Input, action: Edit['action']): Condition | undefined {
  const absent = input.has('absent') ? input.oneOf('absent', ['key', 'element']) : undefined;
  if (absent === 'key')
    return { read: ['EXISTS'], holds: (count) => count === 0, refusal: 'a key with this name exists' };
  if (absent === undefined && !input.has('old')) return undefined;
  const read = REPLACED[action]?.(input);
  if (read === undefined) throw badRequest(`${action} replaces nothing`);
  if (absent !== undefined)
    return { read, holds: (reply) => reply === null, refusal: 'an element with this name exists' };
  const old = input.bytes('old');
  // One score has several spellings.
  const isSameScore = (reply: ReplyValue) =>
    action === 'setScore' && Number(String(reply)) === Number(String(old));
  return {
    read,
    holds: (reply) => reply !== null && (old.equals(bufferOf(reply)) || isSameScore(reply)),
    refusal: 'the value has changed or expired since it was loaded; refresh it',
  };
}

/**
 * Runs `request` only while `condition` holds. A dialog can be open for minutes. If a worker pops a job meanwhile, an
 * index means another item. If a session expires, `SET` would create it again without an expiry.
 */
async function runIf(
  connection: Connection,
  key: Buffer,
  condition: Condition,
  request: Argument[],
): Promise<ReplyValue> {
  const [read, ...rest] = condition.read;
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    await connection.call('WATCH', key);
    if (!condition.holds(await connection.call(read, key, ...rest)))
      throw new HoldfastError('CONFLICT', condition.refusal);
    // These are not sent together: if the ACL refused `MULTI`, the request would run without the condition.
    await connection.call('MULTI');
    await connection.call(...request).catch(async (error) => {
      // Unlike `DISCARD`, this needs no further permission. It runs nothing, and the connection can be used again.
      if (!connection.isClosed) await connection.pipeline([['EXEC']]);
      throw error;
    });
    const [reply] = itemsOf(await connection.call('EXEC'));
    if (reply instanceof HoldfastError) throw reply;
    if (reply !== undefined) return reply;
  }
  throw new HoldfastError('CONFLICT', 'the key changes too often for a safe edit; use the command line');
}

/** Replaces `HSETEX` if the server or the user lacks it. `HSET` removes the expiry of a field, so the field must have none. */
async function plainSetField(input: Input, connection: Connection): Promise<Argument[]> {
  const key = input.bytes('key');
  const field = input.bytes('field');
  const [ttlMs = -1] = input.has('absent') ? [] : await fieldTtlsMs(connection, key, [field]);
  if (ttlMs < 0) return ['HSET', key, field, input.bytes('value')];
  const reason =
    'the edit would remove the expiry of this field, because the server or the user cannot run HSETEX';
  throw new HoldfastError('NOT_SUPPORTED', `${reason}; use the command line`);
}

export async function edit(input: Input, connection: Connection): Promise<void> {
  const action = input.oneOf('action', EDIT_ACTIONS);
  const [command, ...rest] = COMMANDS[action](input);
  const key = input.bytes('key');
  const condition = conditionOf(input, action);
  await connection.select(input.db);
  // This check has no `WATCH`, which would refuse each addition to a key that the application writes all the time. So it
  // covers the minutes in which a dialog is open, but not the moment until the next command.
  if (input.isSet('hadExpiry') && (await connection.call('TYPE', key)) === 'none')
    throw new HoldfastError('CONFLICT', 'the key has expired or was deleted since it was loaded; refresh it');
  const run = (request: Argument[]) =>
    condition ? runIf(connection, key, condition, request) : connection.call(...request);
  const reply = await run([command, key, ...rest]).catch(async (error) => {
    // If the ACL has refused the key or `WATCH`, `HSET` would fail too, and the user must see that reason.
    const lacksHsetex = isUnknownCommand(error) || (isDenial(error) && /hsetex/i.test(error.message));
    if (action !== 'setField' || !lacksHsetex) throw error;
    return run(await plainSetField(input, connection));
  });
  if (reply === 0 && command === 'RENAMENX')
    throw new HoldfastError('NOT_ALLOWED', 'a key with the new name exists');
  if (reply === 0 && command === 'PEXPIRE') throw missingKey();
}
