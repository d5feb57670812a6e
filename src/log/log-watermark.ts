/**
 * The file `watermark` of a log. It contains the position up to which the log is durable. Recovery refuses a
 * log that ends before it, because acknowledged data is missing (section 2.12).
 *
 *     u16 version, u16 0, u32 crc of last block, u64 segment sequence, u64 segment length, 16 bytes boot id,
 *     u32 crc
 *
 * The file fits into one disk sector. A crash during a write leaves either the old or the new content.
 */

import { closeSync, ftruncateSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { codeOf } from '../base/kinds.js';
import { HoldfastError } from '../errors.js';
import { openPrivateSync } from '../files/private-files.js';
import { lockUnlessTaken } from '../native/file-lock.js';
import { OPEN_OR_CREATE, retryWhileBusySync } from '../platform/files.js';
import { ByteReader, ByteWriter } from './byte-cursor.js';
import { corrupt, type Disk, fileError, newerFormat, writeAll } from './durable-file.js';

/** A position in a log: the end of a block or of a segment header. */
export interface LogPosition {
  /** Sequence number of the segment. */
  readonly sequence: number;
  /** Offset in the segment. */
  readonly bytes: number;
  /** CRC of the block or header that ends at the position. */
  readonly crc: number;
}

/** The content of the file. */
export interface WatermarkRecord {
  readonly position: LogPosition;
  /**
   * With `fsync: 'everysec'`, the id of the system start in which the log was written. After a restart of the
   * system, acknowledged writes after `position` can be missing. Undefined if all acknowledged writes are
   * durable.
   */
  readonly unsyncedBoot: string | undefined;
}

const VERSION = 1;
const SIZE_BYTES = 44;
const CRC_BYTES = 4;
/** How long a writer waits for the lock, which {@link isLogOpen} in another process takes for a moment. */
const LOCK_WAIT_MS = 500;
const LOCK_RETRY_MS = 5;
const noBoot = '0'.repeat(32);

function pathOf(dir: string): string {
  return join(dir, 'watermark');
}

function encode({ position, unsyncedBoot }: WatermarkRecord): Buffer {
  const bytes = new ByteWriter(SIZE_BYTES)
    .u16(VERSION)
    .u16(0)
    .u32(position.crc)
    .count(position.sequence)
    .count(position.bytes)
    .bytes(Buffer.from(unsyncedBoot ?? noBoot, 'hex'))
    .u32(0)
    .finish();
  bytes.writeUInt32LE(crc32(bytes.subarray(0, -CRC_BYTES)), SIZE_BYTES - CRC_BYTES);
  return bytes;
}

/**
 * Reads the watermark of the log in `dir`.
 *
 * @throws HoldfastError `CORRUPT` if it is missing or damaged, `VERSION`, `IO`.
 */
export function readWatermark(dir: string): WatermarkRecord {
  const path = pathOf(dir);
  let file: Buffer;
  try {
    file = retryWhileBusySync(() => readFileSync(path));
  } catch (error) {
    if (codeOf(error) === 'ENOENT') throw corrupt(path, 0, 'the file is missing');
    throw fileError('read', path, error);
  }
  const end = file.length - CRC_BYTES;
  if (end < 0 || file.readUInt32LE(end) !== crc32(file.subarray(0, end))) {
    throw corrupt(path, 0, 'the checksum is wrong');
  }
  const reader = new ByteReader(file.subarray(0, end));
  const version = reader.u16();
  if (version !== VERSION) throw newerFormat(path, version);
  reader.u16();
  const crc = reader.u32();
  const position = { sequence: reader.count(), bytes: reader.count(), crc };
  const boot = reader.bytes(16).toString('hex');
  return { position, unsyncedBoot: boot === noBoot ? undefined : boot };
}

/** The watermark of an open log. */
export class Watermark {
  readonly #disk: Disk;
  readonly #fd: number;
  #synced = true;

  /**
   * Opens and locks the file in `dir`, so that the log has only one writer (rule I8). `w` creates or empties it.
   *
   * @throws HoldfastError `IO` if another writer has the log open.
   */
  constructor(dir: string, disk: Disk, flags: 'r+' | 'w' = 'r+') {
    this.#disk = disk;
    this.#fd = retryWhileBusySync(() => openPrivateSync(pathOf(dir), flags === 'w' ? OPEN_OR_CREATE : flags));
    try {
      lockAsWriter(this.#fd, dir);
      if (flags === 'w') ftruncateSync(this.#fd);
    } catch (error) {
      this.close();
      throw error;
    }
  }

  /**
   * Writes a position up to which the log is already durable. The file itself is not synced, so it can
   * contain an earlier position after a power failure. That is harmless, because recovery also reads the
   * blocks after it.
   */
  write(record: WatermarkRecord): void {
    this.#synced = false;
    writeAll(this.#disk, this.#fd, [encode(record)], 0);
  }

  /** Makes the last {@link write} durable. */
  sync(): void {
    if (this.#synced) return;
    this.#disk.datasync(this.#fd);
    this.#synced = true;
  }

  close(): void {
    closeSync(this.#fd);
  }
}

function lockAsWriter(fd: number, dir: string): void {
  for (let waitedMs = 0; !lockUnlessTaken(fd); waitedMs += LOCK_RETRY_MS) {
    if (waitedMs >= LOCK_WAIT_MS)
      throw new HoldfastError('IO', `the log in ${dir} is in use by another process; close that store first`);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, LOCK_RETRY_MS);
  }
}

/** Whether a writer has the log in `dir` open. Each writer locks the watermark, so this needs no lock file (rule I8). */
export function isLogOpen(dir: string): boolean {
  let fd: number;
  try {
    fd = openPrivateSync(pathOf(dir), 'r+');
  } catch {
    // There is no log yet, or the caller will get the same error when it opens the log.
    return false;
  }
  const isOpen = !lockUnlessTaken(fd);
  closeSync(fd);
  return isOpen;
}
