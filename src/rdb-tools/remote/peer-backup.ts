/** Takes a backup of a running store from one of its peers. */
import type { FileHandle } from 'node:fs/promises';
import { HoldfastError } from '../../errors.js';
import { type BackupRequest, connectDataClient, type DataClient } from '../../net/data-client.js';
import { writeAll } from '../../rdb/new-file.js';
import { type Output, openForWriting } from '../../rdb/output.js';
import { inspectRdb, type Report } from '../inspect.js';
import type { PeerAccess } from './peer-target.js';

/** Options of a backup from a peer. */
export interface PeerBackupOptions extends PeerAccess, BackupRequest {
  readonly onSnapshot: (part: number) => void;
  readonly onProgress: (done: number, total: number) => void;
}

/** Writes the backup to `output`. Uses the first peer that accepts the connection. */
export async function backupPeer(
  addresses: readonly string[],
  output: Output,
  options: PeerBackupOptions,
): Promise<{ report: Report; stalenessMs: number }> {
  const { signal } = options;
  signal?.throwIfAborted();
  const client = await firstOf(addresses, options);
  const aborted = () => void client.close();
  signal?.addEventListener('abort', aborted, { once: true });
  if (signal?.aborted) aborted();
  const file = await openForWriting(output.temporary).catch(async (error) => {
    await client.close();
    throw error;
  });
  try {
    const { keys, bytes, stalenessMs } = await receive(client, file, options);
    const report = await inspectRdb(output.temporary, signal === undefined ? {} : { signal });
    if (report.keys === keys && report.bytes === bytes) return { report, stalenessMs };
    const text = `expected ${keys} keys in ${bytes} bytes, received ${report.keys} keys in ${report.bytes} bytes`;
    throw new HoldfastError('CORRUPT', text);
  } catch (error) {
    signal?.throwIfAborted();
    throw error;
  } finally {
    signal?.removeEventListener('abort', aborted);
    await file.close();
    await client.close();
  }
}

function receive(client: DataClient, file: FileHandle, options: PeerBackupOptions) {
  const { version, stale, onSnapshot, onProgress } = options;
  let done = 0;
  let total = 0;
  return client.backup(
    { version, stale },
    {
      progress: onSnapshot,
      ready: ({ bytes }) => {
        total = bytes;
      },
      write: async (piece) => {
        await writeAll(file, piece);
        done += piece.length;
        onProgress(done, total);
      },
    },
  );
}

async function firstOf(addresses: readonly string[], access: PeerAccess): Promise<DataClient> {
  let failure: unknown;
  for (const address of addresses) {
    try {
      return await connectDataClient(address, access, access.timeoutMs, access.signal);
    } catch (error) {
      failure ??= error;
    }
  }
  throw failure;
}
