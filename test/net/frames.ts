import { type Frame, FrameDecoder } from '../../src/net/codec/frame.ts';

/** Decodes the first frame in `bytes`. */
export function frameOf(bytes: Buffer | undefined): Frame {
  const frames: Frame[] = [];
  new FrameDecoder(1 << 16).push(bytes ?? Buffer.alloc(0), (frame) => frames.push(frame));
  return frames[0] as Frame;
}
