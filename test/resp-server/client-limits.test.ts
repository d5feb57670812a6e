/** What a client can send and leave unread, and how many clients the port accepts. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { OpenOptions, RespOptions, Store, StoreEvents } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { RequestParser } from '../../dist/resp/codec/request-parser.js';
import { temporaryDirectory } from '../support/cluster.ts';
import { IS_LONG, repetitions } from '../support/effort.ts';
import { storeWith } from './acl/support.ts';
import { ask, infoOf } from './ask.ts';
import { RawClient, request } from './raw-client.ts';

vi.setConfig({ testTimeout: 120_000 });

const MiB = 2 ** 20;
const PATIENT = { timeout: 30_000 };
const VALUE = 'v'.repeat(100_000);
const KINDS = ['in memory', 'with a log'];

async function setUp(resp: RespOptions = {}, kind = 'in memory') {
  const dir = temporaryDirectory();
  onTestFinished(() => dir.remove());
  const options: OpenOptions =
    kind === 'in memory' ? {} : { dir: dir.path, fsync: 'everysec', timeoutMs: 100_000 };
  const store = await storeWith(resp, options);
  const dropped: StoreEvents['clientDropped'][0][] = [];
  store.on('clientDropped', (detail) => dropped.push(detail));
  return { store, dropped, admin: createRedis(store), client: await connect(store) };
}

async function connect(store: Store): Promise<RawClient> {
  const client = await RawClient.connect(store.respAddress);
  onTestFinished(() => client[Symbol.dispose]());
  return client;
}

/** Resolves when the system has taken all bytes, or the connection has failed. Reads nothing meanwhile. */
async function writeWithoutReading({ socket }: RawClient, bytes: string): Promise<void> {
  socket.pause();
  await new Promise((resolve) => socket.write(bytes, 'latin1', resolve));
  socket.resume();
}

/** Runs a script of `workers/` in a new process, and returns the JSON that it prints. */
async function resultOf(launcher: readonly [string, ...string[]], script: string, ...args: string[]) {
  const path = fileURLToPath(new URL(`workers/${script}`, import.meta.url));
  const [program, ...flags] = launcher;
  const run = promisify(execFile)(program, [...flags, process.execPath, path, ...args], { timeout: 100_000 });
  return JSON.parse((await run).stdout);
}

