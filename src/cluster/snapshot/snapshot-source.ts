/** The source from which a leader reads a snapshot to send it. */
import { codeOf } from '../../base/kinds.ts';
import type { EntryId } from '../../raft/types.ts';
import type { OpenFile, SnapshotIo } from '../shard/platform.ts';

/** Maximum size of a chunk (rule S4). */
export const CHUNK_BYTES = 256 * 1024;
/**
 * The size of one file read. Each read costs an event loop turn, which can take many milliseconds in a busy process, so
 * reading chunk by chunk would limit throughput.
 */
const READ_BYTES = 8 * CHUNK_BYTES;

/** The bytes of a snapshot, for one transfer. */
export interface SnapshotSource {
  readonly entryId: EntryId;
  /** The size, or an estimate. Never 0. */
  readonly sizeBytes: number;
  /** Returns the next chunk, or undefined if the transfer cannot continue. The next call may overwrite `data`. */
  next(): Promise<{ readonly data: Buffer; readonly last: boolean } | undefined>;
  close(): Promise<void>;
}

/** Opens the file of a snapshot. Returns undefined if a newer snapshot has replaced it. */
export async function openFileSource(
  io: SnapshotIo,
  path: string,
  entryId: EntryId,
): Promise<SnapshotSource | undefined> {
  let file: OpenFile | undefined;
  try {
    file = await io.open(path, 'r');
    return fileSource(file, (await file.stat()).size, entryId);
  } catch (error) {
    await file?.close();
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

function fileSource(file: OpenFile, sizeBytes: number, entryId: EntryId): SnapshotSource {
  const buffer = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, sizeBytes));
  let unsent = buffer.subarray(0, 0);
  let offset = 0;
  const next: SnapshotSource['next'] = async () => {
    if (unsent.length === 0) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, offset);
      unsent = buffer.subarray(0, bytesRead);
    }
    const data = unsent.subarray(0, CHUNK_BYTES);
    unsent = unsent.subarray(data.length);
    offset += data.length;
    return data.length === 0 ? undefined : { data, last: offset === sizeBytes };
  };
  return { entryId, sizeBytes, next, close: () => file.close() };
}
