/**
 * Encodes the messages of `raft/types.ts`. Each message type has a layout, and the compiler compares it with
 * the type. A new field does not compile until the layout contains it.
 * Of `append` and `appendReply`, only the envelope is read here. The rest belongs to `native/src/log/frames.rs`.
 */

import { protocolError } from '../../base/errors.ts';
import { limits } from '../../base/limits.ts';
import { ByteReader, type ByteWriter } from '../../disk/byte-cursor.ts';
import type { EntryId, Heartbeat, HeartbeatReply, Message } from '../../raft/types.ts';
import { beginFrame, encodeFrame, endFrame, FrameKind, noShard } from './frame.ts';
import { memberIdBytes, readMemberId, writeMemberId } from './member-id.ts';

type MessageType = Message['type'];
type MessageOf<T extends MessageType> = Extract<Message, { type: T }>;

/** `count`: 0 to 2^53 - 1. `countOrNone`: the same and -1. `time`: a double. `bytes`: at most 255 bytes. */
type FieldCodec<V> = V extends boolean
  ? 'flag'
  : V extends number
    ? 'count' | 'countOrNone' | 'time'
    : V extends EntryId
      ? 'entryId'
      : 'bytes';
type AnyCodec = 'flag' | 'count' | 'countOrNone' | 'time' | 'entryId' | 'bytes';
type Layout<M> = {
  readonly [K in Exclude<keyof M, 'type' | 'from' | 'to' | 'term' | 'body'>]: FieldCodec<M[K]>;
};

/** The fields in the order in which they are encoded. */
const layouts: { readonly [T in MessageType]: Layout<MessageOf<T>> } = {
  preVote: { lastIndex: 'count', lastTerm: 'count', round: 'count' },
  preVoteReply: { granted: 'flag', round: 'count' },
  vote: { lastIndex: 'count', lastTerm: 'count', transfer: 'flag' },
  voteReply: { granted: 'flag', promiseRemaining: 'time' },
  heartbeat: {
    commit: 'count',
    sentAt: 'time',
    readRound: 'count',
    leased: 'flag',
    isResting: 'flag',
    echoAt: 'time',
    time: 'bytes',
  },
  heartbeatReply: {
    sentAt: 'time',
    readRound: 'count',
    repliedAt: 'time',
    wantsLease: 'flag',
    allowsRest: 'flag',
    wantsLog: 'flag',
    lacksData: 'flag',
    isReplaying: 'flag',
  },
  append: {},
  appendReply: {},
  snapshotChunk: { entryId: 'entryId', sentAt: 'time' },
  snapshotReply: { ok: 'flag', index: 'count', sentAt: 'time' },
  timeoutNow: {},
  readIndex: { id: 'count' },
  readIndexReply: { id: 'count', index: 'countOrNone' },
  leaseGrant: { repliedAt: 'time', durationMs: 'time', index: 'count' },
  leaseRecall: {},
  leaseReturn: { returnedAt: 'time' },
};

/** Other versions know these numbers, so they are never reused. */
const typeCodes: { readonly [T in MessageType]: number } = {
  preVote: 1,
  preVoteReply: 2,
  vote: 3,
  voteReply: 4,
  heartbeat: 5,
  heartbeatReply: 6,
  append: 7,
  appendReply: 8,
  snapshotChunk: 9,
  snapshotReply: 10,
  timeoutNow: 11,
  readIndex: 12,
  readIndexReply: 13,
  leaseGrant: 14,
  leaseRecall: 15,
  leaseReturn: 16,
};

interface WireLayout {
  readonly type: MessageType;
  readonly fields: readonly (readonly [name: string, codec: AnyCodec])[];
}

const layoutsByCode = new Map<number, WireLayout>();
const layoutsByType = new Map<MessageType, WireLayout>();
for (const [type, code] of Object.entries(typeCodes) as [MessageType, number][]) {
  const layout = { type, fields: Object.entries(layouts[type]) as [string, AnyCodec][] };
  layoutsByCode.set(code, layout);
  layoutsByType.set(type, layout);
}

const ENVELOPE_BYTES = 1 + 2 * memberIdBytes + 8;
const fixedBytes: { readonly [C in Exclude<AnyCodec, 'bytes'>]: number } = {
  flag: 1,
  count: 8,
  countOrNone: 8,
  time: 8,
  entryId: 16,
};

type Fields = Record<string, unknown>;

function layoutOf(message: Message): WireLayout {
  const layout = layoutsByType.get(message.type);
  if (layout === undefined) throw new TypeError(`unknown message type ${String(message.type)}`);
  return layout;
}

function messageBytes(message: Message): number {
  let sum = ENVELOPE_BYTES;
  for (const [, codec] of layoutOf(message).fields) {
    if (codec === 'bytes') sum += 1 + (message as MessageOf<'heartbeat'>).time.length;
    else sum += fixedBytes[codec];
  }
  return sum;
}