describe('a client that writes a large pipeline before it reads', () => {
  test.each(KINDS)('gets all replies from a store %s', async (kind) => {
    const { client } = await setUp({}, kind);
    await writeWithoutReading(client, (request('SET', 'k', VALUE) + request('GET', 'k')).repeat(300));
    const expected = `+OK\r\n$100000\r\n${VALUE}\r\n`.repeat(300);
    expect((await client.bytes(expected.length)) === expected).toBe(true);
  });

  test.each([
    ['BLPOP list 0', 'RPUSH list x', '*2\r\n$4\r\nlist\r\n$1\r\nx\r\n'],
    ['CLIENT PAUSE 1000000 WRITE', 'CLIENT UNPAUSE', '+OK\r\n'],
  ])('can end the wait of %s afterwards', async (first, release, reply) => {
    const { client, admin } = await setUp();
    await writeWithoutReading(client, `${first}\r\n${request('SET', 'k', VALUE).repeat(300)}`);
    await ask(admin, release);
    expect(await client.bytes(reply.length + 1500)).toBe(reply + '+OK\r\n'.repeat(300));
  });

  test('is disconnected and reported above the limit of input', async () => {
    const { client, admin, dropped } = await setUp({ maxInputBytes: 2 * MiB });
    const address = `127.0.0.1:${client.socket.localPort}`;
    await writeWithoutReading(client, request('ECHO', VALUE).repeat(400));
    await client.rest();
    const message = expect.stringMatching(/2097152 bytes.*resp.maxInputBytes/);
    await expect.poll(() => dropped, PATIENT).toEqual([{ client: address, code: 'OVERFLOW', message }]);
    expect(await infoOf(admin)).toMatchObject({ client_query_buffer_limit_disconnections: '1' });
  });

  test('is disconnected if it has the most input while all clients together have too much', async () => {
    const { store, client, admin, dropped } = await setUp({ maxInputBytes: 128 * MiB });
    const address = `127.0.0.1:${client.socket.localPort}`;
    const others = [await connect(store), await connect(store)];
    const blocked = (count: number) => `BLPOP list 0\r\n${request('SET', 'k', VALUE).repeat(count)}`;
    await writeWithoutReading(client, blocked(1200));
    for (const other of others) await writeWithoutReading(other, blocked(800));
    const message = expect.stringContaining(`together have sent more than ${256 * MiB} bytes`);
    await expect.poll(() => dropped, PATIENT).toEqual([{ client: address, code: 'OVERFLOW', message }]);
    await ask(admin, 'RPUSH list x x');
    const expected = `*2\r\n$4\r\nlist\r\n$1\r\nx\r\n${'+OK\r\n'.repeat(800)}`;
    for (const other of others) expect(await other.bytes(expected.length)).toBe(expected);
  });

  test('has a small limit before AUTH', async () => {
    const { client, dropped } = await setUp({ password: 'pw' });
    await writeWithoutReading(client, `GET ${'k'.repeat(30)}\r\n`.repeat(MiB));
    await client.rest();
    await expect.poll(() => dropped[0]?.message, PATIENT).toMatch(/262144 bytes.*without logging in/);
  });

  test('is only slowed down while the log is the reason for the wait', async () => {
    const { client } = await setUp({ maxInputBytes: MiB }, 'with a log');
    await writeWithoutReading(client, request('SET', 'k', 'v'.repeat(1000)).repeat(20_000));
    expect(await client.bytes(100_000)).toBe('+OK\r\n'.repeat(20_000));
  });

  test('needs no second copy of the input that waits, however short its pieces are', () => {
    const parser = new RequestParser();
    const values = Array.from({ length: 100_000 }, (_, at) => String(at).padEnd(100));
    const input = Buffer.from(values.map((value) => request('ECHO', value)).join(''));
    for (let at = 0; at < input.length; at += 97) parser.push(input.subarray(at, at + 97));
    const parsed = values.map(() => parser.next()?.[1]);
    expect(parsed.join() === values.join()).toBe(true);
    expect(parsed[50_000]?.buffer.byteLength).toBeLessThan(MiB);
  });
});

describe('a transaction', () => {
  test.each(repetitions(['in memory'], KINDS))(
    'of 330,000 small commands runs in a store %s',
    async (kind) => {
      const { client, store } = await setUp({}, kind);
      const count = 330_000;
      const commands = Array.from({ length: count }, (_, at) => request('SET', `key:${at}`, 'vvvvvvvvvv'));
      await writeWithoutReading(client, `MULTI\r\n${commands.join('')}EXEC\r\nQUIT\r\n`);
      const expected = `+OK\r\n${'+QUEUED\r\n'.repeat(count)}*${count}\r\n${'+OK\r\n'.repeat(count + 1)}`;
      expect((await client.rest()) === expected).toBe(true);
      expect(await store.dbsize()).toBe(count);
    },
  );

  test.each([64, 128])('fails with an error before it fills a heap of %d MB', async (size) => {
    const launcher = ['env', `NODE_OPTIONS=--max-old-space-size=${size}`] as const;
    const [fitting, tooLarge] = await resultOf(launcher, 'small-heap.mjs');
    expect(fitting).toMatch(/\+PONG\s+\+OK\s+$/);
    expect(tooLarge).toMatch(/limited to \d+ arguments.*max-old-space-size.*\s+-EXECABORT/);
  });

  test('shares the heap with those of other clients, unless it is short', async () => {
    const launcher = ['env', 'NODE_OPTIONS=--max-old-space-size=64'] as const;
    const refused = expect.stringMatching(/^-ERR the open transactions of all clients are limited/);
    expect(await resultOf(launcher, 'open-transactions.mjs')).toEqual({
      long: ['+QUEUED', refused, refused, refused],
      short: '+QUEUED',
      afterwards: '+QUEUED',
    });
  });

  test('is limited by the bytes that the client has sent', async () => {
    const command = request('SET', 'k', VALUE);
    const { client } = await setUp({ maxInputBytes: 20 * command.length });
    client.send(`MULTI\r\n${command.repeat(20)}PING\r\nEXEC\r\nQUIT\r\n`);
    const replies = (await client.rest()).split('\r\n').slice(20, 23);
    expect(replies).toEqual([
      '+QUEUED',
      expect.stringMatching(`^-ERR transactions are limited to ${20 * command.length} bytes.*maxInputBytes`),
      expect.stringMatching(/^-EXECABORT/),
    ]);
  });
});

