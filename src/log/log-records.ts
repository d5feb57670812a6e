/**
 * The format of a log file: a header, followed by blocks. Each block is written at once, and recovery uses
 * either all or nothing of it:
 *
 *     header: u32 length, u16 version, u16 shard, u32 crc of the block before, u32 crc of the header, u32 crc
 *     body: records, zeros to the next multiple of 8
 *
 * `length` counts records and zeros. Both CRCs start from the salt of the segment. A value may contain bytes
 * of another log file, and they never look like a valid block of this one.
 *
 * With `fsync: 'always'`, a block is written only when the previous one is durable. A bad block before a
 * valid one is therefore damage, not an incomplete write. The header has its own CRC, so the search for a
 * valid block reads each byte once.
 *
 * A record is u8 type | u32 length | payload.
 */

import { crc32 } from 'node:zlib';
import { protocolError } from '../errors.js';
import { entryKindCode, entryKindOf } from '../raft/native-log.js';
import type { Entry, HardState, LogIndex, SnapshotMark, Term } from '../raft/types.js';
import { ByteReader, ByteWriter } from './byte-cursor.js';

/** A record for `LogFile.append`. An entry replaces all entries from its index on. */
export type LogRecord =
  | { readonly type: 'entry'; readonly entry: Entry }
  | { readonly type: 'hardState'; readonly hardState: HardState };

/** The record that contains the mark of a snapshot. */
export interface MarkRecord {
  readonly mark: SnapshotMark;
  /** Whether the entries after the mark remain. Otherwise the log is empty after the mark. */
  readonly keepsLog: boolean;
}

const recordTypes = { end: 0, entry: 1, hardState: 2, snapshotMark: 3 } as const;

const RECORD_HEADER_BYTES = 5;
const ENTRY_BYTES = 17;
const HARD_STATE_BYTES = 16;
const MARK_BYTES = 17;

/** Version of the format of blocks and records. */
export const blockVersion = 1;
/** Size of a block before its records. */
export const blockHeaderBytes = 20;
/** Blocks start at multiples of this number. */
export const blockAlignBytes = 8;
const BLOCK_VERSION_OFFSET = 4;
const BLOCK_SHARD_OFFSET = 6;
const BLOCK_PREVIOUS_OFFSET = 8;
const BLOCK_HEADER_CRC_OFFSET = 12;
const BLOCK_CRC_OFFSET = 16;

function recordBytes(record: LogRecord): number {
  const payload = record.type === 'entry' ? ENTRY_BYTES + record.entry.data.length : HARD_STATE_BYTES;
  return RECORD_HEADER_BYTES + payload;
}

/** Encodes records. The buffer has its own memory, so it can be transferred to another thread. */
export function encodeRecords(records: readonly LogRecord[]): Buffer {
  const writer = new ByteWriter(records.reduce((sum, record) => sum + recordBytes(record), 0));
  for (const record of records) {
    writer.u8(recordTypes[record.type]).u32(recordBytes(record) - RECORD_HEADER_BYTES);
    if (record.type === 'entry') {
      const { index, term, kind, data } = record.entry;
      writer.count(index).count(term).u8(entryKindCode(kind)).bytes(data);
    } else {
      writer.count(record.hardState.term).count(record.hardState.vote);
    }
  }
  return writer.finish();
}

/** Encodes a mark, like {@link encodeRecords}. */
export function encodeMark({ mark, keepsLog }: MarkRecord): Buffer {
  return new ByteWriter(RECORD_HEADER_BYTES + MARK_BYTES)
    .u8(recordTypes.snapshotMark)
    .u32(MARK_BYTES)
    .count(mark.index)
    .count(mark.term)
    .u8(keepsLog ? 1 : 0)
    .finish();
}

/** Receives the records of a buffer in order. */
export interface RecordVisitor {
  entry(index: LogIndex, term: Term, entry: Entry): void;
  hardState(hardState: HardState): void;
  mark(record: MarkRecord): void;
}

/** Decodes records. The data of entries are views of `bytes`. Throws if `bytes` is malformed. */
export function visitRecords(bytes: Uint8Array, visitor: RecordVisitor): void {
  const reader = new ByteReader(bytes);
  while (reader.remaining > 0) {
    const type = reader.u8();
    if (type === recordTypes.end) return;
    const payload = new ByteReader(reader.bytes(reader.u32()));
    visitRecord(type, payload, visitor);
    payload.finish();
  }
}

