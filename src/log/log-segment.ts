/**
 * A log consists of segment files: `0000000000000001.log`, `0000000000000002.log` and so on. The header of a
 * segment contains the state after the previous ones: term and vote, snapshot mark, last index. So earlier
 * segments can be removed. It also contains the size of the previous segment, which was durable when this one
 * was created.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, fstatSync, openSync, readSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { renameSync, retryWhileBusySync } from '../platform/files.js';
import type { HardState, LogIndex, SnapshotMark } from '../raft/types.js';
import { ByteReader, ByteWriter } from './byte-cursor.js';
import {
  corrupt,
  type Disk,
  fileError,
  newerFormat,
  onDisk,
  syncDirectory,
  writeAll,
} from './durable-file.js';

/** The header of a segment. */
export interface SegmentHeader {
  readonly shard: number;
  /** 32 hexadecimal digits. */
  readonly clusterId: string;
  /** 1 for the first segment of a log. */
  readonly sequence: number;
  /** A random number. The CRCs of all blocks start from it. */
  readonly salt: number;
  /** The last index of the log when the segment was created. */
  readonly lastIndex: LogIndex;
  readonly hardState: HardState;
  readonly mark: SnapshotMark;
  /** Size of the previous segment, and the CRC of its last block. */
  readonly previousBytes: number;
  readonly previousCrc: number;
}

const MAGIC = Buffer.from('HOLDFLOG');
const VERSION = 1;
/** Size of a segment before its first block. */
export const segmentHeaderBytes = 112;
const CRC_OFFSET = segmentHeaderBytes - 4;

const fileName = /^([0-9]{16})\.log$/;
/** The name of a file that remains if the process crashes while it creates or removes a segment. */
export const segmentLeftover = /^[0-9]{16}\.log\.tmp$/;

/** Returns the sequence number in the name of a segment file, or undefined for other names. */
export function sequenceOf(name: string): number | undefined {
  const digits = fileName.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/** Returns the path of the segment with this sequence number. */
export function segmentPath(dir: string, sequence: number): string {
  return join(dir, `${String(sequence).padStart(16, '0')}.log`);
}

/** Returns a salt for a new segment. */
export function newSalt(): number {
  return randomBytes(4).readUInt32LE();
}

/** Encodes the header of a segment. */
export function encodeHeader(header: SegmentHeader): Buffer {
  const bytes = new ByteWriter(segmentHeaderBytes)
    .bytes(MAGIC)
    .u16(VERSION)
    .u16(header.shard)
    .u32(header.salt)
    .bytes(Buffer.from(header.clusterId, 'hex'))
    .count(header.sequence)
    .count(header.lastIndex)
    .count(header.hardState.term)
    .count(header.hardState.vote)
    .u32(header.previousCrc)
    .count(header.mark.index)
    .count(header.mark.term)
    .count(header.previousBytes)
    .bytes(Buffer.alloc(CRC_OFFSET - 92))
    .u32(0)
    .finish();
  bytes.writeUInt32LE(crc32(bytes.subarray(0, CRC_OFFSET)), CRC_OFFSET);
  return bytes;
}

/** Returns the CRC of an encoded header. The first block of the segment contains it. */
export function headerCrc(file: Buffer): number {
  return file.readUInt32LE(CRC_OFFSET);
}

/**
 * Decodes the header at the start of `file`. The CRC is checked before the version, so that damage is never
 * reported as a newer format (rule V7).
 *
 * @throws HoldfastError `CORRUPT`, `VERSION`
 */
export function decodeHeader(path: string, file: Buffer): SegmentHeader {
  if (file.length < segmentHeaderBytes) throw corrupt(path, 0, 'the header of the log file is truncated');
  if (!file.subarray(0, MAGIC.length).equals(MAGIC)) throw corrupt(path, 0, 'this is not a log file');
  if (headerCrc(file) !== crc32(file.subarray(0, CRC_OFFSET))) {
    throw corrupt(path, 0, 'the header of the log file is damaged');
  }
  const reader = new ByteReader(file.subarray(MAGIC.length, segmentHeaderBytes));
  const version = reader.u16();
  if (version !== VERSION) throw newerFormat(path, version);
  return {
    shard: reader.u16(),
    salt: reader.u32(),
    clusterId: reader.bytes(16).toString('hex'),
    sequence: reader.count(),
    lastIndex: reader.count(),
    hardState: { term: reader.count(), vote: reader.count() },
    previousCrc: reader.u32(),
    mark: { index: reader.count(), term: reader.count() },
    previousBytes: reader.count(),
  };
}

/**
 * Creates or replaces a segment and makes it durable. Returns its descriptor, open for writing. After a
 * crash, the path contains the old or the new file.
 */
export function createSegment(path: string, content: Uint8Array, disk: Disk): number {
  const temporary = `${path}.tmp`;
  let fd: number | undefined;
  try {
    fd = disk.create(temporary);
    writeAll(disk, fd, [content], 0);
    disk.datasync(fd);
    onDisk(disk, () => renameSync(temporary, path));
    syncDirectory(dirname(path), disk);
    return fd;
  } catch (error) {
    if (fd !== undefined) closeSync(fd);
    rmSync(temporary, { force: true });
    throw fileError('create', path, error);
  }
}

/** Reads a whole segment. The buffer has its own memory. */
export function readSegment(path: string): Buffer {
  let fd: number | undefined;
  try {
    fd = retryWhileBusySync(() => openSync(path, 'r'));
    const bytes = Buffer.allocUnsafeSlow(fstatSync(fd).size);
    let filled = 0;
    while (filled < bytes.length) {
      const read = readSync(fd, bytes, filled, bytes.length - filled, filled);
      if (read === 0) break;
      filled += read;
    }
    return bytes.subarray(0, filled);
  } catch (error) {
    throw fileError('read', path, error);
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}
