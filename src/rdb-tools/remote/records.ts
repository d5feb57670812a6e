/** Parses the records that `requests` returns. */
import { LIBRARY_SLOT, REFUSED_SLOT } from '../../rdb/index.js';
import type { SlottedKey } from './target.js';

const RECORD_HEADER_BYTES = 6;
const LINE_END_BYTES = 2;

/** A key to send, or one that cannot be sent. */
export type FileKey =
  | { readonly kind: 'key'; readonly key: SlottedKey }
  | { readonly kind: 'refused'; readonly key: Buffer; readonly reason: string };

/** Returns the keys in a chunk of `requests`. */
export function* keysOf(piece: Buffer): Generator<FileKey> {
  for (let at = 0; at < piece.length; ) {
    const slot = piece.readUInt16LE(at);
    const start = at + RECORD_HEADER_BYTES;
    const end = start + piece.readUInt32LE(at + 2);
    const argv = argvOf(piece.subarray(start, end));
    if (slot === REFUSED_SLOT) yield refusedOf(argv);
    else yield { kind: 'key', key: slot === LIBRARY_SLOT ? libraryOf(argv) : keyOf(slot, argv) };
    at = end;
  }
}

function refusedOf([key, reason]: readonly Buffer[]): FileKey {
  if (key === undefined || reason === undefined) throw new RangeError('a record is incomplete');
  return { kind: 'refused', key, reason: reason.toString() };
}

function libraryOf([, , , payload]: readonly Buffer[]): SlottedKey {
  if (payload === undefined) throw new RangeError('a record is incomplete');
  const [, name = ''] = /name=(\S+)/.exec(payload.toString('utf8', 0, payload.indexOf('\n'))) ?? [];
  return {
    slot: LIBRARY_SLOT,
    isLibrary: true,
    key: Buffer.from(name),
    ttl: Buffer.from('0'),
    usage: undefined,
    payload,
  };
}

function keyOf(slot: number, argv: readonly Buffer[]): SlottedKey {
  const database = String(argv[0]) === 'HOLDFAST.DB' ? Number(argv[1]) : 0;
  const [, key, ttl, payload, , , usage, amount] = database === 0 ? argv : argv.slice(2);
  if (key === undefined || ttl === undefined || payload === undefined)
    throw new RangeError('a record is incomplete');
  const kind = usage?.toString() === 'FREQ' ? 'FREQ' : 'IDLETIME';
  return { slot, database, key, ttl, payload, usage: amount && { kind, amount } };
}

function argvOf(resp: Buffer): Buffer[] {
  const argv: Buffer[] = [];
  for (let at = resp.indexOf('\n') + 1; at < resp.length; ) {
    const start = resp.indexOf('\n', at) + 1;
    const end = start + Number(resp.toString('latin1', at + 1, start - LINE_END_BYTES));
    argv.push(resp.subarray(start, end));
    at = end + LINE_END_BYTES;
  }
  return argv;
}
