import { protocolError } from '../../errors.js';
import { encodeFrame, type FrameKind, noShard } from './frame.js';

/** Encodes a frame with a JSON body. */
export function encodeJson(kind: FrameKind, value: unknown): Buffer {
  return encodeFrame(kind, noShard, Buffer.from(JSON.stringify(value ?? null)));
}

/**
 * Decodes the body of such a frame.
 *
 * @throws HoldfastError `PROTOCOL`
 */
export function decodeJson(body: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body));
  } catch {
    throw protocolError('a body is not JSON');
  }
}

/** The body of a `bye` frame: why the connection ends. */
export interface ByeBody {
  /** `CLOSING`, or the code of the error that refuses the receiver. */
  readonly code: string;
  readonly message: string;
}

/** @throws HoldfastError `PROTOCOL` */
export function decodeBye(body: Uint8Array): ByeBody {
  const value = decodeJson(body);
  if (typeof value === 'object' && value !== null && 'code' in value && 'message' in value) {
    const { code, message } = value;
    if (typeof code === 'string' && typeof message === 'string') return { code, message };
  }
  throw protocolError('a bye frame without code and message');
}
