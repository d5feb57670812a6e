/** The requests `expiries` and `groups`: what a value has besides its elements. They send commands, so the ACL applies. */
import type { ReplyValue } from '../../native/addon.ts';
import { excerptOf } from '../bytes.ts';
import { bufferOf, type Connection, fieldOf, isUnknownCommand, itemsOf } from '../connection.ts';
import type { Input } from '../input.ts';
import type { Calls, Group, GroupList } from '../protocol.ts';
import { keyOf } from './values.ts';

const FIELDS_MAX = 1_000;
const GROUPS_MAX = 100;
const PENDING_MAX = 10;
const LABEL_BYTES = 256;

/** Selects the database of the request, and returns the name of its key. */
async function prepare(input: Input, connection: Connection): Promise<Buffer> {
  const { db, name } = keyOf(input);
  await connection.select(db);
  // Looking at a key should not prevent its eviction. An older Redis or the ACL can refuse this, which does no harm.
  await connection.pipeline([['CLIENT', 'NO-TOUCH', 'ON']]);
  return name;
}

/** Returns the result of `HPTTL` for each field. Redis before 7.4 lacks the command, and no field expires there. */
export async function fieldTtlsMs(
  connection: Connection,
  key: Buffer,
  fields: readonly Buffer[],
): Promise<number[]> {
  try {
    return itemsOf(await connection.call('HPTTL', key, 'FIELDS', fields.length, ...fields)).map(Number);
  } catch (error) {
    if (!isUnknownCommand(error)) throw error;
    return fields.map(() => -1);
  }
}

export async function expiries(input: Input, connection: Connection): Promise<Calls['expiries']['reply']> {
  const fields = input.list('fields', FIELDS_MAX);
  return { ttlsMs: await fieldTtlsMs(connection, await prepare(input, connection), fields) };
}

function groupOf(info: ReplyValue, pending: ReplyValue | undefined): Group {
  const lag = fieldOf(info, 'lag');
  return {
    name: excerptOf(bufferOf(fieldOf(info, 'name')), LABEL_BYTES),
    consumers: Number(fieldOf(info, 'consumers')),
    lag: lag === null || lag === undefined ? null : Number(lag),
    lastDeliveredId: String(fieldOf(info, 'last-delivered-id')),
    pending: Number(fieldOf(info, 'pending')),
    oldest: itemsOf(pending)
      .map(itemsOf)
      .map(([id, consumer, idleMs, deliveries]) => ({
        id: String(id),
        consumer: excerptOf(bufferOf(consumer), LABEL_BYTES),
        idleMs: Number(idleMs),
        deliveries: Number(deliveries),
      })),
  };
}

export async function groups(input: Input, connection: Connection): Promise<GroupList> {
  const key = await prepare(input, connection);
  const all = itemsOf(await connection.call('XINFO', 'GROUPS', key));
  const shown = all.slice(0, GROUPS_MAX);
  const pending = await connection.pipeline(
    shown.map((info) => ['XPENDING', key, bufferOf(fieldOf(info, 'name')), '-', '+', PENDING_MAX]),
  );
  return { groups: shown.map((info, at) => groupOf(info, pending[at])), omitted: all.length - shown.length };
}
