/** `LOLWUT`, `DEBUG` and `SCRIPT KILL`. */

import { limits } from '../../base/limits.ts';
import { nextTurn, sleep } from '../../base/timers.ts';
import { requestOf } from '../../commands/client-api.ts';
import { native } from '../../native/addon.ts';
import { wallMsOf } from '../../native/keyspace-clock.ts';
import { withoutTouch } from '../../native/no-touch.ts';
import { RESP } from '../../requests/reply-format.ts';
import * as encode from '../../resp/codec/encode.ts';
import { decodeOrThrow, decodeReply } from '../../resp/codec/reply.ts';
import type { Client, ServerContext } from '../client.ts';
import {
  type CommandTable,
  excerpt,
  integerOf,
  NOT_INTEGER,
  nameOf,
  type Run,
  wrongSubcommand,
} from '../command.ts';
import { REDIS_VERSION } from './info.ts';

const SLEEP_SECONDS_MAX = 86_400;
/** Tools expect the length of a SHA-1. */
const DIGEST_DIGITS = 40;
/** The type, the version and the checksum. */
const DUMP_OVERHEAD_BYTES = 11;
/** `POPULATE` writes at most this number of keys in a turn of the event loop, and about this number of bytes. */
const BATCH_KEYS = 256;
const BATCH_BYTES = 2 ** 20;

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

const delay: Run = async (argv, _, __, signal) => {
  const seconds = Math.min(Number(excerpt(argv[2])), SLEEP_SECONDS_MAX);
  // A timer can end up to a millisecond early.
  // Catch-all: only the signal rejects.
  if (signal && seconds > 0) await sleep(seconds * 1000 + 1, { signal }).catch(() => {});
  return encode.OK;
};

async function digestOfShards(_: readonly Buffer[], __: Client, { store }: ServerContext): Promise<string> {
  const total = (await store.shardDigests()).reduce((sum, hex) => sum + BigInt(`0x${hex}`), 0n);
  return encode.status(total.toString(16).padStart(DIGEST_DIGITS, '0'));
}

const digestsOfValues: Run = async ([, , ...keys], { database }, { requestPath }) => {
  const digestOf = async (key: Buffer): Promise<string> => {
    const request = { ...requestOf(['HOLDFAST.DIGESTVALUE', key]), database };
    return String(decodeOrThrow(await requestPath.execute(request, RESP[2])));
  };
  const digests = await Promise.all(keys.map(digestOf));
  return encode.array(digests.map((hex) => encode.status(hex.padStart(DIGEST_DIGITS, '0'))));
};

function reload(_: readonly Buffer[], __: Client, { keyspaces }: ServerContext): string {
  const error = keyspaces.map((id) => native.reloadValues(id)).find(Boolean);
  return error ? encode.error(error) : encode.OK;
}

function setActiveExpire([, , flag]: readonly Buffer[], _: Client, { keyspaces }: ServerContext): string {
  const number = integerOf(flag);
  if (number === undefined) return encode.error(NOT_INTEGER);
  for (const id of keyspaces) native.setActiveExpire(id, number !== 0n);
  return encode.OK;
}

/** Runs `SCRIPT KILL` and `FUNCTION KILL`. In the log they would wait for the script. */
export function killScript(_: readonly Buffer[], __: Client, { keyspaces }: ServerContext): string {
  const errors = keyspaces.map((id) => native.killScript(id));
  if (errors.includes(null)) return encode.OK;
  return encode.error(errors.find((text) => text?.startsWith('UNKILLABLE')) ?? String(errors[0]));
}

/** Clients parse all of these fields. The address of the value stays secret. */
const describeValue: Run = async ([, , key = Buffer.alloc(0)], { database }, { requestPath, keyspaces }) => {
  // If another process runs these reads, `DUMP` marks the key as used. So it comes last.
  const commands = [['OBJECT', 'IDLETIME'], ['OBJECT', 'ENCODING'], ['DUMP']];
  const requests = commands.map((words) => ({ ...requestOf([...words, key]), database }));
  const reply = await withoutTouch(() => requestPath.transaction(requests, RESP[0]));
  const values = decodeReply(encode.bytesOf(reply), true);
  if (!Array.isArray(values)) return String(reply);
  const [idleTime, encoding, payload] = values;
  if (!Buffer.isBuffer(payload)) return encode.error('ERR no such key');
  // Tools ask for the size of a value, so an unknown idle time must not fail the command.
  const access =
    typeof idleTime === 'number'
      ? `lru:${(Math.floor(wallMsOf(keyspaces) / 1000) - idleTime) % 2 ** 24} lru_seconds_idle:${idleTime}`
      : 'lru:-1 lru_seconds_idle:-1';
  const size = `serializedlength:${payload.length - DUMP_OVERHEAD_BYTES}`;
  return encode.status(`Value at:0x0 refcount:1 encoding:${encoding} ${size} ${access}`);
};