function writeMessage(writer: ByteWriter, message: Message): void {
  writer.u8(typeCodes[message.type]);
  writeMemberId(writer, message.from);
  writeMemberId(writer, message.to).count(message.term);
  const fields = message as Message & Fields;
  for (const [name, codec] of layoutOf(message).fields) writeField(writer, codec, fields[name]);
}

function writeField(writer: ByteWriter, codec: AnyCodec, value: unknown): void {
  switch (codec) {
    case 'flag':
      writer.u8(value === true ? 1 : 0);
      return;
    case 'count':
      writer.count(value as number);
      return;
    case 'countOrNone':
      writer.count((value as number) + 1);
      return;
    case 'time':
      writer.f64(value as number);
      return;
    case 'entryId':
      writer.count((value as EntryId).index).count((value as EntryId).term);
      return;
    case 'bytes':
      writer.u8((value as Uint8Array).length).bytes(value as Uint8Array);
  }
}

function readMessage(reader: ByteReader): Message {
  const code = reader.u8();
  const layout = layoutsByCode.get(code);
  if (layout === undefined) throw protocolError(`message type ${code} is unknown`);
  const message: Fields = { type: layout.type };
  message.from = readMemberId(reader);
  message.to = readMemberId(reader);
  message.term = reader.count();
  for (const [name, codec] of layout.fields) message[name] = readField(reader, codec);
  return message as Fields & Message;
}

function readField(reader: ByteReader, codec: AnyCodec): unknown {
  switch (codec) {
    case 'flag':
      return reader.flag();
    case 'count':
      return reader.count();
    case 'countOrNone':
      return reader.count() - 1;
    case 'time':
      return reader.f64();
    case 'entryId':
      return { index: reader.count(), term: reader.count() };
    case 'bytes':
      // A copy, because a view would keep the whole frame in memory.
      return new Uint8Array(reader.bytes(reader.u8()));
  }
}

/** Encodes a frame with one message of a shard. */
export function encodeMessage(shard: number, message: Message): Buffer {
  if ('body' in message) return encodeFrame(FrameKind.message, shard, message.body);
  const writer = beginFrame(FrameKind.message, shard, messageBytes(message));
  writeMessage(writer, message);
  return endFrame(writer);
}

/**
 * Decodes the body of a `message` frame.
 *
 * @throws HoldfastError `PROTOCOL`
 */
export function decodeMessage(body: Uint8Array): Message {
  const reader = new ByteReader(body);
  const message = readMessage(reader);
  if (message.type === 'append' || message.type === 'appendReply') return { ...message, body };
  reader.finish();
  return message;
}

/** A message of a shard. */
export interface ShardMessage<M extends Message> {
  readonly shard: number;
  readonly message: M;
}

/** Encodes a frame with the heartbeats of several shards. */
export function encodeHeartbeats(heartbeats: readonly ShardMessage<Heartbeat>[]): Buffer {
  return encodeCollected(FrameKind.heartbeats, heartbeats);
}

/** Encodes a frame with the heartbeat replies of several shards. */
export function encodeHeartbeatReplies(replies: readonly ShardMessage<HeartbeatReply>[]): Buffer {
  return encodeCollected(FrameKind.heartbeatReplies, replies);
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeHeartbeats(body: Uint8Array): ShardMessage<Heartbeat>[] {
  return decodeCollected(body, (message) => (message.type === 'heartbeat' ? message : undefined));
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeHeartbeatReplies(body: Uint8Array): ShardMessage<HeartbeatReply>[] {
  return decodeCollected(body, (message) => (message.type === 'heartbeatReply' ? message : undefined));
}

function encodeCollected(kind: FrameKind, messages: readonly ShardMessage<Message>[]): Buffer {
  let bodyBytes = 2;
  for (const { message } of messages) bodyBytes += 2 + messageBytes(message);
  const writer = beginFrame(kind, noShard, bodyBytes).u16(messages.length);
  for (const { shard, message } of messages) {
    writer.u16(shard);
    writeMessage(writer, message);
  }
  return endFrame(writer);
}

function decodeCollected<M extends Message>(
  body: Uint8Array,
  accept: (message: Message) => M | undefined,
): ShardMessage<M>[] {
  const reader = new ByteReader(body);
  const length = reader.u16();
  if (length > limits.shardsMax) throw protocolError(`${length} shards in one frame`);
  const messages: ShardMessage<M>[] = [];
  for (let i = 0; i < length; i += 1) {
    const shard = reader.u16();
    const message = readMessage(reader);
    const accepted = accept(message);
    if (accepted === undefined) throw protocolError(`a message of type ${message.type} among heartbeats`);
    messages.push({ shard, message: accepted });
  }
  reader.finish();
  return messages;
}
