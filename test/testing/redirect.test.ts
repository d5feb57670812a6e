/** Which connections reach a test store, and with which credentials. */
import { lookup } from 'node:dns';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import tls from 'node:tls';
import { promisify } from 'node:util';
import { currentRedis, testRedis } from 'holdfast/testing';
import { Cluster } from 'ioredis';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { clientOf } from './clients.ts';

const connectTlsBeforeRedirect = tls.connect;

/** Returns the port of a real server that greets each client. */
async function realPort(greet = (socket: Socket): unknown => socket.end('real')): Promise<number> {
  const server = createServer(greet).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

async function firstText(socket: Socket): Promise<string> {
  return String((await once(socket, 'data'))[0]);
}

describe('addresses', () => {
  test.each([
    [6380, 'redis://valkey:6380'],
    ['redis:6380', 'redis://redis:6380'],
    ['6380', 'redis://[::1]:6380'],
    ['localhost:6380', 'redis://127.0.0.1:6380'],
    ['rediss://user:secret@Cache.invalid/2?family=6', 'rediss://cache.invalid:6379'],
  ])('%s receives a client of %s', async (address, url) => {
    await using redis = await testRedis({ addresses: [address], data: { a: 1 } });
    expect(await clientOf(url).get('a')).toBe('1');
    expect(currentRedis(url)).toBe(redis);
  });

  test('belong to the newest store, and return to the older one', async () => {
    await using older = await testRedis({ addresses: [6380] });
    const newer = await testRedis({ addresses: [6380] });
    expect(currentRedis(6380)).toBe(newer);
    await newer.close();
    expect(currentRedis(6380)).toBe(older);
    expect(await once(connect(newer.port, newer.host), 'error')).toMatchObject([{ code: 'ECONNREFUSED' }]);
  });

  test('of other hosts reach the network', async () => {
    const port = await realPort();
    await using _ = await testRedis({ addresses: [`cache.invalid:${port}`] });
    expect(await firstText(connect(port, '127.0.0.1'))).toBe('real');
    expect(await promisify(lookup)('localhost', { family: 4 })).toEqual({ address: '127.0.0.1', family: 4 });
  });

  test('with only a port refuse a wrong host, unless the environment names it', async () => {
    await using _ = await testRedis({ addresses: [6380] });
    const ping = (host: string) => firstText(connect(6380, host).end('PING\r\n'));
    await expect(ping('a.invalid')).rejects.toThrow(/ECONNREFUSED.*addresses: \[6380, 'a.invalid:6380'\]/);
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv('REDIS_HOST', 'A.invalid').stubEnv('REDIS_URL', 'redis://b.invalid');
    for (const host of ['a.invalid', 'b.invalid']) expect(await ping(host)).toBe('+PONG\r\n');
  });

  test('of a closed store do not reach a real server', async () => {
    const port = await realPort();
    await (await testRedis({ addresses: [port] })).close();
    await expect(firstText(connect(port, '127.0.0.1'))).rejects.toThrow(/ECONNREFUSED.*is closed/);
  });

  test('of a closed store are not resolved to a real server', async () => {
    await (await testRedis({ addresses: ['closed.invalid:7000'] })).close();
    // `Cluster` of ioredis dials the result, in which the redirect could not recognize the name.
    const { address } = await promisify(lookup)('closed.invalid');
    await expect(firstText(connect(7000, address))).rejects.toThrow(/ECONNREFUSED.*is closed/);
  });

  test('do not reach a real server through the original tls.connect', async () => {
    const port = await realPort();
    await using _ = await testRedis({ addresses: [port] });
    await expect(firstText(connectTlsBeforeRedirect(port, '127.0.0.1'))).rejects.toThrow('ECONNREFUSED');
  });

  test('lose their earlier connections to a real server', async () => {
    const port = await realPort(() => {});
    const open = connect(port, '127.0.0.1');
    await once(open, 'connect');
    const opening = connect(port, 'localhost');
    await using _ = await testRedis({ addresses: [port] });
    await once(opening, 'connect');
    expect([open.destroyed, opening.destroyed]).toEqual([true, true]);
  });

  test.each(['open', 'closed'])(
    'receive nothing over an earlier connection after its unref(): %s store',
    async (state) => {
      const port = await realPort(() => {});
      const socket = connect(port, '127.0.0.1').unref();
      onTestFinished(() => void socket.destroy());
      await once(socket, 'connect');
      await using redis = await testRedis({ addresses: [port] });
      if (state === 'closed') await redis.close();
      const error = await new Promise((resolve) => socket.write('FLUSHALL\r\n', resolve));
      expect(error).toMatchObject({ code: 'ERR_SOCKET_CLOSED' });
    },
  );

  test('of a cluster are those that it announces', async () => {
    await using redis = await testRedis({ addresses: [7000, 7001], cluster: true });
    const cluster = new Cluster([{ host: '127.0.0.1', port: 7000 }]);
    onTestFinished(() => cluster.disconnect());
    await Promise.all([cluster.set('a', 1), cluster.set('b', 2)]);
    expect(redis.keys.dbsize()).toBe(2);
    const client = clientOf('redis://127.0.0.1:7001');
    expect(await client.cluster('NODES')).toContain('127.0.0.1:7001');
    expect(await client.info()).toMatch(/tcp_port:7001.*cluster_enabled:1/s);
    expect(await client.mget('{a}1', 'a')).toEqual([null, '1']);
    await expect(client.mget('a', 'b')).rejects.toThrow('CROSSSLOT');
    await expect(client.multi().del('a').del('b').exec()).rejects.toThrow('CROSSSLOT');
    expect(await client.multi().del('b').exec()).toEqual([[null, 1]]);
  });
});

describe('a redirected socket', () => {
  test('delivers what was written before it connected and ended', async () => {
    await using redis = await testRedis();
    const socket = connect(redis.port, redis.host).end('SET a 1\r\n');
    const closed = once(socket, 'close');
    expect(await firstText(socket)).toBe('+OK\r\n');
    expect(await closed).toEqual([false]);
  });

  test('has an idle timeout, and can be reused for a store and for the network', async () => {
    await using redis = await testRedis();
    const socket = new Socket();
    for (let round = 0; round < 2; round++) {
      socket.connect(redis.port, redis.host, () => socket.write('PING\r\n'));
      expect(await firstText(socket)).toBe('+PONG\r\n');
      await once(socket.setTimeout(1), 'timeout');
      await once(socket.destroy(), 'close');
    }
    expect(await firstText(socket.connect(await realPort(), '127.0.0.1'))).toBe('real');
  });

  test('accepts a write after QUIT', async () => {
    await using redis = await testRedis();
    const socket = new Socket({ allowHalfOpen: true }).connect(redis.port, redis.host);
    socket.resume().write('QUIT\r\n');
    await once(socket, 'end');
    expect(await once(socket.end('PING\r\n'), 'close')).toEqual([false]);
  });
});

describe('credentials', () => {
  test('pass by default, until the test sets a password', async () => {
    await using redis = await testRedis();
    const client = clientOf(redis.url, { username: 'app', password: 'of production' });
    expect([await client.auth('any'), await client.auth('other', 'any')]).toEqual(['OK', 'OK']);
    await client.acl('SETUSER', 'ann', 'on', '>right');
    await expect(client.auth('ann', 'wrong')).rejects.toThrow('WRONGPASS');
    await client.config('SET', 'requirepass', 'secret');
    await expect(client.auth('any')).rejects.toThrow('WRONGPASS');
    expect(await firstText(connect(redis.port, redis.host).end('GET a\r\n'))).toMatch(/^-NOAUTH/);
  });

  test('are refused with checkCredentials', async () => {
    await using redis = await testRedis({ checkCredentials: true });
    await expect(clientOf(redis.url).auth('app', 'any')).rejects.toThrow('WRONGPASS');
  });

  test('are checked against password and users', async () => {
    await using redis = await testRedis({
      password: 'p@ss/word',
      users: { reader: 'on >r ~* +@all -@write' },
    });
    const client = clientOf(redis.url);
    expect(await client.set('a', 1)).toBe('OK');
    await expect(client.auth('wrong')).rejects.toThrow('WRONGPASS');
    await client.auth('reader', 'r');
    await expect(client.set('a', 2)).rejects.toThrow('NOPERM');
  });
});
