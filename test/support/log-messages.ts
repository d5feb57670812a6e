/** Encodes and decodes all fields of `append` and `appendReply` for tests, independently of `native/src/log/frames.rs`. */
import { ByteReader, ByteWriter } from '../../src/disk/byte-cursor.ts';
import { memberIdBytes, writeMemberId } from '../../src/net/codec/member-id.ts';
import { decodeMessage, encodeMessage } from '../../src/net/codec/message-codec.ts';
import { entryKindCode, entryOf } from '../../src/raft/log.ts';
import type {
  Append,
  AppendReply,
  Entry,
  LogIndex,
  Message,
  Milliseconds,
  Term,
} from '../../src/raft/types.ts';

export interface FullAppend extends Omit<Append, 'body'> {
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  readonly commit: LogIndex;
  readonly sentAt: Milliseconds;
  readonly quiet: boolean;
  readonly entries: readonly Entry[];
}

export interface FullAppendReply extends Omit<AppendReply, 'body'> {
  readonly ok: boolean;
  readonly index: LogIndex;
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
  readonly sentAt: Milliseconds;
}

/** A message with fields in the place of `body`. */
export type FullMessage = Exclude<Message, Append | AppendReply> | FullAppend | FullAppendReply;

const TYPE_CODES = { append: 7, appendReply: 8 } as const;
const ENVELOPE_BYTES = 1 + 2 * memberIdBytes + 8;
/** Both types have four numbers and a flag. */
const FIELDS_BYTES = 4 * 8 + 1;
const ENTRY_HEADER_BYTES = 8 + 8 + 1 + 4;

function begin({ type, from, to, term }: FullAppend | FullAppendReply, entriesBytes: number): ByteWriter {
  const writer = new ByteWriter(ENVELOPE_BYTES + FIELDS_BYTES + entriesBytes).u8(TYPE_CODES[type]);
  return writeMemberId(writeMemberId(writer, from), to).count(term);
}

function encodeBody(message: FullAppend | FullAppendReply): Buffer {
  if (message.type === 'appendReply') {
    const writer = begin(message, 0).u8(Number(message.ok)).count(message.index);
    return writer.count(message.hintIndex).count(message.hintTerm).f64(message.sentAt).finish();
  }
  const entriesBytes = message.entries.reduce((sum, { data }) => sum + ENTRY_HEADER_BYTES + data.length, 4);
  const writer = begin(message, entriesBytes).count(message.prevIndex).count(message.prevTerm);
  writer.count(message.commit).f64(message.sentAt).u8(Number(message.quiet)).u32(message.entries.length);
  for (const { index, term, kind, data } of message.entries)
    writer.count(index).count(term).u8(entryKindCode(kind)).u32(data.length).bytes(data);
  return writer.finish();
}

/** Returns the message as the Raft core receives it. */
export function packMessage(message: FullMessage): Message {
  if (message.type !== 'append' && message.type !== 'appendReply') return message;
  const { type, from, to, term } = message;
  return { type, from, to, term, body: encodeBody(message) };
}

const readAppend = (reader: ByteReader) => ({
  type: 'append' as const,
  prevIndex: reader.count(),
  prevTerm: reader.count(),
  commit: reader.count(),
  sentAt: reader.f64(),
  quiet: reader.flag(),
  entries: Array.from({ length: reader.u32() }, () =>
    entryOf({
      index: reader.count(),
      term: reader.count(),
      kind: reader.u8(),
      data: reader.bytes(reader.u32()),
    }),
  ),
});

const readReply = (reader: ByteReader) => ({
  type: 'appendReply' as const,
  ok: reader.flag(),
  index: reader.count(),
  hintIndex: reader.count(),
  hintTerm: reader.count(),
  sentAt: reader.f64(),
});

/** The reverse of {@link packMessage}. The data of entries are views of the body. */
export function unpackMessage(message: Message): FullMessage {
  if (!('body' in message)) return message;
  const { from, to, term, body } = message;
  const reader = new ByteReader(body.subarray(ENVELOPE_BYTES));
  const fields = message.type === 'append' ? readAppend(reader) : readReply(reader);
  reader.finish();
  return { from, to, term, ...fields };
}

/** Encodes a frame with one message of a shard. */
export function encodeFullMessage(shard: number, message: FullMessage): Buffer {
  return encodeMessage(shard, packMessage(message));
}

/** Decodes the body of a `message` frame. */
export function decodeFullMessage(body: Uint8Array): FullMessage {
  return unpackMessage(decodeMessage(body));
}

/** The memory that the log counts for an entry besides its data. */
export const ENTRY_BYTES = 64;
