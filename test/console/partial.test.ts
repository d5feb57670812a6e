/** The console's keys screen and command line, in a process that does not host the shards. */
import type { Store } from 'holdfast';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { consoleOf } from '../console/support.ts';
import { openNonHost, openPartialMode, tagOf } from '../support/partial.ts';

const [HELD, LACKED] = [tagOf(0, 2), tagOf(1, 2)];
const user = { username: 'clerk', password: 'the-password' };
let nonHost: Store;

beforeAll(async () => {
  const cluster = await openPartialMode({ names: ['a'], shards: 2, copies: 1, timeoutMs: 60_000 });
  const users = { clerk: `on >${user.password} +@all -get ~cart:*` };
  nonHost = await openNonHost(cluster, { resp: { port: 0, users } });
  for (const tag of [HELD, LACKED]) await nonHost.hset(`cart:${tag}`, { sku: '7' });
  await nonHost.rpush(`big:${LACKED}`, Array(17).fill('x'.repeat(2 ** 20)));
  return async () => {
    await nonHost.close();
    await cluster[Symbol.asyncDispose]();
  };
}, 120_000);

describe('a console with partial replication', { timeout: 120_000 }, () => {
  it('counts, lists and shows the keys of all shards', async () => {
    const client = await consoleOf(nonHost);
    expect(await client.call('databases')).toEqual({ databases: [{ db: 0, keys: 3 }] });
    const folders = [
      { prefix: 'big:', count: 1 },
      { prefix: 'cart:', count: 2 },
    ];
    expect(await client.folder()).toMatchObject({ count: 3, folders });
    const rows = [{ cells: [{ data: 'sku' }, { data: '7' }] }];
    expect(await client.call('value', { db: 0, key: `cart:${LACKED}` })).toMatchObject({ rows });
  });

  it('shows an expiry beyond 2^53 ms as a plain store does', async () => {
    const [client, key, ttlMs] = [await consoleOf(nonHost), `far:${LACKED}`, 2 ** 60];
    await nonHost.call('SET', key, 'v', 'PX', String(BigInt(ttlMs)));
    onTestFinished(async () => void (await nonHost.del(key)));
    const shown = { ttlMs: expect.closeTo(ttlMs, -7) };
    expect(await client.call('key', { db: 0, key })).toMatchObject(shown);
    expect(await client.folder({ prefix: 'far:' })).toMatchObject({ keys: [shown] });
  });

  it('refuses heavy reads of a shard that it does not host', async () => {
    const client = await consoleOf(nonHost);
    expect(await client.run(`LRANGE big:${LACKED} 0 -1`)).toMatch(/^TOO_LARGE the command has not run/);
    expect(await client.run(`LLEN big:${LACKED}`)).toBe('17');
    const page = client.call('value', { db: 0, key: `big:${LACKED}` });
    await expect(page).rejects.toThrow('a page of this key would have more than 16 MiB');
  });

  it('shows a restricted user only its own keys', async () => {
    const client = await consoleOf(nonHost, { user });
    expect(await client.call('databases')).toEqual({ databases: [{ db: 0 }] });
    expect(await client.folder()).toMatchObject({ count: 2, folders: [{ prefix: 'cart:' }] });
    // The share of the keys that a scan has passed would reveal their number.
    for await (const line of await client.stream('tree', { db: 0 }))
      expect(line).toMatchObject(line.type === 'progress' ? { done: 0 } : { type: 'folder' });
    for (const key of [`big:${LACKED}`, 'missing'])
      for (const call of ['key', 'value'] as const)
        await expect(client.call(call, { db: 0, key })).rejects.toMatchObject({ code: 'NOPERM' });
    expect(await client.run(`LRANGE big:${LACKED} 0 -1`)).toMatch(/^NOPERM/);
  });
});