const populate: Run = async (argv, { database }, { requestPath }) => {
  if (argv.length > 5) return wrongSubcommand(argv);
  const prefix = argv[3] ?? Buffer.from('key');
  const count = Number(integerOf(argv[2]) ?? -1);
  const size = argv[4] === undefined ? 0 : Number(integerOf(argv[4]) ?? -1);
  if (count < 0 || size < 0) return encode.error('ERR value is out of range, must be positive');
  if (size > limits.respBulkBytesMax)
    return encode.error(`ERR values are limited to ${limits.respBulkBytesMax} bytes`);
  const create = async (index: number): Promise<string> => {
    const key = Buffer.concat([prefix, Buffer.from(`:${index}`)]);
    const value = Buffer.concat([Buffer.from(`value:${index}`)], size || undefined);
    return String(await requestPath.execute({ ...requestOf(['SETNX', key, value]), database }, RESP[2]));
  };
  const step = Math.min(BATCH_KEYS, Math.ceil(BATCH_BYTES / (prefix.length + size)));
  for (let first = 0; first < count; first += step) {
    const batch = Array.from({ length: Math.min(step, count - first) }, (_, at) => create(first + at));
    const error = (await Promise.all(batch)).find((reply) => reply.startsWith('-'));
    if (error !== undefined) return error;
    await nextTurn();
  }
  return encode.OK;
};

/** The tests of clients expect exactly these values. */
function sampleReply([, , type]: readonly Buffer[], { protocol }: Client): string {
  const either = (resp3: string, resp2: string) => (protocol === 3 ? resp3 : resp2);
  const flag = (value: boolean) => either(value ? '#t\r\n' : '#f\r\n', encode.integer(Number(value)));
  const after = (name: string) => encode.bulk(`Some real reply following the ${name}`);
  const numbers = [0, 1, 2].map(encode.integer);
  const digits = '1234567'.padEnd(37, '9');
  const attribute =
    encode.bulk('key-popularity') + encode.array([encode.bulk('key:123'), encode.integer(90)]);
  const push = encode.push([encode.bulk('server-cpu-usage'), encode.integer(42)], protocol);
  const samples: Record<string, string> = {
    STRING: encode.bulk('Hello World'),
    INTEGER: encode.integer(12_345),
    DOUBLE: encode.double(3_141 / 1_000, protocol),
    BIGNUM: either(`(${digits}\r\n`, encode.bulk(digits)),
    NULL: encode.nil(protocol),
    ARRAY: encode.array(numbers),
    SET: encode.set(numbers, protocol),
    MAP: encode.map(
      numbers.map((number, at) => [number, flag(at === 1)]),
      protocol,
    ),
    ATTRIB: either(`|1\r\n${attribute}`, '') + after('attribute'),
    PUSH: either(push + after('push reply'), encode.error('ERR RESP2 is not supported by this command')),
    VERBATIM: encode.verbatim('This is a verbatim\nstring', protocol),
    TRUE: flag(true),
    FALSE: flag(false),
  };
  const names = Object.keys(samples).join('|').toLowerCase();
  return (
    samples[nameOf(type)] ??
    encode.error(`ERR Wrong protocol type name. Please use one of the following: ${names}`)
  );
}

/** The subcommands of `DEBUG`. */
export const DEBUG: CommandTable = {
  DIGEST: digestOfShards,
  'DIGEST-VALUE': digestsOfValues,
  ERROR: ([, , text]) => encode.error(String(text)),
  OBJECT: describeValue,
  POPULATE: populate,
  PROTOCOL: sampleReply,
  RELOAD: reload,
  'SET-ACTIVE-EXPIRE': setActiveExpire,
  SLEEP: delay,
};
