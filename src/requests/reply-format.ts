/** The forms in which callers receive replies: JavaScript values for methods, and RESP for Redis clients. */

import type { ReplyEncoding, ReplyValue } from '../native/addon.ts';
import { type Argument, type Encoded, type NativeHandle, native } from '../native/addon.ts';
import { decodeReply } from '../resp/codec/reply.ts';
import type { Decode } from './logs.ts';

/** Longer encoded replies are returned as Buffers, shorter ones as strings. */
const TEXT_BYTES_MAX = 4096;
/** Replies up to this size are converted without a native call. Most writes return `OK` or a small integer. */
const SHORT_REPLY_BYTES = 5;

/** Produces replies of the type `R`. The functions that take a handle return `undefined` if it refuses to read now. */
export interface ReplyFormat<R> {
  call(handle: NativeHandle, argv: readonly Argument[]): R | undefined;
  transaction(handle: NativeHandle, argvs: readonly (readonly Argument[])[]): R | undefined;
  /** Converts a reply from the log's encoding. */
  readonly decode: Decode<R>;
}

/** Decodes replies with strings instead of Buffers. */
export const decodeText: Decode<ReplyValue> = (replies, start) => decodeReply(replies, false, start);
/** Decodes replies with Buffers instead of strings. */
export const decodeBytes: Decode<ReplyValue> = (replies, start) => decodeReply(replies, true, start);

/** Values, and exceptions for the errors of commands. `bytes` must be the same as for the handles. */
export function valueFormat(bytes: boolean): ReplyFormat<ReplyValue> {
  return {
    call: (handle, argv) => handle.call(argv),
    transaction: (handle, argvs) => handle.transaction(argvs),
    decode: bytes ? decodeBytes : decodeText,
  };
}

/** Converts a reply to a latin1 string. */
function textOf(bytes: Buffer, start: number, end: number): string {
  if (end - start > SHORT_REPLY_BYTES) return bytes.toString('latin1', start, end);
  const at = (offset: number): number => bytes[Math.min(start + offset, end - 1)] ?? 0;
  return String.fromCharCode(at(0), at(1), at(2), at(3), at(4)).slice(0, end - start);
}

function respFormat(encoding: ReplyEncoding): ReplyFormat<Encoded> {
  return {
    call: (handle, argv) => handle.callEncoded(argv, encoding),
    transaction: (handle, argvs) => handle.transactionEncoded(argvs, encoding),
    decode(replies, start, end) {
      const kind = replies[start];
      // The log uses encoding 0. Simple strings, errors, integers and bulk strings are the same in every encoding.
      const isEqual = encoding === 0 || kind === 0x2b || kind === 0x2d || kind === 0x3a || kind === 0x24;
      if (!isEqual) return native.transcodeReply(replies.subarray(start, end), encoding);
      if (end - start > TEXT_BYTES_MAX) return Buffer.from(replies.subarray(start, end));
      return textOf(replies, start, end);
    },
  };
}

/** RESP in each encoding, also for the errors of commands. */
export const RESP: Readonly<Record<ReplyEncoding, ReplyFormat<Encoded>>> = {
  0: respFormat(0),
  2: respFormat(2),
  3: respFormat(3),
};
