/** No reader accepts a file and silently drops part of it. */
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { Readable } from 'node:stream';
import { Keyspace, open } from 'holdfast';
import { checkRdb, convertRdb, diffRdb, rdbJson, restoreRdb, writeRdb } from 'holdfast/rdb';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { closePool, loadFile, requests } from '../../dist/rdb/index.js';
import { run } from '../cli/run-cli.ts';
import { startPrimary } from '../store/upstream/support.ts';
import { freePeers } from '../support/cluster.ts';
import { file, smallFile, stringKey } from './build.ts';
import { Temporary } from './temporary.ts';

afterAll(closePool);

const COMMAND = '*3\r\n$3\r\nSET\r\n$4\r\nlate\r\n$1\r\n1\r\n';
const followedBy = (rest: string | Buffer) => Buffer.concat([smallFile(), Buffer.from(rest)]);
const refusal = (text: string) => ({ code: 'CORRUPT', message: expect.stringContaining(text) });

async function drain(source: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of source);
}

describe('an append-only file', { timeout: 60_000 }, () => {
  test('is refused by each reader, which changes nothing', async () => {
    using temporary = new Temporary();
    const [path, out] = [temporary.path('appendonly.aof'), temporary.path('out.rdb')];
    writeFileSync(path, followedBy(COMMAND));
    const peers = await freePeers(['a']);
    using keyspace = new Keyspace();
    await using store = await open({ name: 'a', peers, resp: { port: 0 } });
    const readers = [
      () => keyspace.load(path),
      () => store.load(path),
      () => restoreRdb(path, `127.0.0.1:${store.respAddress?.port}`),
      () => convertRdb(path, out),
      () => checkRdb(path),
      () => drain(diffRdb(smallFile(), path)),
      () => drain(rdbJson(path)),
      // The full copy of a followed server is verified like this.
      () => drain(requests(path)),
    ];
    for (const read of readers)
      await expect(read(), String(read)).rejects.toMatchObject(
        refusal('append-only file, which would be lost'),
      );
    expect([keyspace.dbsize(), await store.dbsize(), existsSync(out)]).toEqual([0, 0, false]);
  });

  test('is no RDB file for holdfast recover', async () => {
    using temporary = new Temporary();
    const path = temporary.path('appendonly.aof');
    writeFileSync(path, followedBy(COMMAND));
    const flags = ['--name', 'a', '--peers', 'a=127.0.0.1:1', '--rdb', path];
    expect(await run(['recover', temporary.path('data'), ...flags])).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining('use the result of its SAVE'),
    });
  });
});

test.each([
  ['followed by the commands of an append-only file', followedBy(`#TS:1700000000\r\n${COMMAND}`)],
  ['not an RDB file, but an append-only file', Buffer.from(COMMAND)],
  ['the base of an append-only file', file(Buffer.from('\xfa\x08aof-base\xc0\x01', 'latin1'))],
  ['followed by another RDB file', followedBy(smallFile())],
  ['followed by unknown bytes', followedBy('\0')],
  ['followed by unknown bytes', followedBy('a'.repeat(40) + COMMAND)],
])('the reason does not depend on the chunks: %s', async (text, bytes) => {
  for (const source of [bytes, Readable.from([...bytes].map((byte) => Buffer.of(byte)))])
    await expect(checkRdb(source)).rejects.toMatchObject(refusal(text));
});

test('the end mark of a replication stream is no data', async () => {
  using temporary = new Temporary();
  using keyspace = new Keyspace();
  writeFileSync(temporary.path('piped.rdb'), followedBy('0123456789'.repeat(4)));
  expect(await keyspace.load(temporary.path('piped.rdb'))).toMatchObject({ keys: 5 });
});

test('a library that cannot be loaded refuses its file', async () => {
  using temporary = new Temporary();
  using keyspace = new Keyspace();
  const path = temporary.path('library.rdb');
  await writeRdb(path, [{ key: 'k', type: 'string', value: 'v' }], { functions: ['#!lua name=l\nnot Lua'] });
  await expect(keyspace.load(path)).rejects.toThrow('Error compiling function');
  await expect(loadFile(path, keyspace.id)).rejects.toMatchObject({
    ...refusal('--drop-functions'),
    code: 'NOT_SUPPORTED',
  });
  expect(keyspace.dbsize()).toBe(0);
});

// The opcode, the id of a module, the time of the record, and the end of its content.
const MODULE_RECORD = Buffer.from([0xf7, 0x81, ...Array(8).fill(0x10), 2, 2, 0]);
const WITH_MODULE = file(MODULE_RECORD, stringKey('k', 'v'));

test('data of modules outside of keys is counted', { timeout: 60_000 }, async () => {
  using temporary = new Temporary();
  using keyspace = new Keyspace();
  await using store = await open();
  const path = temporary.path('module.rdb');
  writeFileSync(path, WITH_MODULE);
  for (const target of [keyspace, store])
    expect(await target.load(path)).toMatchObject({ keys: 1, moduleData: 1 });
});

test('data of modules in the copy of a followed server is counted', { timeout: 60_000 }, async () => {
  await using primary = await startPrimary();
  // The server has no module, so a proxy sends the copy instead.
  const proxy = createServer((near) => {
    const far = connect(primary.port, '127.0.0.1');
    for (const socket of [near, far])
      socket.on('error', () => {}).on('close', () => [near.destroy(), far.destroy()]);
    const head = Buffer.from(`+FULLRESYNC ${'a'.repeat(40)} 0\r\n$${WITH_MODULE.length}\r\n`);
    near.on('data', (piece) =>
      piece.includes('PSYNC') ? near.write(Buffer.concat([head, WITH_MODULE])) : far.write(piece),
    );
    far.pipe(near);
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  await using store = await open();
  const events: unknown[] = [];
  store.on('follow', (event) => events.push(event));
  await store.upstream.follow(`redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
  for (const report of [store.upstream.status(), events.at(-1)])
    expect(report).toMatchObject({ state: 'streaming', moduleData: 1 });
});