describe('client-output-buffer-limit', () => {
  /** Publishes 1 MiB `count` times in one step, so that the messages arrive before any is sent. */
  const publish = (store: Store, count: number) =>
    store.eval(`local s = ('x'):rep(${MiB}) for i = 1, ${count} do redis.call('PUBLISH', 'news', s) end`);

  test('disconnects a subscriber above 32 MiB, unless it is raised', async () => {
    const { store, admin, client, dropped } = await setUp();
    await client.ask(['SUBSCRIBE', 'news']);
    client.socket.pause();
    await publish(store, 60);
    await expect.poll(() => dropped[0]?.message, PATIENT).toContain('client-output-buffer-limit');

    // An in-process subscriber cannot read while the script runs, so all messages wait in its inbox.
    const subscriber = createRedis(store);
    let received = 0;
    await subscriber.on('messageBuffer', () => received++).subscribe('news');
    await admin.config('SET', 'client-output-buffer-limit', 'pubsub 100mb 0 0');
    await publish(store, 60);
    await expect.poll(() => received, PATIENT).toBe(60);
    expect(await infoOf(admin)).toMatchObject({ client_output_buffer_limit_disconnections: '1' });
  });

  test.each([
    ['pubsub 0 1mb 1', 'SUBSCRIBE news'],
    ['normal 1mb 0 0', 'GET large'],
  ])('of %s disconnects a client that does not read after %s', async (limit, line) => {
    const { store, admin, client, dropped } = await setUp();
    await store.set('large', 'x'.repeat(25 * MiB));
    await admin.config('SET', 'client-output-buffer-limit', limit);
    client.socket.pause();
    client.send(`${line}\r\n`);
    await expect.poll(() => ask(admin, 'CLIENT LIST'), PATIENT).toMatch(/cmd=subscribe|cmd=get|^[^\n]*\n$/);
    await publish(store, 25);
    await expect.poll(() => dropped[0]?.code, PATIENT).toBe('OVERFLOW');
  });
});

test('timeout closes idle clients, but none that wait', async () => {
  const { store, admin } = await setUp();
  for (const line of ['SUBSCRIBE news', 'BLPOP list 0', 'MONITOR'])
    (await connect(store)).send(`${line}\r\n`);
  await expect.poll(() => ask(admin, 'CLIENT LIST'), PATIENT).toMatch(/flags=P.*flags=b.*flags=O/s);
  const idle = await connect(store);
  expect(await idle.ask(['CONFIG', 'SET', 'timeout', '1'])).toBe('+OK\r\n');
  await idle.rest();
  const flags = async () =>
    String(await ask(admin, 'CLIENT LIST'))
      .match(/(?<=flags=)\w+/g)
      ?.sort();
  await expect.poll(flags, PATIENT).toEqual(['N', 'O', 'P', 'b']);
});

