/** TLS on the port for Redis clients. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import { type OpenOptions, open, type Store } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { describe, expect, it, vi } from 'vitest';
import { native } from '../../../dist/native/addon.js';
import { has } from '../../support/capabilities.ts';
import { DAY_MS, LOCAL_NAMES, mount, pemOf } from '../../support/certificates.ts';
import { authorities, next, WITHIN } from './support.ts';

const { dir, authority, other } = authorities();
const server = authority.issue({ names: LOCAL_NAMES, usages: 'serverAuth' });
const client = authority.issue({ names: 'DNS:shop', usages: 'clientAuth' });
const { caFile } = authority;

const portOf = (store: Store) => ({ host: '127.0.0.1', port: store.respAddress?.port ?? 0 });
const addressOf = (store: Store) => `127.0.0.1:${store.respAddress?.port}`;

/** Resolves to the first event `refused` of a light client. */
function refusalOf(store: Store, tls: OpenOptions['tls']): Promise<unknown> {
  const ending = new AbortController();
  const on = { refused: (event: unknown) => ending.abort(event) };
  return open({ connect: addressOf(store), ...(tls && { tls }), on, signal: ending.signal }).catch(
    (event) => event,
  );
}

describe('the port for Redis clients with TLS', WITHIN, () => {
  it('serves ioredis: pipelines, large values and blocked clients', async () => {
    await using store = await open({
      resp: { port: 0, tls: { certFile: server.certFile, keyFile: server.keyFile } },
    });
    const redis = new Redis({ ...portOf(store), tls: { ca: pemOf(server).ca }, retryStrategy: () => null });
    const counts = await Promise.all(Array.from({ length: 2_000 }, () => redis.incr('n')));
    expect(counts).toEqual(counts.map((_, i) => i + 1));
    const large = Buffer.alloc(8 << 20, 'abc');
    await redis.set('large', large);
    expect((await redis.getBuffer('large'))?.equals(large)).toBe(true);
    const popped = redis.blpop('queue', 0);
    await store.rpush('queue', 'job');
    expect(await popped).toEqual(['queue', 'job']);
    expect(await redis.quit()).toBe('OK');
  });

  it('replies to a client that has closed its side, and runs no request of a refused client', async () => {
    await using store = await open({ dir: join(dir, 'data'), resp: { port: 0, tls: server } });
    const incr = (pem: object) => text(connect({ ...portOf(store), ...pem }).end('INCR n\r\n'));
    expect(await incr({ ca: pemOf(client).ca })).toBe('-TLS the port requires a client certificate\r\n');
    expect(await incr(pemOf(client))).toBe(':1\r\n');
  });

  it.skipIf(!has('Redis with TLS'))(
    'serves redis-cli --tls, and the Unix domain socket without TLS',
    async () => {
      const path = join(dir, 'socket');
      await using store = await open({ resp: { port: 0, path, tls: server } });
      const ping = (...args: string[]) =>
        String(spawnSync('redis-cli', ['-p', `${portOf(store).port}`, ...args, 'PING']).stdout).trim();
      expect(ping('--tls', '--cacert', caFile, '--cert', client.certFile, '--key', client.keyFile)).toBe(
        'PONG',
      );
      expect(ping('--tls', '--cacert', caFile)).toBe('TLS the port requires a client certificate');
      expect(ping()).toBe('TLS the port requires TLS, but the connection has none');
      expect(ping('-s', path)).toBe('PONG');
    },
  );

  it('serves a light client before and after both change their authority', async () => {
    const [served, shown] = [mount(dir, server), mount(dir, client)];
    await using store = await open({ resp: { port: 0, tls: served.files } });
    await using light = await open({ connect: addressOf(store), tls: shown.files });
    await light.incr('n');
    const events: unknown[] = [];
    light.on('peer', (event) => events.push(event));
    served.update(pemOf(other.issue({ names: LOCAL_NAMES })));
    shown.update(pemOf(other.issue()));
    const reloads = await Promise.all([next(store, 'certificate'), next(light, 'certificate')]);
    expect(reloads).toMatchObject([{ option: 'resp.tls' }, { option: 'tls' }]);
    // Subscribers and ioredis open further connections.
    const feed = await light.subscribe('news');
    const redis = createRedis(light);
    expect(await redis.publish('news', 'hello')).toBe(1);
    await redis.quit();
    expect((await feed[Symbol.asyncIterator]().next()).value).toMatchObject({ message: 'hello' });
    expect([await light.incr('n'), events]).toEqual([2, []]);
    expect(await refusalOf(store, { ...client, caFile: other.caFile })).toMatchObject({ code: 'TLS' });
  });

  it('reports a certificate that expires while it is in use', async () => {
    await using store = await open({ resp: { port: 0, tls: server } });
    using _ = vi.spyOn(native, 'wallMs').mockReturnValue(Date.now() + 2 * DAY_MS);
    expect((await next(store, 'certificateFailed')).message).toMatch(/^resp.tls: .* expired at .*; renew it/);
  });

  it('explains each refusal to a light client', async () => {
    await using store = await open({ resp: { port: 0, tls: server } });
    await using plain = await open({ resp: { port: 0 } });
    for (const [reason, peer, tls] of [
      ['the port requires TLS', store, undefined],
      ['it does not use TLS', plain, client],
      ['its certificate is not from a trusted authority', store, {}],
      ['does not match', store, { ...client, serverName: 'elsewhere' }],
      ['the client certificate is not from a trusted authority', store, { ...other.issue(), caFile }],
    ] as const) {
      expect(await refusalOf(peer, tls)).toMatchObject({
        code: 'TLS',
        message: expect.stringContaining(reason),
      });
    }
  });
});
