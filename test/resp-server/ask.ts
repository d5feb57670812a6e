/** Requests as lines of text. */
import type { Redis } from 'ioredis';

/** Returns the reply, or the message of an error. */
export function ask(redis: Redis, line: string): Promise<unknown> {
  const [name = '', ...args] = line.split(' ');
  return redis.call(name, ...args).catch((error: Error) => error.message);
}

/** Returns the fields of all sections of `INFO`. */
export async function infoOf(redis: Redis): Promise<Record<string, string>> {
  const lines = (await redis.info('everything')).matchAll(/^([^#:\s]+):(.*)\r$/gm);
  return Object.fromEntries(Array.from(lines, ([, name, value]) => [name, value]));
}