test.runIf(process.platform === 'linux')('tcp-keepalive applies to new connections', async () => {
  const { store, admin } = await setUp();
  const hex = (port = 0) => port.toString(16).toUpperCase().padStart(4, '0');
  /** The kernel shows the timer of a socket as its kind, which is 2 for keep-alive, and hundredths of a second. */
  const secondsUntilProbe = ({ socket }: RawClient): number | undefined => {
    const row = new RegExp(`:${hex(socket.remotePort)} \\w+:${hex(socket.localPort)} 01 \\S+ (\\w+):(\\w+)`);
    const [, kind, ticks = ''] = row.exec(readFileSync('/proc/net/tcp', 'latin1')) ?? [];
    return kind === '02' ? Number.parseInt(ticks, 16) / 100 : kind === '00' ? 0 : undefined;
  };
  for (const seconds of [5_000, 0]) {
    await admin.config('SET', 'tcp-keepalive', seconds);
    const client = await connect(store);
    await client.ask(['PING']);
    await expect.poll(() => secondsUntilProbe(client), PATIENT).toBeCloseTo(seconds, -2);
  }
});

test('surplus clients are refused, but not those of the application', async () => {
  const { store, client, dropped } = await setUp({ maxClients: 2 });
  await client.ask(['PING']);
  await expect.poll(async () => (await store.metrics()).clients?.connected, PATIENT).toBe(2);
  expect(await (await connect(store)).rest()).toBe('-ERR max number of clients reached\r\n');
  await expect.poll(() => dropped[0]?.code, PATIENT).toBe('BUSY');
  expect(await createRedis(store).config('SET', 'maxclients', 4)).toBe('OK');
  expect(await (await connect(store)).ask(['PING'])).toBe('+PONG\r\n');
});

test.runIf(process.platform === 'linux')('clients leave file descriptors for the store', async () => {
  using dir = temporaryDirectory();
  const result = await resultOf(['prlimit', '--nofile=128:128'], 'few-descriptors.mjs', dir.path);
  expect(result).toMatchObject({
    replies: ['+PONG', '-ERR max number of clients reached'],
    maxclients: '96',
    message: expect.stringContaining('ulimit -n'),
    withoutDescriptors: '',
    afterwards: '+PONG',
  });
  expect(result.freeDescriptors).toBeGreaterThanOrEqual(24);
});

test('failed logins take short turns, and do not serialize the log of denials', async () => {
  const { store, admin } = await setUp({ password: 'pw' });
  const stranger = createRedis(store);
  await stranger.ping();
  const stringify = vi.spyOn(JSON, 'stringify');
  onTestFinished(() => stringify.mockRestore());
  let [count, mostInOneTurn] = [0, 0];
  const all = Array.from({ length: 5_000 }, () => stranger.auth('x').catch(() => count++));
  for (let before = 0; count < all.length; before = count) {
    await new Promise(setImmediate);
    mostInOneTurn = Math.max(mostInOneTurn, count - before);
  }
  expect(mostInOneTurn).toBeLessThan(200);
  expect(stringify.mock.calls.length).toBeLessThan(200);
  expect(await ask(admin, 'ACL LOG')).toMatchObject([{ 0: 'count', 1: 5_000 }]);
});

test('ACL LOG has the entries of both threads, also after their clients have gone', async () => {
  const { store, admin, client } = await setUp({ password: 'pw' });
  await client.ask(['HELLO', '2', 'AUTH', 'default', 'wrong']);
  await client.ask(['QUIT']);
  await expect.poll(() => ask(admin, 'CLIENT LIST'), PATIENT).not.toContain('127.0.0.1');
  await ask(createRedis(store), 'AUTH wrong');
  expect(await ask(admin, 'ACL LOG')).toMatchObject([{ 7: 'AUTH' }, { 7: 'HELLO' }]);
  await ask(admin, 'ACL LOG RESET');
  expect(await ask(admin, 'ACL LOG')).toEqual([]);
});

test.runIf(IS_LONG)('closed stores with a Redis client leave little resident memory', async () => {
  // glibc then writes to each block that it returns. Otherwise it only does so after it has reused freed memory.
  const grownBytes = await resultOf(['env', 'MALLOC_PERTURB_=1'], 'many-stores.mjs');
  expect(grownBytes).toBeLessThan(60 * MiB);
});
