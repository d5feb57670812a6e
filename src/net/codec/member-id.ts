import type { ByteReader, ByteWriter } from '../../disk/byte-cursor.ts';
import type { MemberId } from '../../raft/types.ts';

const HALF = 2 ** 32;

/** Size of an encoded member id. */
export const memberIdBytes = 6;

export function writeMemberId(writer: ByteWriter, id: MemberId): ByteWriter {
  return writer.u32(id % HALF).u16(Math.floor(id / HALF));
}

/** @throws HoldfastError `PROTOCOL` */
export function readMemberId(reader: ByteReader): MemberId {
  const low = reader.u32();
  return reader.u16() * HALF + low;
}
