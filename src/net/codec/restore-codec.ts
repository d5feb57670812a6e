/**
 * Encodes keys to restore, and the results. A batch consists of:
 *
 *     u32 number | u8 replace | u32 keys | for each: u32 length, key | u8 length, ttl | u8 usage, u8 length, amount |
 *     u32 length, payload | u8 database
 *
 * `ttl` and `amount` are decimal numbers, as arguments of `RESTORE`. `usage` is 0 for none, 1 for IDLETIME, 2
 * for FREQ. The payload has the format of `DUMP`. The reply is JSON.
 *
 * A function library has the database 255. Its name is the key, and its source is the payload.
 */

import { protocolError } from '../../errors.js';
import { limits } from '../../limits.js';
import { ByteReader } from '../../log/byte-cursor.js';
import { beginFrame, endFrame, FrameKind, frameHeaderBytes, noShard } from './frame.js';
import { decodeJson, encodeJson } from './json-body.js';

/** A key to restore. */
export interface RestoreKey {
  readonly key: Buffer;
  /** Unix time in milliseconds as decimal digits, or `0` if the key does not expire. */
  readonly ttl: Buffer;
  /** When or how often the key was used, if the file contains it. */
  readonly usage: { readonly kind: 'IDLETIME' | 'FREQ'; readonly amount: Buffer } | undefined;
  readonly payload: Buffer;
  /** Default: 0. Only stores receive keys of other databases. */
  readonly database?: number | undefined;
  /** Set for a function library, which every shard needs. `payload` is its source. */
  readonly isLibrary?: true;
}

/** Keys that are sent together. */
export interface RestoreBatch {
  /** Chosen by the client. Unique among the batches without a reply. */
  readonly number: number;
  /** Whether an existing key is replaced. */
  readonly replace: boolean;
  readonly keys: readonly RestoreKey[];
}

/** The result for a key. The characters are part of the protocol. */
export const RestoreOutcome = {
  restored: 'r',
  /** A key with this name exists and was not replaced. */
  exists: 't',
  /** The key cannot be restored. The error contains the reason. */
  refused: 'x',
  /** The key was not restored. The client may try again. */
  notRestored: 'n',
  /** The key may have been restored, or may still be. The client may try again. */
  unknown: 'u',
} as const;
export type RestoreOutcome = (typeof RestoreOutcome)[keyof typeof RestoreOutcome];

/** Why a key was not restored. */
export interface RestoreRefusal {
  /** Position of the key in the batch. */
  readonly at: number;
  readonly code: string;
  readonly message: string;
}

/** The results of a batch. */
export interface RestoreReply {
  readonly number: number;
  /** The result of each key, in order. */
  readonly outcomes: readonly RestoreOutcome[];
  /** The errors of keys that were refused. */
  readonly refusals: readonly RestoreRefusal[];
}

const USAGES = [undefined, 'IDLETIME', 'FREQ'] as const;
const LIBRARY = 255;
const HEAD_BYTES = 9;
const KEY_HEAD_BYTES = 12;
const DIGITS = /^\d{1,20}$/;
const outcomes: ReadonlySet<string> = new Set(Object.values(RestoreOutcome));

/** Returns the size of a key in a batch. */
export function restoreKeyBytes({ key, ttl, usage, payload }: RestoreKey): number {
  return KEY_HEAD_BYTES + key.length + ttl.length + (usage?.amount.length ?? 0) + payload.length;
}

/** Size of the largest key that fits into a frame. */
export const restoreKeyBytesMax = limits.frameBytesMax - frameHeaderBytes - HEAD_BYTES;

/** Encodes a batch. Its size must not exceed the limit of a frame. */
export function encodeRestoreBatch({ number, replace, keys }: RestoreBatch): Buffer {
  const bytes = keys.reduce((sum, key) => sum + restoreKeyBytes(key), HEAD_BYTES);
  const frame = beginFrame(FrameKind.restore, noShard, bytes);
  frame
    .u32(number)
    .u8(replace ? 1 : 0)
    .u32(keys.length);
  for (const { key, ttl, usage, payload, database = 0, isLibrary } of keys) {
    const amount = usage?.amount ?? Buffer.alloc(0);
    frame.u32(key.length).bytes(key).u8(ttl.length).bytes(ttl);
    frame.u8(USAGES.indexOf(usage?.kind)).u8(amount.length).bytes(amount);
    frame
      .u32(payload.length)
      .bytes(payload)
      .u8(isLibrary ? LIBRARY : database);
  }
  return endFrame(frame);
}

