/** The commands for test suites return the same bytes as redis-server. */
import { open } from 'holdfast';
import { expect, test } from 'vitest';
import { redisVersion, startRedis } from '../support/redis.js';
import { RawClient } from './raw-client.js';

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
  ...['GET a', 'EXPIRETIME a', 'QUIT'],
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
    await using redis = await startRedis(['--enable-debug-command', 'yes']);
    await using store = await open({ resp: { port: 0 } });
    const expected = await replies({ host: '127.0.0.1', port: redis.port }, protocol);
    expect(expected).toContain('+dense');
    expect(await replies(store.respAddress, protocol)).toEqual(expected);
  },
);
