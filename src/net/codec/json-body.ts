import { protocolError } from '../../base/errors.ts';
import { boolean, objectOf, optional, type Shape, string } from '../../base/json-shape.ts';
import { encodeFrame, type FrameKind, noShard } from './frame.ts';

/** Encodes a frame with a JSON body. */
export function encodeJson(kind: FrameKind, value: unknown): Buffer {
  return encodeFrame(kind, noShard, Buffer.from(JSON.stringify(value ?? null, omitNonFinite)));
}

/** JSON would turn `Infinity` and `NaN` into `null`, which the receiver refuses in the place of an optional number. */
function omitNonFinite(_key: string, value: unknown): unknown {
  return typeof value === 'number' && !Number.isFinite(value) ? undefined : value;
}

/**
 * Decodes the body of such a frame. `noun` names the message in errors.
 *
 * @throws HoldfastError `PROTOCOL` if the body is not valid JSON, or does not have this shape.
 */
export function decodeJson<T>(body: Uint8Array, shape: Shape<T>, noun: string): T {
  let value: unknown;
  try {
    value = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(body));
  } catch {
    // Catch-all: only the decoder and the parser run here.
    throw protocolError(`a malformed ${noun}: it is not valid JSON`);
  }
  return checkJson(value, shape, noun);
}

/** Like {@link decodeJson}, for a value that is already parsed. */
export function checkJson<T>(value: unknown, shape: Shape<T>, noun: string): T {
  const path = shape(value);
  if (path === undefined) return value as T;
  throw protocolError(`a malformed ${noun}: ${path === '' ? 'wrong type' : `invalid ${path.slice(1)}`}`);
}

/** The body of a `bye` frame: why the connection ends. */
export interface ByeBody {
  /** `CLOSING`, or the code of the error that refuses the receiver. */
  readonly code: string;
  readonly message: string;
  /** Set if the receiver is refused because of its secret. */
  readonly hasOtherSecret?: boolean;
}

export const BYE = objectOf<ByeBody>({ code: string, message: string, hasOtherSecret: optional(boolean) });

/** @throws HoldfastError `PROTOCOL` */
export function decodeBye(body: Uint8Array): ByeBody {
  return decodeJson(body, BYE, 'bye');
}
