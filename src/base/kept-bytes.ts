/**
 * Copies bytes that are kept for long. Short results of `Buffer.from` and `Buffer.concat`, and short pieces from our
 * sockets, are slices of a 64 KiB pool, all of which they keep alive. This copy has its own memory, but is slower to make.
 */
export function keptCopy(bytes: Uint8Array): Buffer {
  const copy = Buffer.alloc(bytes.length);
  copy.set(bytes);
  return copy;
}
