/** A real Redis or Valkey that follows a store. */
import type { Store } from 'holdfast';
import { Redis } from 'ioredis';
import { expect } from 'vitest';
import { startPrimary } from '../../store/upstream/support.ts';
import { ask, infoOf } from '../ask.ts';

export const RESP = { resp: { port: 0 } };
export const PATIENT = { timeout: 20_000, interval: 20 };
export const library = (name: string): string =>
  `#!lua name=${name}\nredis.register_function('${name}', function(keys) return redis.call('INCR', keys[1]) end)`;

export function clientOf(port: number | undefined): Redis & Disposable {
  const client = new Redis({ host: '127.0.0.1', port: port ?? 0 });
  return Object.assign(client, { [Symbol.dispose]: () => client.disconnect() });
}

/** Starts a replica. `source` and `target` are clients of the store and of the replica. */
export async function replicaOf(store: Store, program = 'redis-server') {
  const server = await startPrimary([], program);
  const [source, target] = [clientOf(store.respAddress?.port), server.client];
  await target.replicaof('127.0.0.1', store.respAddress?.port ?? 0);
  const caughtUp = () => ask(source, 'HOLDFAST.WAITREPLICAS 1 20000');
  const differences = () => server.differences(store);
  return {
    server,
    source,
    target,
    caughtUp,
    differences,
    /** Keys can expire between the two saves. A wrong command causes a difference that remains. */
    async expectEqual(): Promise<void> {
      await caughtUp();
      await expect.poll(differences, { timeout: 10_000 }).toEqual([]);
      expect((await infoOf(target)).unexpected_error_replies).toBe('0');
    },
    async [Symbol.asyncDispose](): Promise<void> {
      source.disconnect();
      await server[Symbol.asyncDispose]();
    },
  };
}
