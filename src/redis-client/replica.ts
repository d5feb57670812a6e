/**
 * Receives the data of a Redis server as a replica does: PING, AUTH, REPLCONF, PSYNC, then the RDB file. The
 * connection is closed after the last byte of the file. No offset is acknowledged, so the server does not
 * count this replica.
 */
import { backoffMs, type PauseRange } from '../base/backoff.js';
import { sleep } from '../base/timers.js';
import { HoldfastError, protocolError } from '../errors.js';
import { openPrivate } from '../files/private-files.js';
import { ofFile, writeAll } from '../rdb/new-file.js';
import type { RedisAddress } from './redis-address.js';
import { type ReachOptions, RedisConnection } from './redis-connection.js';
import { isTemporaryForReplica } from './temporary-errors.js';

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
const MARK_BYTES = 40;

/** The end of the file: its length, or a marker that follows it. */
type Length = { readonly bytes: number } | { readonly mark: Buffer };

/**
 * Writes the server's data to a file, and returns the words of its reply to `PSYNC`.
 *
 * @throws HoldfastError `IO`; `PROTOCOL`; the code of a server error.
 */
export async function takeDump(address: RedisAddress, path: string, options: DumpOptions): Promise<string[]> {
  const { source, reply } = await synchronizing(address, options);
  try {
    await receiveFile(source, path, options.onProgress);
    return reply.split(' ');
  } finally {
    source.close();
  }
}

/** Writes the RDB file that follows `FULLRESYNC` to `path`, and returns its size. */
export async function receiveFile(
  source: RedisConnection,
  path: string,
  onProgress: DumpOptions['onProgress'],
): Promise<number> {
  const length = await lengthOf(source);
  // Only its owner can read the file, because it may contain private data.
  const file = await ofFile(path, () => openPrivate(path, 'w'));
  try {
    return await receive(source, length, (piece) => writeAll(file, piece), onProgress);
  } finally {
    await file.close();
  }
}

/** Returns a connection that sends the dump next, and the server's reply to `PSYNC`. */
function synchronizing(
  address: RedisAddress,
  options: DumpOptions,
): Promise<{ source: RedisConnection; reply: string }> {
  return patiently(options, async () => {
    const source = await RedisConnection.connect(address, options);
    try {
      await introduce(source, ['rdb-only', '1'], ...(options.declarations ?? []));
      // With diskless replication, the server replies when the transfer starts, which can take long.
      options.onSnapshot();
      const reply = await source.status('PSYNC', '?', '-1');
      if (reply.startsWith('FULLRESYNC')) return { source, reply };
      throw protocolError(`unexpected reply to PSYNC: ${JSON.stringify(reply)}`, source.label);
    } catch (error) {
      source.close();
      throw error;
    }
  });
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
    await sleep(pauseMs, undefined, { signal });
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

async function lengthOf(source: RedisConnection): Promise<Length> {
  const line = await source.replyLine();
  const mark = /^\$EOF:(.{40})$/.exec(line)?.[1];
  if (mark !== undefined) return { mark: Buffer.from(mark, 'latin1') };
  const bytes = /^\$(\d{1,15})$/.exec(line)?.[1];
  if (bytes !== undefined) return { bytes: Number(bytes) };
  throw protocolError(`expected an RDB file, received ${JSON.stringify(line.slice(0, 80))}`, source.label);
}

async function receive(
  source: RedisConnection,
  length: Length,
  write: (piece: Buffer) => Promise<void>,
  onProgress: DumpOptions['onProgress'],
): Promise<number> {
  if ('mark' in length) return receiveUpTo(source, length.mark, write, onProgress);
  let done = 0;
  while (done < length.bytes) {
    const piece = await source.some(Math.min(PIECE_BYTES, length.bytes - done));
    await write(piece);
    done += piece.length;
    onProgress(done, length.bytes);
  }
  return done;
}

/** Receives data up to the marker. The last bytes are held back, because they could be the marker. */
async function receiveUpTo(
  source: RedisConnection,
  mark: Buffer,
  write: (piece: Buffer) => Promise<void>,
  onProgress: DumpOptions['onProgress'],
): Promise<number> {
  let done = 0;
  let held: Buffer = Buffer.alloc(0);
  for (;;) {
    held = Buffer.concat([held, await source.some(PIECE_BYTES)]);
    const last = held.subarray(-MARK_BYTES);
    const complete = last.equals(mark);
    const piece = held.subarray(0, Math.max(0, held.length - MARK_BYTES));
    await write(piece);
    done += piece.length;
    onProgress(done, undefined);
    if (complete) return done;
    held = Buffer.from(held.subarray(piece.length));
  }
}
