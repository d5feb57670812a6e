import { decodeArguments } from '../../../resp/codec/request-parser.ts';
import { LIBRARY_SLOT, REFUSED_SLOT, records } from '../../index.ts';
import type { RestoreKey } from './restore-key.ts';

/** A key to send, or one that cannot be sent. */
export type FileKey =
  | { readonly kind: 'key'; readonly key: RestoreKey }
  | { readonly kind: 'refused'; readonly key: Buffer; readonly code: string; readonly reason: string };

/** Returns the keys in a chunk of `requests`. */
export function* keysOf(piece: Buffer): Generator<FileKey> {
  for (const { slot, resp } of records(piece)) {
    const argv = decodeArguments(resp);
    if (slot === REFUSED_SLOT) yield refusedOf(argv);
    else yield { kind: 'key', key: slot === LIBRARY_SLOT ? libraryOf(argv) : keyOf(slot, argv) };
  }
}

function refusedOf([key, code, reason]: readonly Buffer[]): FileKey {
  if (key === undefined || reason === undefined) throw new RangeError('a record is incomplete');
  return { kind: 'refused', key, code: String(code), reason: reason.toString() };
}

function libraryOf([, , , payload]: readonly Buffer[]): RestoreKey {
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

function keyOf(slot: number, argv: readonly Buffer[]): RestoreKey {
  const database = String(argv[0]) === 'HOLDFAST.DB' ? Number(argv[1]) : 0;
  const [, key, ttl, payload, , , usage, amount] = database === 0 ? argv : argv.slice(2);
  if (key === undefined || ttl === undefined || payload === undefined)
    throw new RangeError('a record is incomplete');
  const kind = usage?.toString() === 'FREQ' ? 'FREQ' : 'IDLETIME';
  return { slot, database, key, ttl, payload, usage: amount && { kind, amount } };
}