function visitRecord(type: number, payload: ByteReader, visitor: RecordVisitor): void {
  if (type === recordTypes.entry) {
    const index = payload.count();
    const term = payload.count();
    const kind = entryKindOf(payload.u8());
    if (kind === undefined) throw protocolError(`entry ${index} has an unknown kind`);
    visitor.entry(index, term, { index, term, kind, data: payload.rest() });
  } else if (type === recordTypes.hardState) {
    visitor.hardState({ term: payload.count(), vote: payload.count() });
  } else if (type === recordTypes.snapshotMark) {
    const mark = { index: payload.count(), term: payload.count() };
    visitor.mark({ mark, keepsLog: payload.flag() });
  } else {
    throw protocolError(`record type ${type} is unknown`);
  }
}

/** The shard and the salt of a segment. All of its blocks depend on them. */
export interface SegmentKey {
  readonly shard: number;
  readonly salt: number;
}

/** What the header of a block depends on. */
export interface BlockContext extends SegmentKey {
  /** CRC of the previous block, or of the segment header. */
  readonly previous: number;
}

/** Encodes a block. Returns its parts, which must be written together, and its CRC. */
export function encodeBlock(
  context: BlockContext,
  records: readonly Uint8Array[],
): { readonly pieces: readonly Uint8Array[]; readonly bytes: number; readonly crc: number } {
  const length = records.reduce((sum, piece) => sum + piece.length, 0);
  const padding = Buffer.alloc(-(blockHeaderBytes + length) & (blockAlignBytes - 1));
  const header = new ByteWriter(blockHeaderBytes)
    .u32(length + padding.length)
    .u16(blockVersion)
    .u16(context.shard)
    .u32(context.previous)
    .u32(0)
    .u32(0)
    .finish();
  let crc = crc32(header.subarray(0, BLOCK_HEADER_CRC_OFFSET), context.salt);
  header.writeUInt32LE(crc, BLOCK_HEADER_CRC_OFFSET);
  for (const piece of records) crc = crc32(piece, crc);
  crc = crc32(padding, crc);
  header.writeUInt32LE(crc, BLOCK_CRC_OFFSET);
  const bytes = blockHeaderBytes + length + padding.length;
  return { pieces: [header, ...records, padding], bytes, crc };
}

/** A valid block of any version. */
export interface Block {
  readonly version: number;
  readonly records: Buffer;
  readonly crc: number;
  readonly previous: number;
  /** The offset of the next block. */
  readonly end: number;
}

/**
 * Decodes the block at `offset`. Returns undefined if it is not valid. The caller must check `version`, which
 * is only reliable with a correct CRC (rule V7), and `previous`.
 */
export function decodeBlock(file: Buffer, offset: number, { shard, salt }: SegmentKey): Block | undefined {
  const start = offset + blockHeaderBytes;
  if (start > file.length) return undefined;
  const headerCrc = file.readUInt32LE(offset + BLOCK_HEADER_CRC_OFFSET);
  if (crc32(file.subarray(offset, offset + BLOCK_HEADER_CRC_OFFSET), salt) !== headerCrc) return undefined;
  const end = start + file.readUInt32LE(offset);
  if (end === start || end % blockAlignBytes !== 0 || end > file.length) return undefined;
  const records = file.subarray(start, end);
  const crc = file.readUInt32LE(offset + BLOCK_CRC_OFFSET);
  if (file.readUInt16LE(offset + BLOCK_SHARD_OFFSET) !== shard || crc32(records, headerCrc) !== crc)
    return undefined;
  const version = file.readUInt16LE(offset + BLOCK_VERSION_OFFSET);
  return { version, records, crc, previous: file.readUInt32LE(offset + BLOCK_PREVIOUS_OFFSET), end };
}

/** Returns the first valid block that starts at or after `offset`. */
export function findBlock(file: Buffer, offset: number, owner: SegmentKey): Block | undefined {
  for (let at = offset; at + blockHeaderBytes <= file.length; at += blockAlignBytes) {
    const block = decodeBlock(file, at, owner);
    if (block !== undefined) return block;
  }
  return undefined;
}
