/** Blocking commands that do not block their connection, byte for byte. */
import { open, type Store } from 'holdfast';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { RawClient, request } from '../raw-client.ts';

let store: Store;
let client: RawClient;
beforeAll(async () => {
  store = await open({ resp: { port: 0 } });
});
afterAll(() => store.close());
beforeEach(async () => {
  await store.flushall();
  client = await RawClient.connect(store.respAddress);
  client.send('HELLO 0\r\n');
  expect(await client.bytes(4)).toBe('%7\r\n');
  await client.ask(['PING'], '+PONG\r\n');
  return () => client.socket.destroy();
});

async function expectBytes(expected: string): Promise<void> {
  expect(await client.bytes(expected.length)).toBe(expected);
}

test('other requests run meanwhile, and each wait has its own reply', async () => {
  client.send(
    request('HOLDFAST.BLOCK', '1', 'BLPOP', 'a', '0') + request('HOLDFAST.BLOCK', '2', 'BLPOP', 'b', '0'),
  );
  client.command('PING');
  await expectBytes('+OK\r\n+OK\r\n+PONG\r\n');
  await store.rpush('b', 'x');
  await expectBytes('(2\r\n*2\r\n$1\r\nb\r\n$1\r\nx\r\n');
  client.command('HOLDFAST.UNBLOCK', '1');
  await expectBytes('+OK\r\n(1\r\n_\r\n');
});

test('a wait can be ended while it still looks up the last id of its stream', async () => {
  client.send(
    request('HOLDFAST.BLOCK', '1', 'XREAD', 'BLOCK', '0', 'STREAMS', 's', '$') +
      request('HOLDFAST.UNBLOCK', '1'),
  );
  await expectBytes('+OK\r\n+OK\r\n(1\r\n_\r\n');
});

test('errors of the command end the wait', async () => {
  await store.set('s', 'v');
  client.command('HOLDFAST.BLOCK', '1', 'BLPOP', 's', '0');
  await expectBytes('+OK\r\n(1\r\n-WRONGTYPE Operation against a key holding the wrong kind of value\r\n');
  client.command('HOLDFAST.BLOCK', '1', 'NOSUCH');
  await expectBytes("-ERR unknown command 'NOSUCH', with args beginning with: \r\n");
});

test('a wait cannot replace another one, which would outlast the connection', async () => {
  client.send(request('HOLDFAST.BLOCK', '1', 'BLPOP', 'a', '0').repeat(2));
  expect(await client.ask(['PING'], '+PONG\r\n')).toBe('+OK\r\n-ERR another wait has this id\r\n+PONG\r\n');
});

test('a store that closes ends the waits, and then the connection with a last message', async () => {
  const closing = await open({ resp: { port: 0 } });
  using other = await RawClient.connect(closing.respAddress);
  other.send('HELLO 0\r\n');
  other.command('HOLDFAST.BLOCK', '1', 'BLPOP', 'q', '0');
  expect(await other.ask(['PING'], '+PONG\r\n')).toContain('+OK\r\n');
  await closing.close();
  expect(await other.rest()).toBe('(1\r\n-CLUSTERDOWN CLOSED: the store is closed\r\n(-1\r\n');
});

test.each([
  ['the client leaves', () => client.socket.end()],
  ['QUIT', () => client.command('QUIT')],
  ['an invalid request', () => client.send('*1\r\n$-5\r\n')],
])('%s ends all waits and the connection', async (_, end) => {
  client.command('HOLDFAST.BLOCK', '1', 'BLPOP', 'q', '0');
  await expectBytes('+OK\r\n');
  end();
  expect(await client.rest()).not.toContain('(1');
  await store.rpush('q', 'x');
  expect(await store.lrange('q', 0, -1)).toEqual(['x']);
});
