/** A move is interrupted during its first copy, has a server that is never idle, or continues to another server. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { open, type Store } from 'holdfast';
import { test as anyTest, describe, expect, onTestFinished } from 'vitest';
import { repliesOf } from '../../resp-server/raw-client.ts';
import { clientOf, RESP, replicaOf } from '../../resp-server/replication/support.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { repetitions } from '../../support/effort.ts';
import { redisVersion, SERVERS } from '../../support/redis.ts';
import { type Primary, startPrimary, until } from './support.ts';

const fails = (call: Promise<unknown>, code: string) => expect(call).rejects.toMatchObject({ code });
const isReceiving = (store: Store) => until(() => store.upstream.status()?.progress?.bytes);
const temporaryFiles = (dir: string) => readdirSync(dir).filter((name) => name.startsWith('holdfast-rdb-'));

/** Starts a server that needs 30 seconds for a copy. */
async function startSlow(program: string): Promise<Primary> {
  const primary = await startPrimary(['--rdb-key-save-delay', '100000'], program);
  await primary.client.mset(Array.from({ length: 300 }, (_, i) => [`k${i}`, randomBytes(20_000)]).flat());
  return primary;
}

function breakCopy({ client }: Primary): Promise<unknown> {
  return client.multi().config('SET', 'rdb-key-save-delay', 0).client('KILL', 'TYPE', 'REPLICA').exec();
}

/**
 * Returns the address of a proxy that sends `command` before each `INFO`, and omits its integer reply. The replication stream
 * waits for that reply. A server that is interrupted between its two sockets would otherwise let the store commit `command`
 * first, and the store would rightly find that it has caught up.
 */
