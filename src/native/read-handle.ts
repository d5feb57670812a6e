/** The part of a native handle that reads. */
import type { NativeHandle } from './addon.ts';

const notHere = (): undefined => undefined;

/**
 * The read functions of a process without a copy of the data. Each returns `undefined`, which for every handle means that
 * this process may not read the key. The caller then throws the error that explains why.
 */
export const NO_READS = {
  call: notHere,
  get: notHere,
  strlen: notHere,
  exists: notHere,
  pttl: notHere,
  hget: notHere,
  hexists: notHere,
  hlen: notHere,
  hgetall: notHere,
  llen: notHere,
  lrange: notHere,
  sismember: notHere,
  scard: notHere,
  smembers: notHere,
  zscore: notHere,
  zrank: notHere,
  zcard: notHere,
  zrange: notHere,
  zrevrange: notHere,
  zrangeScored: notHere,
  zrevrangeScored: notHere,
} as const;

/** The functions of a handle that read-only methods use. */
export type ReadHandle<B extends string | Buffer> = Pick<NativeHandle<B>, keyof typeof NO_READS>;
