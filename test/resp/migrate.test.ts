/** `MIGRATE` between stores, and to a real Redis. */
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type OpenOptions, open } from 'holdfast';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { limits } from '../../dist/limits.js';
import { TestCluster } from '../support/cluster.js';
import { redisVersion, startRedis } from '../support/redis.js';
import { startPrimary } from '../upstream/support.js';
import { ask, infoOf } from './ask.js';

vi.setConfig({ testTimeout: 60_000 });

const PATIENT = { timeout: 20_000 };

function clientOf(port: number | undefined, login: { username?: string; password?: string } = {}): Redis {
  const client = new Redis({ host: '127.0.0.1', port: port ?? 0, retryStrategy: () => null, ...login });
  onTestFinished(() => client.disconnect());
  return client;
}

/** Opens a store. `to` is the start of a request that migrates keys to it. */
async function serve(resp: OpenOptions['resp'] = { port: 0 }) {
  const store = await open({ resp });
  onTestFinished(() => store.close());
  const port = store.respAddress?.port;
  return { store, port, to: `MIGRATE 127.0.0.1 ${port}` };
}

test.skipIf(redisVersion() === undefined)(
  'a peer moves keys of several shards to Redis, with their types and expiries',
  async () => {
    await using cluster = await TestCluster.open({ resp: { port: 0 }, shards: 2 });
    await using server = await startRedis(['--requirepass', 'secret']);
    const store = cluster.store('c');
    const [source, target] = [
      clientOf(store.respAddress?.port),
      clientOf(server.port, { password: 'secret' }),
    ];
    const keys = Array.from({ length: 300 }, (_, i) => `key:${i}`);
    await Promise.all(keys.map((key) => store.rpush(key, ['a', key])));
    await store.pexpire('key:7', 9_000_000);
    const request = `MIGRATE 127.0.0.1 ${server.port}  2 20000 AUTH secret KEYS none ${keys.join(' ')} key:0`;
    expect(await ask(source, request)).toBe('OK');
    await target.select(2);
    expect([await cluster.store('a').dbsize(), await target.dbsize()]).toEqual([0, keys.length]);
    expect(await target.lrange('key:299', 0, -1)).toEqual(['a', 'key:299']);
    expect(await target.pttl('key:7')).toBeGreaterThan(8_000_000);
    expect(await target.pttl('key:8')).toBe(-1);
    expect(await ask(source, request)).toBe('NOKEY');
  },
);

test('only the keys that the target accepts are deleted, and none with COPY', async () => {
  const [from, target] = [await serve(), await serve()];
  const client = clientOf(from.port);
  await client.pipeline().select(3).mset({ a: 'new', b: 'new' }).exec();
  await target.store.set('a', 'old');
  expect(await ask(client, `${target.to}  0 20000 KEYS a b`)).toMatch(/^ERR Target instance .* BUSYKEY/);
  expect(await client.mget('a', 'b')).toEqual(['new', null]);
  expect(await target.store.mget(['a', 'b'])).toEqual(['old', 'new']);
  expect(await ask(client, `${target.to} a 0 20000 COPY REPLACE`)).toBe('OK');
  expect([await client.get('a'), await target.store.get('a')]).toEqual(['new', 'new']);
});

test('a write during the transfer is not lost, and does not hold back the other keys', async () => {
  const [from, target] = [await serve(), await serve()];
  const [client, operator] = [clientOf(from.port), clientOf(target.port)];
  await from.store.mset({ a: 'old', b: 'old' });
  await ask(operator, 'CLIENT PAUSE 60000 WRITE');
  const reply = ask(client, `${target.to}  0 60000 KEYS a b`);
  await expect.poll(async () => (await infoOf(operator)).blocked_clients, PATIENT).toBe('1');
  await from.store.set('a', 'new');
  expect(await ask(clientOf(from.port), `${target.to} a 0 1 REPLACE`)).toMatch(/^TRYAGAIN/);
  await ask(operator, 'CLIENT UNPAUSE');
  expect(await reply).toMatch(/^CONFLICT the key "a" has changed/);
  expect(await from.store.mget(['a', 'b'])).toEqual(['new', null]);
  expect(await target.store.mget(['a', 'b'])).toEqual(['old', 'old']);
});

test('a stream stays if one of its groups has changed during the transfer', async () => {
  const [from, target] = [await serve(), await serve()];
  const [client, operator] = [clientOf(from.port), clientOf(target.port)];
  await from.store.xadd('s', { f: 'v' }, { id: '1-0' });
  await from.store.xgroupCreate('s', 'g', '0');
  await from.store.xreadgroup('g', 'ann', { s: '>' });
  await ask(operator, 'CLIENT PAUSE 60000 WRITE');
  const reply = ask(client, `${target.to} s 0 60000`);
  await expect.poll(async () => (await infoOf(operator)).blocked_clients, PATIENT).toBe('1');
  await from.store.xack('s', 'g', '1-0');
  await ask(operator, 'CLIENT UNPAUSE');
  expect(await reply).toMatch(/^CONFLICT/);
  expect(await ask(client, `${target.to} s 0 60000 REPLACE`)).toBe('OK');
  expect([await from.store.dbsize(), await target.store.xack('s', 'g', '1-0')]).toEqual([0, 0]);
});

