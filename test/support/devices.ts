/** Devices for native log files, and an independent reader of what they are asked to write. */
import { fdatasyncSync, writeSync } from 'node:fs';
import { ByteReader } from '../../src/disk/byte-cursor.ts';
import type { TestDevice } from '../../src/native/addon.ts';
import type { EntryId, HardState } from '../../src/raft/types.ts';

/** Returns the result of a system call, or its negative error number. */
export function orErrno(call: () => number | undefined): number {
  try {
    return call() ?? 0;
  } catch (error) {
    return (error as NodeJS.ErrnoException).errno ?? -1;
  }
}

/** The file system of this machine. */
export const realDevice: TestDevice = {
  write: (fd, bytes, offset) => orErrno(() => writeSync(fd, bytes, 0, bytes.length, offset)),
  sync: (fd) => orErrno(() => void fdatasyncSync(fd)),
};

/** Whether a write is not a block, but zeros ahead of the log (rule S15). */
export function isZeros(bytes: Buffer): boolean {
  return bytes.every((byte) => byte === 0);
}

/** A record of a block, without the data of an entry. */
export type WrittenRecord =
  | { readonly entry: EntryId }
  | { readonly hardState: HardState }
  | { readonly snapshot: EntryId; readonly keepsLog: boolean };

const BLOCK_HEADER_BYTES = 20;

/** Decodes a block of a log file. `native/src/disk/block.rs` describes the format. */
export function recordsOf(block: Buffer): WrittenRecord[] {
  const [reader, records] = [new ByteReader(block.subarray(BLOCK_HEADER_BYTES)), [] as WrittenRecord[]];
  for (let type = reader.u8(); type !== 0; type = reader.remaining > 0 ? reader.u8() : 0) {
    const fields = new ByteReader(reader.bytes(reader.u32()));
    const [first, second] = [fields.count(), fields.count()];
    if (type === 1) records.push({ entry: { index: first, term: second } });
    else if (type === 2) records.push({ hardState: { term: first, vote: second } });
    else records.push({ snapshot: { index: first, term: second }, keepsLog: fields.flag() });
  }
  return records;
}