/** Returns the number of a batch from the body of its frame. */
export function restoreBatchNumber(body: Uint8Array): number {
  return new ByteReader(body).u32();
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeRestoreBatch(body: Uint8Array): RestoreBatch {
  const reader = new ByteReader(body);
  const [number, replace, count] = [reader.u32(), reader.flag(), reader.u32()];
  if (count === 0 || count > limits.dataBatchKeysMax) throw protocolError(`a restore batch of ${count} keys`);
  const keys: RestoreKey[] = [];
  for (let i = 0; i < count; i++) keys.push(readKey(reader));
  reader.finish();
  return { number, replace, keys };
}

function readKey(reader: ByteReader): RestoreKey {
  const key = reader.bytes(reader.u32());
  const ttl = readDigits(reader);
  const kind = USAGES[reader.u8()];
  const amount = kind === undefined ? reader.bytes(reader.u8()) : readDigits(reader);
  const payload = reader.bytes(reader.u32());
  const database = reader.u8();
  if (database === LIBRARY) return { key, ttl, usage: undefined, payload, isLibrary: true };
  if (database >= limits.databases) throw protocolError(`a restore batch for database ${database}`);
  return { key, ttl, usage: kind && { kind, amount }, payload, database };
}

/** The digits become an argument of a request, so other characters are refused. */
function readDigits(reader: ByteReader): Buffer {
  const digits = reader.bytes(reader.u8());
  if (!DIGITS.test(digits.toString('latin1'))) throw protocolError('a restore batch with an invalid number');
  return digits;
}

/** Returns the arguments of the `RESTORE` command for a key, or of `FUNCTION LOAD` for a library. */
export function argvOfKey(
  { key, ttl, usage, payload, database, isLibrary }: RestoreKey,
  replace: boolean,
): (string | Buffer)[] {
  if (isLibrary) return ['FUNCTION', 'LOAD', ...(replace ? ['REPLACE'] : []), payload];
  const argv: (string | Buffer)[] = ['RESTORE', key, ttl, payload, 'ABSTTL'];
  if (replace) argv.push('REPLACE');
  if (usage !== undefined) argv.push(usage.kind, usage.amount);
  return database ? ['HOLDFAST.DB', String(database), ...argv] : argv;
}

/** Whether an error of such a request means that the key or the library exists. */
export function isConflict(message: string): boolean {
  return /^(BUSYKEY |ERR Library '\w+' already exists)/.test(message);
}

/** Returns the result for a library from the results of all shards. A failure of any shard counts. */
export function combined<T extends { readonly outcome: RestoreOutcome }>(results: readonly T[]): T {
  const { refused, unknown, notRestored, restored, exists } = RestoreOutcome;
  const rank = ({ outcome }: T) => [refused, unknown, notRestored, restored, exists].indexOf(outcome);
  return results.reduce((first, other) => (rank(other) < rank(first) ? other : first));
}

/** Encodes the reply to a batch. */
export function encodeRestoreReply({ number, outcomes: each, refusals }: RestoreReply): Buffer {
  return encodeJson(FrameKind.restored, { number, outcomes: each.join(''), refusals });
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeRestoreReply(body: Uint8Array): RestoreReply {
  const { number, outcomes: text, refusals } = (decodeJson(body) ?? {}) as Record<string, unknown>;
  const bad = protocolError('an invalid reply to a restore batch');
  if (typeof number !== 'number' || typeof text !== 'string' || !Array.isArray(refusals)) throw bad;
  const each = [...text].filter((one): one is RestoreOutcome => outcomes.has(one));
  if (each.length !== text.length || !refusals.every(isRefusal)) throw bad;
  return { number, outcomes: each, refusals };
}

function isRefusal(value: unknown): value is RestoreRefusal {
  const { at, code, message } = (value ?? {}) as Record<string, unknown>;
  return Number.isSafeInteger(at) && typeof code === 'string' && typeof message === 'string';
}
