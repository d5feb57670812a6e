/** `MIGRATE` while other commands move the same key, and while its client or its process goes away. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { open } from 'holdfast';
import { createRedis } from 'holdfast/ioredis';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ProcessCluster } from '../support/processes.js';
import { ask, infoOf } from './ask.js';

vi.setConfig({ testTimeout: 120_000 });

const PATIENT = { timeout: 30_000 };

function clientOf(address: string): Redis {
  const client = new Redis(`redis://${address}`, { retryStrategy: () => null });
  onTestFinished(() => client.disconnect());
  return client;
}

async function serve() {
  const store = await open({ resp: { port: 0 } });
  onTestFinished(() => store.close());
  const port = store.respAddress?.port ?? 0;
  return { store, port, address: `127.0.0.1:${port}`, to: `MIGRATE 127.0.0.1 ${port}` };
}

/** A slow network to `port`. It holds back the bytes of a client from the command `name` on, until `resume()`. */
async function slowPathTo(port: number, name: string) {
  const held: (() => void)[] = [];
  let isOpen = false;
  const server = createServer((near) => {
    const far = connect(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void [near, far].map((socket) => socket.destroy()));
    far.pipe(near.on('error', () => {}));
    near.on('data', (bytes) => {
      if (!isOpen && (held.length > 0 || bytes.includes(name))) held.push(() => far.write(bytes));
      else far.write(bytes);
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return {
    to: `MIGRATE 127.0.0.1 ${(server.address() as AddressInfo).port}`,
    untilHeld: () => expect.poll(() => held.length, PATIENT).toBeGreaterThan(0),
    resume() {
      isOpen = true;
      for (const write of held.splice(0)) write();
    },
  };
}

test('a transfer through one peer cannot overwrite a newer value that another peer has moved', async () => {
  await using cluster = await ProcessCluster.open({ resp: { port: 0 }, shards: 2 });
  const [a, b] = [clientOf(await cluster.respAddress('a')), clientOf(await cluster.respAddress('b'))];
  const target = await serve();

  // The second command waits for the first one.
  const slow = await slowPathTo(target.port, 'RESTORE');
  await b.set('k', 'old');
  const first = ask(a, `${slow.to} k 0 100000 REPLACE`);
  await slow.untilHeld();
  await b.set('k', 'new');
  expect(await ask(b, `${target.to}  0 50 REPLACE KEYS other k`)).toMatch(/^TRYAGAIN .* "k"/);
  const second = ask(b, `${target.to} k 0 100000 REPLACE`);
  slow.resume();
  expect([await first, await second]).toEqual([expect.stringMatching(/^CONFLICT/), 'OK']);
  expect([await b.get('k'), await target.store.get('k')]).toEqual([null, 'new']);

  // A stopped process loses its turn, as a dead one does. When it continues, it must not send its old dump.
  const slower = await slowPathTo(target.port, 'PING');
  await b.set('k', 'old');
  const stopped = ask(a, `${slower.to} k 0 100000 REPLACE`);
  await slower.untilHeld();
  cluster.peer('a').signal('SIGSTOP');
  slower.resume();
  await expect.poll(() => ask(b, 'SET k newest'), PATIENT).toBe('OK');
  await expect.poll(() => ask(b, `${target.to} k 0 100000 REPLACE`), { timeout: 60_000 }).toBe('OK');
  cluster.peer('a').signal('SIGCONT');
  expect(await stopped).not.toBe('OK');
  expect([await b.get('k'), await target.store.get('k')]).toEqual([null, 'newest']);
});

test('the threads of a process take turns, also for keys in opposite orders', async () => {
  const [from, target] = [await serve(), await serve()];
  const [remote, local] = [clientOf(from.address), createRedis(from.store)];
  onTestFinished(() => local.disconnect());
  const slow = await slowPathTo(target.port, 'RESTORE');
  await from.store.mset({ a: 1, b: 1 });
  const first = ask(remote, `${slow.to}  0 100000 REPLACE KEYS a b`);
  await slow.untilHeld();
  expect(await ask(local, `${target.to} a 0 1 COPY REPLACE`)).toMatch(/^TRYAGAIN/);
  const others = [
    ask(local, `${target.to}  0 100000 KEYS b a`),
    ask(clientOf(from.address), `${target.to}  0 100000 KEYS a b`),
  ];
  slow.resume();
  expect(await Promise.all([first, ...others])).toEqual(['OK', 'NOKEY', 'NOKEY']);
});

test('after a timeout, the next transfer does not overtake the request that is still on its way', async () => {
  const [from, target] = [await serve(), await serve()];
  const client = clientOf(from.address);
  await from.store.set('k', 'old');
  const slow = await slowPathTo(target.port, 'RESTORE');
  let isSent = false;
  const sent = slow.untilHeld().then(() => (isSent = true));
  // On a busy machine, the time can already end while the command connects.
  while (!isSent) expect(await ask(client, `${slow.to} k 0 200 REPLACE`)).toMatch(/^(IOERR|TRYAGAIN)/);
  await sent;
  expect(await ask(client, `${target.to} k 0 1 REPLACE`)).toMatch(/^TRYAGAIN/);
});

test('all keys move although the client has disconnected', async () => {
  const [from, target] = [await serve(), await serve()];
  const [client, operator] = [clientOf(from.address), clientOf(from.address)];
  const keys = Array.from({ length: 200 }, (_, i) => `key:${i}`);
  await from.store.mset(keys.map((key) => [key, 1] as const));
  const slow = await slowPathTo(target.port, 'RESTORE');
  const id = await client.client('ID');
  void ask(client, `${slow.to}  0 100000 KEYS ${keys.join(' ')}`);
  await slow.untilHeld();
  await operator.client('KILL', 'ID', id);
  await expect.poll(async () => (await infoOf(operator)).connected_clients, PATIENT).toBe('1');
  slow.resume();
  await expect.poll(() => from.store.dbsize(), PATIENT).toBe(0);
  expect(await target.store.dbsize()).toBe(keys.length);
});

test('closing the store ends a transfer that has outlived its client', async () => {
  const { store } = await serve();
  const silent = createServer((socket) => socket.resume().on('error', () => {})).listen(0, '127.0.0.1');
  onTestFinished(() => void silent.close());
  await once(silent, 'listening');
  await store.set('k', 'v');
  const client = createRedis(store);
  void ask(client, `MIGRATE 127.0.0.1 ${(silent.address() as AddressInfo).port} k 0 9000000`);
  const [socket] = await once(silent, 'connection');
  client.disconnect();
  await Promise.all([store.close(), once(socket, 'close')]);
});
