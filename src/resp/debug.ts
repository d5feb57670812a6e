/** `LOLWUT`, and the subcommands of `DEBUG` that change nothing. */
import { setTimeout as sleep } from 'node:timers/promises';
import { requestOf } from '../commands/client-api.js';
import { native } from '../native/addon.js';
import { withoutTouch } from '../native/no-touch.js';
import { decodeReply } from '../native/reply.js';
import { digest } from '../rdb/index.js';
import type { Client, ServerContext } from './client.js';
import { type CommandTable, excerpt } from './command.js';
import * as encode from './encode.js';
import { REDIS_VERSION } from './info.js';

const SLEEP_SECONDS_MAX = 86_400;
/** Tools expect the length of a SHA-1. */
const DIGEST_DIGITS = 40;
/** The type, the version and the checksum. */
const DUMP_OVERHEAD_BYTES = 11;

const KELP = String.raw`
   )  (  )
  (   ) (
   \  | /
  __\\|//__
 /_________\ `;

/** Runs `LOLWUT`. A holdfast attaches kelp to a rock. */
export function lolwut(_: readonly Buffer[], { protocol }: Client): string {
  return encode.verbatim(`${KELP}\n\nholdfast, compatible with Redis ver. ${REDIS_VERSION}\n`, protocol);
}

async function delay(
  argv: readonly Buffer[],
  _: Client,
  __: ServerContext,
  signal?: AbortSignal,
): Promise<string> {
  const seconds = Math.min(Number(excerpt(argv[2])), SLEEP_SECONDS_MAX);
  // A timer can end up to a millisecond early.
  if (signal && seconds > 0) await sleep(seconds * 1000 + 1, undefined, { signal }).catch(() => {});
  return encode.OK;
}

async function digestOfShards(
  _: readonly Buffer[],
  __: Client,
  { keyspaces }: ServerContext,
): Promise<string> {
  let total = 0n;
  for (const id of keyspaces) total += BigInt(`0x${await digest(id)}`);
  return encode.status(total.toString(16).padStart(DIGEST_DIGITS, '0'));
}

/** Clients parse all of these fields. The address of the value stays secret. */
async function describeValue(
  [, , key = Buffer.alloc(0)]: readonly Buffer[],
  { database }: Client,
  { executor }: ServerContext,
): Promise<string> {
  const commands = [['DUMP'], ['OBJECT', 'ENCODING'], ['OBJECT', 'IDLETIME']];
  const requests = commands.map((words) => ({ ...requestOf([...words, key]), database }));
  const reply = await withoutTouch(() => executor.transaction(requests, 0, 'quickest'));
  const values = decodeReply(typeof reply === 'string' ? Buffer.from(reply, 'latin1') : reply, true);
  if (!Array.isArray(values)) return String(reply);
  const [payload, encoding, idleTime] = values;
  if (!Buffer.isBuffer(payload)) return encode.error('ERR no such key');
  // LFU policies record no idle time.
  const idle = typeof idleTime === 'number' ? idleTime : 0;
  const access = `lru:${(Math.floor(native.wallMs() / 1000) - idle) % 2 ** 24} lru_seconds_idle:${idle}`;
  const size = `serializedlength:${payload.length - DUMP_OVERHEAD_BYTES}`;
  return encode.status(`Value at:0x0 refcount:1 encoding:${encoding} ${size} ${access}`);
}

/** The subcommands of `DEBUG`. */
export const DEBUG: CommandTable = {
  DIGEST: { arity: 2, run: digestOfShards },
  ERROR: { arity: 3, run: ([, , text]) => encode.error(String(text)) },
  OBJECT: { arity: 3, run: describeValue },
  SLEEP: { arity: 3, run: delay },
};
