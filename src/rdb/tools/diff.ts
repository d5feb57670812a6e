import { tmpdir } from 'node:os';
import { native } from '../../native/addon.ts';
import { checkOptions, listenerOf } from '../options.ts';
import { pieces } from '../pieces.ts';
import { openSource, pathOf, type RdbSource } from '../source.ts';
import type { Watched } from '../watched.ts';
import type { RdbBytes } from './shapes.ts';
import { toolWork } from './tasks.ts';
import { diffFrom } from './tools.ts';

/** Options for {@link diffRdb}. */
export interface DiffOptions extends Watched {
  /** Return keys as strings (UTF-8) instead of Buffers. Default: false. */
  strings?: boolean;
  /** Directory for anonymous temporary files. Default: the system temp directory. */
  tmpDir?: string;
}

/** Properties of a key in one of the files. */
export interface DiffSide {
  /** The type, as `TYPE` returns it. */
  type: string;
  /** Unix time in milliseconds. */
  expireAtMs?: number;
}

/** What changed. A type change implies a value change. */
export type Change = 'type' | 'value' | 'expiry';

/** A key that exists in only one of the files, or differs between them. */
export type KeyDifference<B extends RdbBytes = Buffer> = { db: number; key: B; library?: undefined } & (
  | { kind: 'added'; after: DiffSide }
  | { kind: 'removed'; before: DiffSide }
  | { kind: 'changed'; changes: Change[]; before: DiffSide; after: DiffSide }
);

/** A function library that exists in only one of the files, or differs between them. */
export interface LibraryDifference {
  kind: 'added' | 'removed' | 'changed';
  /** Name of the library. */
  library: string;
  key?: undefined;
}

/** A key difference or, if `library` is set, a function library difference. */
export type Difference<B extends RdbBytes = Buffer> = KeyDifference<B> | LibraryDifference;

/**
 * Compares two RDB files. Returns the keys that differ, ordered by database and key, and then the function libraries.
 * The order and encoding of the data do not matter. Idle times of keys and consumers, access frequencies and empty
 * collections are ignored.
 *
 * If both sources are paths, a worker thread reads them; otherwise the calling thread reads incrementally. O(bytes + n
 * log n) for n keys. It stores a digest of each key: about 60 bytes plus the key name. Above 64 MiB it spills to
 * temporary files.
 *
 * @throws HoldfastError `CORRUPT` (a `CorruptRdbError` with `path`, `offset` and `reason`); `IO`.
 */
export function diffRdb(
  before: RdbSource,
  after: RdbSource,
  options: DiffOptions & { strings: true },
): AsyncGenerator<Difference<string>, void, undefined>;
/** Compares two RDB files, returning keys as Buffers. */
export function diffRdb(
  before: RdbSource,
  after: RdbSource,
  options?: DiffOptions & { strings?: false },
): AsyncGenerator<Difference, void, undefined>;
export async function* diffRdb(
  before: RdbSource,
  after: RdbSource,
  options: DiffOptions = {},
): AsyncGenerator<Difference<RdbBytes>, void, undefined> {
  checkOptions(options, ['strings', 'tmpDir', 'onProgress', 'signal']);
  options.signal?.throwIfAborted();
  for await (const batch of await batches(before, after, options)) {
    yield* differencesIn(
      Buffer.from(batch.buffer, batch.byteOffset, batch.byteLength),
      options.strings === true,
    );
  }
}

async function batches(
  before: RdbSource,
  after: RdbSource,
  options: DiffOptions,
): Promise<AsyncIterable<Uint8Array>> {
  const { tmpDir: folder = tmpdir(), signal, onProgress } = options;
  const first = pathOf(before);
  const second = pathOf(after);
  if (first !== undefined && second !== undefined) {
    const task = { tool: 'diff', before: first, after: second, folder } as const;
    return pieces(toolWork(task), signal, onProgress);
  }
  const sources = [await openSource(before, signal), await openSource(after, signal)] as const;
  return diffFrom(...sources, folder, listenerOf(options));
}

const KINDS = ['added', 'removed', 'changed'] as const;
const CHANGES = [
  [1, 'type'],
  [2, 'value'],
  [4, 'expiry'],
] as const;
const NO_TYPE = 0xff;
const NO_EXPIRY = -(2n ** 63n);
/** Replaces the database number if the name is that of a library. */
const LIBRARIES = 2n ** 64n - 1n;
/** Size of the header before the name. */
const HEADER_BYTES = 32;

function* differencesIn(batch: Buffer, strings: boolean): Generator<Difference<RdbBytes>> {
  for (let at = 0; at < batch.length;) {
    const kind = KINDS[batch.readUInt8(at)] ?? 'changed';
    const changed = batch.readUInt8(at + 1);
    const before = sideOf(batch.readUInt8(at + 2), batch.readBigInt64LE(at + 4));
    const after = sideOf(batch.readUInt8(at + 3), batch.readBigInt64LE(at + 12));
    const place = batch.readBigUInt64LE(at + 20);
    const end = at + HEADER_BYTES + batch.readUInt32LE(at + 28);
    const bytes = batch.subarray(at + HEADER_BYTES, end);
    at = end;
    if (place === LIBRARIES) {
      yield { kind, library: bytes.toString() };
      continue;
    }
    const db = Number(place);
    const key = strings ? bytes.toString() : Buffer.from(bytes);
    if (kind === 'added') yield { kind, db, key, after };
    else if (kind === 'removed') yield { kind, db, key, before };
    else {
      const changes = CHANGES.filter(([flag]) => (changed & flag) !== 0).map(([, name]) => name);
      yield { kind, db, key, changes, before, after };
    }
  }
}

function sideOf(rdbType: number, expiry: bigint): DiffSide {
  const type = rdbType === NO_TYPE ? '' : (native.rdbTypeName(rdbType) ?? '');
  return expiry === NO_EXPIRY ? { type } : { type, expireAtMs: Number(expiry) };
}
