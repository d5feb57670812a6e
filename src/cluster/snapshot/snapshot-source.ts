/** Where the bytes of a snapshot come from that a leader sends. */
import { codeOf } from '../../kinds.js';
import type { SnapshotMark } from '../../raft/types.js';
import type { OpenFile, SnapshotIo } from '../worker/platform.js';

/** Maximum size of a chunk (rule S4). */
export const CHUNK_BYTES = 256 * 1024;

/** The bytes of a snapshot, for one transfer. */
export interface SnapshotSource {
  readonly mark: SnapshotMark;
  /** The size, or an estimate. Never 0. */
  readonly sizeBytes: number;
  /** Returns the next chunk, or undefined if the transfer cannot continue. */
  next(): Promise<{ readonly data: Buffer; readonly last: boolean } | undefined>;
  close(): Promise<void>;
}

/** Opens the file of a snapshot. Returns undefined if a newer snapshot has replaced it. */
export async function openFileSource(
  io: SnapshotIo,
  path: string,
  mark: SnapshotMark,
): Promise<SnapshotSource | undefined> {
  let file: OpenFile | undefined;
  try {
    file = await io.open(path, 'r');
    return fileSource(file, (await file.stat()).size, mark);
  } catch (error) {
    await file?.close();
    if (codeOf(error) === 'ENOENT') return undefined;
    throw error;
  }
}

function fileSource(file: OpenFile, sizeBytes: number, mark: SnapshotMark): SnapshotSource {
  let offset = 0;
  const next: SnapshotSource['next'] = async () => {
    const { buffer, bytesRead } = await file.read(
      Buffer.allocUnsafeSlow(CHUNK_BYTES),
      0,
      CHUNK_BYTES,
      offset,
    );
    offset += bytesRead;
    return bytesRead === 0 ? undefined : { data: buffer.subarray(0, bytesRead), last: offset === sizeBytes };
  };
  return { mark, sizeBytes, next, close: () => file.close() };
}
