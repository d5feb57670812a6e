/** Stores with users, and clients that end with their test. */
import { Redis } from 'ioredis';
import { onTestFinished } from 'vitest';
import { type OpenOptions, open, type RespOptions, type Store } from '../../../dist/index.js';

export async function storeWith(resp: RespOptions, options: OpenOptions = {}): Promise<Store> {
  const store = await open({ ...options, resp: { port: 0, ...resp } });
  onTestFinished(() => store.close());
  return store;
}

export const portOf = (store: Store | undefined): number => store?.respAddress?.port ?? 0;

/** Returns a client that sends no commands of its own, and never reconnects. */
export async function clientOf(port: number, ...credentials: string[]): Promise<Redis> {
  const quiet = { enableReadyCheck: false, disableClientInfo: true, protocol: 2 } as const;
  const client = new Redis({ host: '127.0.0.1', port, retryStrategy: () => null, ...quiet });
  client.on('error', () => {});
  onTestFinished(() => client.disconnect());
  if (credentials.length > 0) await client.call('AUTH', ...credentials);
  return client;
}
