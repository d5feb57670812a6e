/** A real server for a store to follow, and the comparison of their data. */
import { join } from 'node:path';
import type { Store } from 'holdfast';
import { diffRdb } from 'holdfast/rdb';
import { Redis } from 'ioredis';
import { vi } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';
import { startRedis } from '../../support/redis.ts';

/** Starts a server with a client. */
export async function startPrimary(flags: readonly string[] = [], program = 'redis-server', port?: number) {
  const dir = temporaryDirectory();
  const fixed = ['--dir', dir.path, '--repl-diskless-sync-delay', '0', '--enable-debug-command', 'yes'];
  const server = await startRedis([...fixed, ...flags], port, program);
  const client = new Redis(server.port, '127.0.0.1');
  return {
    client,
    port: server.port,
    pid: server.pid,
    url: `redis://127.0.0.1:${server.port}`,
    /** Returns a number of `INFO`. */
    stat: async (name: string) => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(await client.info())?.[1]),
    /** Returns the keys and libraries that differ in the RDB files of the server and a store. */
    async differences(store: Store): Promise<unknown[]> {
      const [theirs, ours] = [join(dir.path, 'dump.rdb'), join(dir.path, 'store.rdb')];
      await store.dbsize();
      await Promise.all([client.save(), store.save(ours, { version: 12 })]);
      return Array.fromAsync(diffRdb(theirs, ours, { strings: true }));
    },
    async [Symbol.asyncDispose]() {
      client.disconnect();
      await server[Symbol.asyncDispose]();
      dir.remove();
    },
  };
}

export type Primary = Awaited<ReturnType<typeof startPrimary>>;

/** Resolves to the next event `followFailed`. */
export function nextFailure(store: Store): Promise<{ code: string; message: string }> {
  return new Promise((resolve) => store.on('followFailed', resolve));
}

/** Waits for a state that has no event. */
export function until(condition: () => unknown): Promise<unknown> {
  return vi.waitUntil(condition, { timeout: 30_000, interval: 10 });
}

/** Repeats `write` until the returned function is called. */
export function keepWriting(write: () => Promise<unknown>): () => Promise<void> {
  let isStopped = false;
  const writing = (async () => {
    while (!isStopped) await write();
  })();
  writing.catch(() => {});
  return () => {
    isStopped = true;
    return writing;
  };
}