async function neverIdle({ port }: Primary, command: string): Promise<string> {
  const [streams, asking] = [new Set<Socket>(), new Set<Socket>()];
  const proxy = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far])
      socket.on('error', () => {}).on('close', () => [near.destroy(), far.destroy()]);
    near.on('data', (piece) => {
      if (piece.includes('PSYNC')) streams.add(far);
      if (!piece.includes('INFO')) return void far.write(piece);
      asking.add(far);
      for (const stream of streams) stream.pause();
      far.write(`${command}\r\n${piece}`);
    });
    far.on('data', (piece) => near.write(piece.toString('latin1').replace(/^:\d+\r\n/, ''), 'latin1'));
    const replied = (): void => {
      if (asking.delete(far) && asking.size === 0) for (const stream of streams) stream.resume();
    };
    far.on('data', replied).on('close', replied);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  return `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

describe.for(repetitions(['redis-server'], SERVERS))('%s', { timeout: 60_000 }, (program) => {
  const test = anyTest.skipIf(redisVersion(program) === undefined);

  test('refuses writes and replicas during the first copy, and repeats it after a broken connection', async () => {
    await using primary = await startSlow(program);
    await using store = await open(RESP);
    using client = clientOf(store.respAddress?.port);
    // ioredis would not become ready while the store is loading.
    await client.ping();
    const following = store.upstream.follow(primary.url);
    await isReceiving(store);
    await fails(store.set('own', 1), 'READONLY');
    await expect(client.call('PSYNC', '?', -1)).rejects.toThrow(/^NOMASTERLINK .*incomplete/);
    await breakCopy(primary);
    await following;
    expect(await primary.differences(store)).toEqual([]);
  });

  test.for([false, true])('says that it is loading, and answers no read (log: %s)', async (hasLog) => {
    await using primary = await startSlow(program);
    using dir = temporaryDirectory();
    await using store = await open({ ...RESP, ...(hasLog && { dir: dir.path, shards: 2 }) });
    const following = store.upstream.follow(primary.url);
    await isReceiving(store);
    const script = "return redis.call('EXISTS', KEYS[1])";
    const reads = [store.get('k1'), store.mget(['k1']), store.keys('*'), store.multi().exists('k1').exec()];
    await Promise.all([...reads, store.call('EVAL', script, 1, 'k1')].map((read) => fails(read, 'LOADING')));
    await fails(store.multi().get('k1').del('k1').exec(), 'LOADING');
    expect((await repliesOf(store.respAddress?.port, 'WATCH k1; MULTI; GET k1; EXEC'))[3]).toMatch(
      /^-.*LOADING/,
    );
    expect(() => store.local.get('k1')).toThrow(/^LOADING/);
    const replies = await repliesOf(
      store.respAddress?.port,
      `GET k1; EVAL "${script}" 1 k1; INFO persistence`,
    );
    expect(replies.slice(0, 2)).toEqual(Array(2).fill(expect.stringMatching(/^-LOADING/)));
    expect([store.health.state, replies.includes('loading:1')]).toEqual(['loading', true]);
    await fails(store.save(join(dir.path, 'part.rdb')), 'NOT_ALLOWED');
    await store.save(join(dir.path, 'part.rdb'), { stale: true });
    await breakCopy(primary);
    await following;
    expect([store.health.state, await store.call('EVAL', script, 1, 'k1')]).toEqual(['ready', 1]);
  });

  test('does not replace its data by that of a server that has restarted during the copy', async () => {
    await using primary = await startSlow(program);
    await using store = await open();
    await store.set('own', 1);
    const refusal = fails(store.upstream.follow(primary.url, { replace: true }), 'NOT_EMPTY');
    await isReceiving(store);
    await primary.client.call('DEBUG', 'CHANGE-REPL-ID');
    await Promise.all([breakCopy(primary), refusal]);
    expect(await store.incr('own')).toBe(2);
  });

  test('keeps the file in its directory until it closes, and then does not pass for a finished move', async () => {
    await using primary = await startSlow(program);
    using dir = temporaryDirectory();
    await using first = await open({ dir: dir.path });
    const refusal = fails(first.upstream.follow(primary.url), 'CLOSED');
    await isReceiving(first);
    expect(temporaryFiles(dir.path)).toHaveLength(1);
    await Promise.all([first.close(), refusal]);
    expect(temporaryFiles(dir.path)).toEqual([]);
    await using store = await open({ dir: dir.path });
    await fails(store.upstream.cutOver(), 'DETACHED');
  });

  test('stops if it cannot write the file', async () => {
    await using primary = await startPrimary([], program);
    using dir = temporaryDirectory();
    await using store = await open();
    await store.upstream.follow(primary.url);
    await fails(
      store.upstream.follow(primary.url, { replace: true, tmpDir: join(dir.path, 'missing') }),
      'IO',
    );
    expect(await primary.stat('sync_full')).toBe(2);
  });

  test('cuts over while messages continue, but not while writes do', async () => {
    await using primary = await startPrimary([], program);
    using dir = temporaryDirectory();
    await using store = await open({ dir: dir.path });
    await store.upstream.follow(await neverIdle(primary, 'INCR n'));
    await fails(store.upstream.cutOver({ timeoutMs: 300 }), 'TIMEOUT');
    await store.upstream.follow(await neverIdle(primary, 'PUBLISH news hi'));
    await store.upstream.cutOver({ timeoutMs: 10_000 });
    expect(await primary.differences(store)).toEqual([]);
  });

  test('passes the data on to a replica, also after SWAPDB on several shards', async () => {
    await using primary = await startPrimary(['--repl-diskless-sync', 'no'], program);
    using dir = temporaryDirectory();
    await using store = await open({ ...RESP, dir: dir.path, shards: 2 });
    await store.upstream.follow(primary.url);
    await using replica = await replicaOf(store, program);
    await replica.caughtUp();
    await primary.client.pipeline().mset('a', 1, 'b', 2).swapdb(0, 1).incr('a').wait(1, 0).exec();
    await store.upstream.cutOver();
    await replica.expectEqual();
    expect(await primary.differences(store)).toEqual([]);
  });
});

anyTest('a store does not follow itself', async () => {
  await using store = await open(RESP);
  await store.set('k', 1);
  const following = store.upstream.follow(`redis://127.0.0.1:${store.respAddress?.port}`, { replace: true });
  await expect(following).rejects.toThrow('it is a holdfast store');
  await expect(following).rejects.toMatchObject({ code: 'NOT_ALLOWED' });
  const port = store.respAddress?.port ?? 0;
  const replies = await repliesOf(port, `REPLICAOF 127.0.0.1 ${port} REPLACE; REPLICAOF a:b 1`);
  expect(replies.join('\n')).toMatch(/ERR NOT_ALLOWED: .*it is a holdfast store.*ERR Invalid master host/s);
  expect(await store.incr('k')).toBe(2);
});
