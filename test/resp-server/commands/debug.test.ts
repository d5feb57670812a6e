/** The commands for test suites return the same bytes as redis-server. */
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { expect, test } from 'vitest';
import { temporaryDirectory } from '../../support/cluster.ts';
import { redisVersion, startRedis } from '../../support/redis.ts';
import { ask, infoOf } from '../ask.ts';
import { RawClient } from '../raw-client.ts';

const TYPES = 'string integer double bignum null array set map attrib push verbatim true false other';
const each = (command: string, ...args: string[]) => args.map((rest) => `${command} ${rest}`);

const REQUESTS = [
  'FLUSHALL',
  ...each('DEBUG PROTOCOL', ...TYPES.split(' ')),
  ...['SELECT 2', 'SET key:1 old', 'LPUSH list x'],
  ...each('DEBUG POPULATE', '600', '1 short 3', '1 long 20', '0', '-1', 'x', '1 a -1', '1 a 1 1'),
  ...['DBSIZE', 'MGET key:1 key:599 short:0 long:0'],
  ...[`PFADD a ${[...Array(100).keys()].join(' ')}`, 'EXPIREAT a 9999999999', 'COPY a b'],
  ...each('PFDEBUG', 'encoding a', 'decode a', 'todense a', 'todense a', 'encoding a', 'decode a'),
  ...each(
    'PFDEBUG',
    'getreg b',
    'encoding b',
    'other a',
    'decode none',
    'decode key:1',
    'decode list',
    'decode',
  ),
  ...['GET a', 'EXPIRETIME a'],
  ...['SADD set 1 x', 'SREM set x', 'EXPIREAT set 9999999999', 'DEBUG RELOAD', 'OBJECT ENCODING set'],
  ...['EXPIRETIME set', 'DBSIZE', 'DEBUG DIGEST-VALUE none', 'QUIT'],
];

async function replies(
  address: Parameters<typeof RawClient.connect>[0],
  protocol: number,
): Promise<string[]> {
  const client = await RawClient.connect(address);
  client.send(`HELLO ${protocol}\r\n${REQUESTS.join('\r\n')}\r\n`);
  const lines = (await client.rest()).split('\r\n');
  return lines.slice(lines.indexOf('+OK'));
}

test.runIf(redisVersion()?.startsWith('7.0.')).each([2, 3])(
  'DEBUG and PFDEBUG in RESP%i',
  async (protocol) => {
    using directory = temporaryDirectory();
    await using redis = await startRedis(['--enable-debug-command', 'yes', '--dir', directory.path]);
    await using store = await open({ resp: { port: 0 } });
    const expected = await replies({ host: '127.0.0.1', port: redis.port }, protocol);
    expect(expected).toContain('+dense');
    expect(await replies(store.respAddress, protocol)).toEqual(expected);
  },
);

test('DIGEST-VALUE depends only on the value', async () => {
  await using store = await open();
  const redis = createRedis(store, { db: 3 });
  for (const line of ['SADD a x y', 'SADD b y x', 'SADD c x']) await ask(redis, line);
  const [a, b, c] = (await ask(redis, 'DEBUG DIGEST-VALUE a b c')) as string[];
  expect(a).toBe(b);
  expect(a).not.toBe(c);
});

test('SET-ACTIVE-EXPIRE 0 keeps expired keys in memory', async () => {
  await using store = await open();
  await using control = await open();
  const [redis, other] = [createRedis(store), createRedis(control)];
  await ask(redis, 'DEBUG SET-ACTIVE-EXPIRE 0');
  await store.set('k', 1, { px: 1 });
  // The same thread removes the keys of both stores.
  for (const count of ['1', '2']) {
    await control.set('k', 1, { px: 1 });
    await expect.poll(() => infoOf(other), { timeout: 10_000 }).toMatchObject({ expired_keys: count });
  }
  expect(await infoOf(redis)).toMatchObject({ expired_keys: '0' });
  await ask(redis, 'DEBUG SET-ACTIVE-EXPIRE 1');
  await expect.poll(() => infoOf(redis), { timeout: 10_000 }).toMatchObject({ expired_keys: '1' });
}, 30_000);

test('features that only Redis has are refused with a reason', async () => {
  await using store = await open();
  const redis = createRedis(store);
  expect(await ask(redis, 'DEBUG STRINGMATCH-LEN')).toMatch(/^ERR .*internals of Redis/);
  expect(await ask(redis, 'SCRIPT DEBUG YES')).toMatch(/^ERR .*debugger/);
  expect(await ask(redis, 'CONFIG SET list-compress-depth 0')).toBe('OK');
});
