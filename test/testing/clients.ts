/** Clients for the tests of `holdfast/testing`. */
import { Redis, type RedisOptions } from 'ioredis';
import { onTestFinished } from 'vitest';

/** Returns a client that reconnects without a delay, and that the end of the test closes. */
export function clientOf(url: string, options: Omit<RedisOptions, 'replyMapping'> = {}): Redis {
  const client = new Redis(url, { retryStrategy: () => 1, ...options });
  client.on('error', () => {});
  onTestFinished(() => client.disconnect());
  return client;
}
