/** `subscribe` and `changes` without a cluster. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';
import * as fc from 'fast-check';
import { Keyspace, open } from 'holdfast';
import { describe, expect, onTestFinished, test } from 'vitest';
import { localSources } from '../../../dist/commands/feeds/local-sources.js';
import { native } from '../../../dist/native/addon.js';
import { loadFile } from '../../../dist/rdb/index.js';
import { RawClient } from '../../resp-server/raw-client.ts';
import { temporaryDirectory } from '../../support/cluster.ts';
import { lightClient, PATIENT, take } from './support.ts';

const MEBIBYTE = Buffer.alloc(1 << 20, 'x');
const LOST = { name: 'HoldfastError', code: 'POSITION_LOST' };

async function subject(kind: string) {
  const host = kind === 'a light client' ? await open({ resp: { port: 0 } }) : undefined;
  const store = kind === 'a keyspace' ? new Keyspace() : await (host ? lightClient([host]) : open());
  return {
    store,
    async [Symbol.asyncDispose]() {
      await store.close();
      await host?.close();
    },
  };
}

describe.each(['a keyspace', 'a store', 'a light client'])('%s', (kind) => {
  test('receives messages until the loop is left, the signal aborts or the store closes', async () => {
    await using opened = await subject(kind);
    const { store } = opened;
    const abort = new AbortController();
    const texts = await store.subscribe(['a', 'b']);
    const buffers = await store.psubscribe('a*', { bytes: true, signal: abort.signal });
    const idle = (await store.subscribe('idle')).next();
    expect([await store.publish('a', 'é'), await store.publish('b', 2)]).toEqual([2, 1]);
    expect(await take(texts, 2)).toEqual([
      { channel: 'a', message: 'é' },
      { channel: 'b', message: '2' },
    ]);
    expect(await take(buffers, 1)).toEqual([
      { channel: Buffer.from('a'), message: Buffer.from('é'), pattern: Buffer.from('a*') },
    ]);
    await texts.return();
    const waiting = buffers.next();
    abort.abort(new Error('enough'));
    await expect(waiting).rejects.toThrow('enough');
    await expect.poll(() => store.publish('a', ''), PATIENT).toBe(0);
    await store.close();
    expect((await idle).done).toBe(true);
    await expect(store.subscribe('a')).rejects.toMatchObject({ code: 'CLOSED' });
    await expect(store.changes()).rejects.toMatchObject({ code: 'CLOSED' });
  });

  test('ends only the subscription that does not read', async () => {
    await using opened = await subject(kind);
    const { store } = opened;
    const [slow, fast] = [await store.subscribe('c'), await store.subscribe('c')];
    for (let i = 0; i < 40; i++) {
      await store.publish('c', MEBIBYTE);
      expect((await fast.next()).value?.message.length).toBe(MEBIBYTE.length);
    }
    await expect(slow.next()).rejects.toMatchObject({ code: 'OVERFLOW' });
  });

  test('reports changed and expired keys, and continues at a position', async () => {
    await using opened = await subject(kind);
    const { store } = opened;
    await store.set('k:before', 1);
    // The feed starts at the call, so it includes a write made before its promise resolves.
    const [feed] = await Promise.all([store.changes('k:*'), store.set('k:1', 1)]);
    await store.set('other', 1);
    for (const _ of ['changes', 'does not']) await store.zadd('k:2', { m: 1 });
    await store.flushall();
    await store.set('k:3', 1, { px: 1 });
    const changes = await take(feed, 5);
    expect(changes.map(({ key }) => key)).toEqual(['k:1', 'k:2', null, 'k:3', 'k:3']);
    expect(feed.position).toBe(changes[4]?.position);
    expect(await take(await store.changes('k:*', { after: changes[0]?.position }), 4)).toEqual(
      changes.slice(1),
    );
    await store.hset('k:4', { a: 1, b: 2 });
    await store.call('HPEXPIRE', 'k:4', 5, 'FIELDS', 1, 'a');
    expect((await take(feed, 3)).map(({ key }) => key)).toEqual(['k:4', 'k:4', 'k:4']);
    using other = new Keyspace();
    await expect(
      (await store.changes('*', { after: (await other.changes()).position })).next(),
    ).rejects.toMatchObject(LOST);
  });
});

test('misuse throws at once', () => {
  using keyspace = new Keyspace();
  expect(() => keyspace.subscribe([])).toThrow(RangeError);
  expect(() => keyspace.subscribe('a', (() => {}) as never)).toThrow('takes no listener');
  expect(() => keyspace.changes('*', { after: 7 as never })).toThrow(TypeError);
  expect(() => new Keyspace({ notifyKeyspaceEvents: 'KQ' })).toThrow(TypeError);
});

test('a Redis client that does not read is disconnected', async () => {
  await using store = await open({ resp: { port: 0 } });
  using client = await RawClient.connect(store.respAddress);
  await client.ask(['SUBSCRIBE', 'c'], ':1\r\n');
  client.socket.pause();
  for (let i = 0; i < 100; i++) await store.publish('c', MEBIBYTE);
  await expect.poll(() => store.publish('c', ''), PATIENT).toBe(0);
});

test('the history has many pages, and a limit', async () => {
  using keyspace = new Keyspace();
  const [all, last, slow] = [
    await keyspace.changes(),
    await keyspace.changes('last'),
    await keyspace.changes(),
  ];
  const keys = [...Array.from({ length: 3000 }, (_, i) => String(i).padEnd(300)), 'last'];
  for (const key of keys) keyspace.set(key, 1);
  expect((await take(all, keys.length)).map(({ key }) => key)).toEqual(keys);
  expect((await last.next()).value?.key).toBe('last');
  for (let i = 0; i < 66; i++) keyspace.set(MEBIBYTE, 1);
  await expect(slow.next()).rejects.toMatchObject(LOST);
});

test('a damaged position causes no other error', async () => {
  using keyspace = new Keyspace();
  const parts = (await keyspace.changes()).position?.split('.') ?? [];
  keyspace.set('k', 1);
  const damage = fc.oneof(
    fc.string(),
    fc.bigInt(0n, 2n ** 64n).map((n) => n.toString(16)),
  );
  await fc.assert(
    fc.property(fc.nat(parts.length - 1), damage, async (at, text) => {
      const feed = await keyspace.changes('*', { after: parts.with(at, text).join('.') });
      const first = feed.next();
      setImmediate(() => feed.close());
      await first.catch((error) => expect(error).toMatchObject(LOST));
    }),
  );
});

test('a restart repeats no message, and continues the changes that the log has', async () => {
  using dir = temporaryDirectory();
  const options = { dir: dir.path, snapshotLogBytes: 100_000 };
  await using first = await open(options);
  const feed = await first.changes();
  await first.multi().set('a', 1).set('b', 1).publish('c', 'old').exec();
  const after = (await feed.next()).value?.position;
  await first.close();

  await using second = await open(options);
  const messages = await second.subscribe('c');
  await second.multi().set('d', 1).publish('c', 'new').exec();
  expect((await messages.next()).value?.message).toBe('new');
  expect((await take(await second.changes('*', { after }), 2)).map(({ key }) => key)).toEqual(['b', 'd']);
  await second.set('large', Buffer.alloc(200_000));
  await expect.poll(async () => (await second.status()).shards[0]?.snapshotIndex, PATIENT).toBeGreaterThan(0);
  await second.close();

  await using third = await open(options);
  await expect((await third.changes('*', { after })).next()).rejects.toMatchObject(LOST);
});

test('the compaction of the log frees the history', async () => {
  using dir = temporaryDirectory();
  await using store = await open({ dir: dir.path, snapshotLogBytes: 100_000 });
  const after = (await store.changes()).position;
  const writeAndResume = async () => {
    await store.set(Buffer.alloc(50_000), 1);
    using feed = await store.changes('*', { after });
    return await feed.next().catch((error) => error);
  };
  let writes = 0;
  while (writes < 500 && (await writeAndResume()).code !== LOST.code) writes++;
  expect(writes).toBeGreaterThan(10);
  expect(writes).toBeLessThan(500);
});

test('a position after the end of a log that was set back is refused', async () => {
  using dir = temporaryDirectory();
  const [data, copy] = [join(dir.path, 'data'), join(dir.path, 'copy')];
  await (await open({ dir: data })).close();
  cpSync(data, copy, { recursive: true });
  await using first = await open({ dir: data });
  for (let i = 0; i < 10; i++) await first.incr('lost');
  const after = (await first.changes()).position;
  await using second = await open({ dir: copy });
  await second.set('other', 1);
  await expect((await second.changes('*', { after })).next()).rejects.toMatchObject(LOST);
});

test('a subscription keeps its thread alive, and ends with it', async () => {
  using keyspace = new Keyspace();
  const code = `import('${new URL('../../../dist/index.js', import.meta.url)}').then(async ({ Keyspace }) => {
    const keyspace = Keyspace.attach(${keyspace.id});
    for await (const { message } of await keyspace.subscribe('ping')) keyspace.publish('pong', message);
  })`;
  const worker = new Worker(code, { eval: true });
  const replies = await keyspace.subscribe('pong');
  await expect.poll(() => keyspace.publish('ping', 'hello'), PATIENT).toBe(1);
  expect((await replies.next()).value?.message).toBe('hello');
  await worker.terminate();
  expect(keyspace.publish('ping', '')).toBe(0);
});

test('a feed that is read while a snapshot is installed reports no flush, and then loses its position', async () => {
  const machine = native.machineCreate();
  const source = localSources([machine]).changes(Buffer.from('*'), false);
  onTestFinished(() => void [source.close(), native.machineClose(machine)]);
  const position = await source.now();
  await loadFile('test/rdb/testdata/redis-7.0.rdb', machine);
  // A page ends with the next position.
  expect(await source.read(position)).toEqual([[position]]);
  native.machineRestore(machine, 10, native.machineSave(machine));
  await expect(source.read(position)).rejects.toMatchObject(LOST);
});
