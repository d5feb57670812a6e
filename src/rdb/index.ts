/**
 * Functions that load, save and read RDB files. Other threads do the work and stream the file, so large files
 * neither block the caller nor fill the memory.
 */

import { resolve } from 'node:path';
import {
  type NativeLoaded,
  type NativeRdbRequestOptions,
  type NativeRdbRequestStats,
  native,
} from '../native/addon.ts';
import { type KeyFilter, nativeFilter } from './filter.ts';
import { rdbWork } from './jobs.ts';
import { resultOf, translated, whenFree } from './native-jobs.ts';
import { pieces } from './pieces.ts';
import type { Watched } from './watched.ts';

export { checkRdb } from './check.ts';
export type { KeyFilter } from './filter.ts';
export { Jobs } from './native-jobs.ts';
export { closePool } from './pool.ts';
export { type SaveOptions, type SaveResult, saveFile, saveSnapshot, takeSnapshot } from './save.ts';
export type { Watched } from './watched.ts';

/**
 * Replaces the content of a keyspace by that of an RDB file, such as a snapshot. Expired keys are skipped. If the
 * file is damaged or loading is aborted, the keyspace does not change.
 *
 * @param keyspaceId - `keyspace.id`
 * @throws HoldfastError `CORRUPT` with the file, the reason and the offset; `NOT_SUPPORTED`; `IO`; `CLOSED`.
 */
export function loadFile(path: string, keyspaceId: number, watched: Watched = {}): Promise<NativeLoaded> {
  const file = resolve(path);
  const start = () => translated(() => native.loadJob(keyspaceId, file));
  return whenFree(watched.signal, () => resultOf(start(), file, watched));
}

/**
 * Returns a digest of a keyspace as 32 hex digits, computed by another thread.
 *
 * @throws HoldfastError `CLOSED`.
 */
export function digest(keyspaceId: number): Promise<string> {
  const start = () => translated(() => native.digestJob(keyspaceId));
  return whenFree(undefined, () => resultOf(start(), ''));
}

/** Options for {@link requests}. */
export interface RequestsOptions extends Omit<NativeRdbRequestOptions, 'filter'> {
  /**
   * The keys to convert. Without `db`, requests name their database, and databases above 15 are refused.
   * Default: all.
   */
  filter?: KeyFilter;
  /** Called with the bytes read, the size of the file, and the numbers of keys. */
  onProgress?: (done: number, total: number, stats: RequestStats) => void;
  /** Aborts the conversion, which rejects with the signal's reason. */
  signal?: AbortSignal;
}

/** Numbers of keys that were processed. */
export type RequestStats = Readonly<NativeRdbRequestStats>;

/** Replaces the slot in the records of {@link RequestsOptions.namesRefused}. */
export const REFUSED_SLOT = 0xffff;
/** Used instead of a slot if the record contains `FUNCTION LOAD`, which is for all shards. */
export const LIBRARY_SLOT = 0xfffe;

/**
 * Converts an RDB file to `RESTORE` requests. Each chunk consists of complete records: slot (two bytes),
 * length (four bytes, both little endian), and the request in RESP. The checksum of the file is only verified
 * at the end.
 *
 * @throws HoldfastError `CORRUPT` with the file, the reason and the offset; `NOT_SUPPORTED`, at the end; `IO`.
 */
export async function* requests(
  path: string,
  { filter, onProgress, signal, ...nativeOptions }: RequestsOptions = {},
): AsyncGenerator<Buffer, void, undefined> {
  const options = { ...nativeOptions, ...(filter && { filter: nativeFilter(filter) }) };
  const order = { kind: 'requests', path, options } as const;
  const told = pieces(rdbWork(order), signal, (done, total, note) =>
    onProgress?.(done, total, note as RequestStats),
  );
  for await (const piece of told) {
    yield Buffer.from(piece.buffer, piece.byteOffset, piece.byteLength);
  }
}

/** A record in a chunk of {@link requests}. */
export interface RequestRecord {
  /** The hash slot of the key, or {@link LIBRARY_SLOT}, or {@link REFUSED_SLOT}. */
  readonly slot: number;
  /** The request in RESP, as a view of the chunk. */
  readonly resp: Buffer;
}

const RECORD_HEADER_BYTES = 6;

/** Returns the records in a chunk of {@link requests}. */
export function* records(chunk: Buffer): Generator<RequestRecord> {
  for (let at = 0; at < chunk.length;) {
    const start = at + RECORD_HEADER_BYTES;
    const end = start + chunk.readUInt32LE(at + 2);
    yield { slot: chunk.readUInt16LE(at), resp: chunk.subarray(start, end) };
    at = end;
  }
}
