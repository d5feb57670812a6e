/** Replaces the data of a store by the RDB file of a full synchronization. */

import { HoldfastError } from '../../base/errors.ts';
import type { StreamPosition } from '../../engine/upstream-status.ts';
import { readAuxFields } from '../../rdb/aux-fields.ts';
import { LIBRARY_SLOT, type RequestStats, type RequestsOptions, records, requests } from '../../rdb/index.ts';
import { shardOfSlot } from '../../requests/route.ts';
import { BATCH_BYTES, REQUEST_BYTES_MAX, type RoutedRequest, type ShardWriter } from './shards.ts';

/** Options of {@link loadCopy}. */
export interface CopyOptions extends Required<Pick<RequestsOptions, 'onProgress' | 'signal'>> {
  /** Whether the store may lose data that is no copy of the server. */
  readonly replace: boolean;
}

/** Loads a file, and returns its position. If it is damaged, or has unsupported keys, nothing changes. */
export async function loadCopy(
  path: string,
  start: Omit<StreamPosition, 'database'>,
  writer: ShardWriter,
  { replace, onProgress, signal }: CopyOptions,
): Promise<StreamPosition> {
  // The stream may extend the life of a key that has expired by the clock of this process.
  const options = { nowMs: 0, withLibraries: true, signal };
  await verify(path, options);
  // A server that is a replica itself does not begin its stream with `SELECT`. The file names the database.
  const position = { ...start, database: Number((await readAuxFields(path)).get('repl-stream-db') ?? 0) };
  await writer.begin(position, replace);
  let batch: RoutedRequest[] = [];
  let bytes = 0;
  for await (const piece of requests(path, { ...options, onProgress })) {
    for (const { slot, resp } of records(piece)) {
      batch.push({ shard: slot === LIBRARY_SLOT ? 'all' : shardOfSlot(slot, writer.shards), resp });
      bytes += resp.length;
      if (bytes < BATCH_BYTES * writer.shards) continue;
      await writer.commit(batch, position, false);
      batch = [];
      bytes = 0;
    }
  }
  await writer.commit(batch, position, true);
  return position;
}

/**
 * Converts the whole file without using the requests. A key that holdfast cannot store is always an error. If it were
 * skipped, the next `XADD` of the server would create the stream again without its earlier entries.
 */
async function verify(path: string, options: RequestsOptions): Promise<void> {
  let unsupported: RequestStats['unsupported'] | undefined;
  const onProgress: RequestsOptions['onProgress'] = (_done, _total, stats) => {
    unsupported = stats.unsupported;
  };
  // The error of `requests` would recommend `skipUnsupported`, which `follow` does not have.
  for await (const piece of requests(path, { ...options, skipUnsupported: true, onProgress })) {
    for (const { resp } of records(piece)) {
      if (resp.length > REQUEST_BYTES_MAX)
        throw new HoldfastError('TOO_LARGE', `a key exceeds ${REQUEST_BYTES_MAX} bytes`);
    }
  }
  const first = unsupported?.keys[0];
  if (first === undefined) return;
  const what = `key ${JSON.stringify(first.key)} in database ${first.db} is ${first.reason}`;
  throw new HoldfastError(
    'NOT_SUPPORTED',
    `${what}, which holdfast cannot store (such keys: ${unsupported?.count})`,
  );
}
