/**
 * Receives the data of a Redis server as a replica does: PING, AUTH, REPLCONF, PSYNC, then the RDB file. The
 * connection is closed after the last byte of the file. No offset is acknowledged, so the server does not
 * count this replica.
 */
import { backoffMs, type PauseRange } from '../../base/backoff.ts';
import { HoldfastError, protocolError } from '../../base/errors.ts';
import { sleep } from '../../base/timers.ts';
import { writerWithHeadroom } from '../../disk/log-headroom.ts';
import { ofFile } from '../../platform/new-file.ts';
import { openPrivate } from '../../platform/private-files.ts';
import type { RedisAddress } from './redis-address.ts';
import { type ReachOptions, RedisConnection } from './redis-connection.ts';
import { isTemporaryForReplica } from './temporary-errors.ts';

/** Options of a dump. */
export interface DumpOptions extends ReachOptions {
  /** How long to retry while a server is loading, or has lost its master. */
  readonly retryMs: number;
  /** Further options for `REPLCONF`, each with its value. */
  readonly declarations?: readonly string[][];
  /** Called when the server starts its snapshot. It may first wait for other replicas. */
  readonly onSnapshot: () => void;
  /** Called with the received bytes and, if known, the total. */
  readonly onProgress: (done: number, total: number | undefined) => void;
}

const RETRY_PAUSES: PauseRange = { minMs: 50, maxMs: 250 };
/** Maximum number of bytes that are read at once. */
const PIECE_BYTES = 1024 * 1024;

/**
 * Writes the server's data to a file, and returns the words of its reply to `PSYNC`.
 *
 * @throws HoldfastError `IO`; `PROTOCOL`; the code of a server error.
 */
export function takeDump(address: RedisAddress, path: string, options: DumpOptions): Promise<string[]> {
  return patiently(options, async () => {
    const source = await RedisConnection.connect(address, options);
    try {
      await introduce(source, ['rdb-only', '1'], ...(options.declarations ?? []));
      // With diskless replication, the server replies when the transfer starts, which can take long.
      options.onSnapshot();
      const reply = await source.status('PSYNC', '?', '-1');
      if (!reply.startsWith('FULLRESYNC'))
        throw protocolError(`unexpected reply to PSYNC: ${JSON.stringify(reply)}`, source.label);
      await receiveFile(source, path, options.onProgress);
      return reply.split(' ');
    } finally {
      source.close();
    }
  });
}

/** Writes the RDB file that follows `FULLRESYNC` to `path`. */
export async function receiveFile(
  source: RedisConnection,
  path: string,
  onProgress: DumpOptions['onProgress'],
): Promise<void> {
  const { total, pieces } = await announcedFile(source);
  // Only its owner can read the file, because it may contain private data.
  const file = await ofFile(path, () => openPrivate(path, 'w'));
  let done = 0;
  try {
    const write = writerWithHeadroom(file, path);
    for await (const piece of pieces) {
      await write(piece);
      done += piece.length;
      onProgress(done, total);
    }
  } finally {
    await file.close();
  }
}

/** Retries while the server is not ready. */
export async function patiently<T>(
  { retryMs, signal }: Pick<DumpOptions, 'retryMs' | 'signal'>,
  attempt: () => Promise<T>,
): Promise<T> {
  for (let pauses = 0, waitedMs = 0; ; pauses++) {
    try {
      return await attempt();
    } catch (error) {
      const again = error instanceof HoldfastError && isTemporaryForReplica(error.code) && waitedMs < retryMs;
      if (!again) throw error;
    }
    const pauseMs = backoffMs(pauses, RETRY_PAUSES);
    await sleep(pauseMs, { signal });
    waitedMs += pauseMs;
  }
}

/**
 * Sends the capabilities of a replica. The port is 0, because nothing listens. Errors are ignored: servers
 * before Redis 7 do not know all options.
 */
export async function introduce(source: RedisConnection, ...more: string[][]): Promise<void> {
  const facts = [
    ['listening-port', '0'],
    ['capa', 'eof', 'capa', 'psync2'],
    // Valkey sends hash fields with an expiry only to replicas of this version or later.
    ['version', '9.0.0'],
    ...more,
  ];
  for (const fact of facts) {
    await source.status('REPLCONF', ...fact).catch((error) => {
      if (!(error instanceof HoldfastError) || error.code !== 'ERR') throw error;
    });
  }
}

/** Reads the line before the file. It contains the length of the file, or a marker that follows the file. */
async function announcedFile(
  source: RedisConnection,
): Promise<{ total?: number; pieces: AsyncIterable<Buffer> }> {
  const line = await source.replyLine();
  const mark = /^\$EOF:(.{40})$/.exec(line)?.[1];
  if (mark !== undefined) return { pieces: piecesUpTo(source, Buffer.from(mark, 'latin1')) };
  const bytes = /^\$(\d{1,15})$/.exec(line)?.[1];
  if (bytes !== undefined) return { total: Number(bytes), pieces: piecesOf(source, Number(bytes)) };
  throw protocolError(`expected an RDB file, received ${JSON.stringify(line.slice(0, 80))}`, source.label);
}

async function* piecesOf(source: RedisConnection, bytes: number): AsyncGenerator<Buffer> {
  for (let left = bytes; left > 0;) {
    const piece = await source.some(Math.min(PIECE_BYTES, left));
    left -= piece.length;
    yield piece;
  }
}

/** Yields the data up to the marker. The last bytes are held back, because they could be the marker. */
async function* piecesUpTo(source: RedisConnection, mark: Buffer): AsyncGenerator<Buffer> {
  for (let held = Buffer.alloc(0); !held.equals(mark);) {
    const received = Buffer.concat([held, await source.some(PIECE_BYTES)]);
    held = Buffer.from(received.subarray(-mark.length));
    yield received.subarray(0, received.length - held.length);
  }
}