test('large values are sent one after the other, and a pause of writes delays the command', async () => {
  const [from, target] = [await serve(), await serve()];
  const [client, operator] = [clientOf(from.port), clientOf(from.port)];
  for (const key of ['a', 'b']) await from.store.setrange(key, limits.respPendingBytesMax, 'x');
  await target.store.set('a', 'old');
  await ask(operator, 'CLIENT PAUSE 60000 WRITE');
  const reply = ask(client, `${target.to}  0 60000 KEYS a b`);
  await expect
    .poll(async () => String(await operator.client('LIST')), PATIENT)
    .toMatch(/flags=b .*cmd=migrate/);
  await ask(operator, 'CLIENT UNPAUSE');
  // In a common batch, the second key would move although the first one fails.
  expect(await reply).toMatch(/BUSYKEY/);
  expect(await target.store.keys('*')).toEqual(['a']);
});

test('a server that is not Redis causes no deletion, and its reply stays hidden', async () => {
  const { store, port } = await serve();
  await store.set('k', 'v');
  for (const replies of ['220 secret\r\n', '+PONG\r\n+secret\r\n']) {
    const other = createServer((socket) => socket.on('error', () => {}).write(replies)).listen(
      0,
      '127.0.0.1',
    );
    onTestFinished(() => void other.close());
    await once(other, 'listening');
    const reply = await ask(
      clientOf(port),
      `MIGRATE 127.0.0.1 ${(other.address() as AddressInfo).port} k 0 20000`,
    );
    expect(reply).toMatch(/^IOERR (?!.*secret)/);
  }
  expect(await store.get('k')).toBe('v');
});

test('a store that follows a server only copies its keys', {
  skip: redisVersion() === undefined,
}, async () => {
  await using primary = await startPrimary();
  const [from, target] = [await serve(), await serve()];
  await primary.client.set('k', 'v');
  await from.store.upstream.follow(primary.url);
  expect(await ask(clientOf(from.port), `${target.to} k 0 20000`)).toMatch(/^READONLY/);
  expect(await ask(clientOf(from.port), `${target.to} k 0 20000 COPY`)).toBe('OK');
});

test('a key that is migrated onto itself stays', async () => {
  const { store, port, to } = await serve();
  await store.set('k', 'v');
  expect(await ask(clientOf(port), `${to} k 0 20000 REPLACE`)).toMatch(/^CONFLICT/);
  expect(await store.get('k')).toBe('v');
});

test('a silent target causes IOERR, and closing the store ends the connection to it', async () => {
  const { store, port } = await serve();
  const silent = createServer((socket) => socket.resume().on('error', () => {})).listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  const to = `MIGRATE 127.0.0.1 ${(silent.address() as AddressInfo).port}`;
  const client = clientOf(port);
  await store.mset({ k: 'v', slow: 'v' });
  const connected = once(silent, 'connection');
  const waiting = ask(client, `${to} slow 0 9000000`);
  const [socket] = await connected;
  const closed = once(socket, 'close');
  const other = clientOf(port);
  expect(await ask(other, `${to} k 0 20`)).toMatch(/^IOERR/);
  expect(await ask(other, 'MIGRATE 127.0.0.1 none k 0 20')).toMatch(/^IOERR/);
  expect(await store.get('k')).toBe('v');
  await Promise.all([store.close(), closed]);
  expect(await waiting).not.toBe('OK');
});

test('a user needs the right to read and to write each key, and only that to restore in the target', async () => {
  const target = await serve({ port: 0, users: { taker: 'on >pw +restore ~*' } });
  const users = { mover: 'on >pw +@all ~own:* %R~read:* %W~write:*' };
  const { store, port } = await serve({ port: 0, users });
  const client = clientOf(port, { username: 'mover', password: 'pw' });
  await store.mset({ 'own:1': 1, 'read:1': 1, 'write:1': 1 });
  for (const rest of ['read:1 0 9', 'write:1 0 9 COPY', ' 0 9 KEYS own:1 read:1', 'write:1 0 9 AUTH KEYS'])
    expect(await ask(client, `${target.to} ${rest}`), rest).toMatch(/^NOPERM/);
  expect(await ask(client, `${target.to}  0 20000 AUTH2 taker pw KEYS own:1`)).toBe('OK');
  expect(await target.store.keys('*')).toEqual(['own:1']);
});

test('transactions, scripts and invalid options are refused', async () => {
  const { port, to } = await serve();
  const client = clientOf(port);
  expect(await ask(client, `${to} k 0 9 KEYS a`)).toMatch(/must be set to the empty string/);
  expect(await ask(client, `${to} k 0 9 AUTH2 user`)).toBe('ERR syntax error');
  await expect(client.eval("redis.call('MIGRATE', 'h', 1, 'k', 0, 9)", 0)).rejects.toThrow(
    /not allowed from script/,
  );
  await ask(client, 'MULTI');
  expect(await ask(client, `${to} k 0 9`)).toMatch(/not allowed inside a transaction/);
});
