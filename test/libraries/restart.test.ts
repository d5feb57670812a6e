/** Redis clients on a light client, while its peer restarts. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { Queue, Worker } from 'bullmq';
import { open, type Store } from 'holdfast';
import { createRedis, redisOptions } from 'holdfast/ioredis';
import { socketOptions } from 'holdfast/node-redis';
import { createClient } from 'redis';
import { createClient as createClient4 } from 'redis-4';
import { expect, onTestFinished, test } from 'vitest';
import { GOODBYE_PUSH } from '../../dist/resp/codec/goodbye.js';
import { freeAddress, temporaryDirectory } from '../support/cluster.ts';
import { closing, serve } from './library.ts';

/** A peer with a directory and a fixed port, and a light client of it. */
async function deployment(options: { timeoutMs?: number } = {}) {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  const address = await freeAddress();
  const [host, port] = address.split(':');
  const start = () => open({ dir: dir.path, resp: { host, port: Number(port) } });
  const running = {
    peer: await start(),
    store: closing(await open({ connect: address, ...options })),
    async restart(): Promise<void> {
      await running.peer.close();
      running.peer = await start();
    },
  };
  // The clients of a test are registered later, so they close while a peer still runs.
  onTestFinished(() => running.peer.close());
  return running;
}

async function nodeRedis(store: Store, options = {}, create = createClient) {
  const errors: unknown[] = [];
  const client = create({ socket: socketOptions(store), ...options });
  await client.on('error', (error) => errors.push(error)).connect();
  onTestFinished(() => client.disconnect());
  return { client, errors };
}

const untilBlocked = (peer: Store) =>
  expect.poll(async () => (await peer.metrics()).clients?.blocked).toBe(1);

async function untilReceived(peer: Store, command: string): Promise<void> {
  const observer = createRedis(peer);
  await expect.poll(() => observer.client('LIST')).toContain(`cmd=${command} `);
  observer.disconnect();
}

test('a blocked BullMQ worker sees no failed command, and runs each job once', async () => {
  const running = await deployment();
  const connection = redisOptions(running.store);
  const [done, errors]: [string[], string[]] = [[], []];
  const queue = closing(new Queue('mail', { connection })).on('error', () => {});
  const worker = closing(new Worker('mail', async ({ name }) => void done.push(name), { connection }));
  worker.on('error', ({ message }) => errors.push(message));
  await queue.add('before', {});
  await expect.poll(() => done).toEqual(['before']);
  await untilBlocked(running.peer);
  await running.restart();
  await queue.add('after', {});
  await expect.poll(() => done).toEqual(['before', 'after']);
  // As with Redis, ioredis reports each failed attempt to reconnect.
  expect(errors.filter((message) => !/ECONNRE|on a new connection/.test(message))).toEqual([]);
});

test.each([
  [4, createClient4 as unknown as typeof createClient],
  [6, createClient],
])('the calls of node-redis %i continue in their database, and no write runs twice', async (_, create) => {
  const running = await deployment();
  const { client, errors } = await nodeRedis(running.store, { database: 2, name: 'shop' }, create);
  const blocked = await nodeRedis(running.store, { database: 2 }, create);
  const popped = blocked.client.blPop('jobs', 0);
  await untilBlocked(running.peer);
  let [isRestarting, writes] = [true, 0];
  const calls = [
    () => client.incr('n').then(() => writes++),
    () =>
      client
        .multi()
        .incr('n')
        .get('n')
        .exec()
        .then(() => writes++),
    () => client.get('n'),
  ];
  const loops = calls.map(async (call) => {
    while (isRestarting) await call();
  });
  const restarts = async () => {
    for (let i = 0; i < 2; i++) await running.restart().then(() => client.ping());
    isRestarting = false;
  };
  await Promise.all([restarts(), ...loops]);
  await client.rPush('jobs', 'first');
  expect(await popped).toEqual({ key: 'jobs', element: 'first' });
  expect([await client.get('n'), await running.store.get('n')]).toEqual([String(writes), null]);
  expect([await client.clientGetName(), errors, blocked.errors]).toEqual(['shop', [], []]);
});

test('an open MULTI continues, but a WATCH fails and a subscriber reconnects by itself', async () => {
  const running = await deployment();
  const [queuing, watcher, subscriber] = await Promise.all([1, 2, 3].map(() => nodeRedis(running.store)));
  if (!queuing || !watcher || !subscriber) throw new Error('three clients are needed');
  const messages: string[] = [];
  for (const argv of [['MULTI'], ['INCR', 'n']]) await queuing.client.sendCommand(argv);
  await watcher.client.watch('n');
  await subscriber.client.subscribe('news', (message) => messages.push(message));
  const resubscribed = new Promise((resolve) => subscriber.client.once('ready', resolve));
  await running.restart();
  expect(await queuing.client.sendCommand(['EXEC'])).toEqual([1]);
  await expect.poll(() => watcher.errors.length > 0 && watcher.client.isReady).toBe(true);
  await expect(watcher.client.multi().incr('n').exec()).rejects.toThrow(/WATCH/);
  await resubscribed;
  await running.store.publish('news', 'again');
  await expect.poll(() => messages).toEqual(['again']);
});

test('a write is not resent if the connection breaks before its reply', async () => {
  const peer = closing(await open({ resp: { port: 0 } }));
  const sockets: Socket[] = [];
  // Forwards everything, but drops a connection instead of passing on an integer reply.
  const proxy = createServer((socket) => {
    const upstream = connect(Number(peer.respAddress?.port), '127.0.0.1');
    sockets.push(socket, upstream);
    socket.pipe(upstream).on('data', (reply) => (reply[0] === 0x3a ? socket.end() : socket.write(reply)));
  });
  const { host } = new URL(await serve(proxy as never));
  onTestFinished(() => void sockets.map((socket) => socket.on('error', () => {}).destroy()));
  const { client } = await nodeRedis(closing(await open({ connect: host })));
  await expect(client.incr('n')).rejects.toThrow('Socket closed unexpectedly');
  expect(await client.get('n')).toBe('1');
});

test('a blocked command continues if the next peer closes right after the handshake', async () => {
  const peer = closing(await open({ resp: { port: 0 } }));
  const sockets: Socket[] = [];
  const goodbyes: string[] = [];
  const proxy = createServer((socket) => {
    const upstream = connect(Number(peer.respAddress?.port), '127.0.0.1');
    sockets.push(socket, upstream);
    upstream.pipe(socket);
    socket.on('data', (request) => {
      // Two peers in a row close before they run BLPOP. The second one's goodbye shares a packet with its first reply.
      if (goodbyes.length === 0 && request.includes('BLPOP')) goodbyes.push(GOODBYE_PUSH);
      else if (goodbyes.length === 1 && request.includes('GOODBYE')) goodbyes.push(`+OK\r\n${GOODBYE_PUSH}`);
      else return void upstream.write(request);
      socket.end(goodbyes.at(-1) ?? '');
    });
  });
  const { host } = new URL(await serve(proxy as never));
  onTestFinished(() => void sockets.map((socket) => socket.on('error', () => {}).destroy()));
  const { client, errors } = await nodeRedis(closing(await open({ connect: host })));
  await peer.rpush('jobs', 'a');
  expect(await client.blPop('jobs', 0)).toEqual({ key: 'jobs', element: 'a' });
  expect([goodbyes.length, errors]).toEqual([2, []]);
});

test('a write is not resent if the client has turned off replies', async () => {
  const running = await deployment();
  const { client } = await nodeRedis(running.store);
  const unanswered = Promise.allSettled([client.sendCommand(['CLIENT', 'REPLY', 'OFF']), client.incr('n')]);
  await expect.poll(() => running.store.get('n')).toBe('1');
  await running.restart();
  await unanswered;
  expect(await client.get('n')).toBe('1');
});

test('node-redis learns of the disconnect if no peer returns within timeoutMs', async () => {
  const { peer, store } = await deployment({ timeoutMs: 200 });
  const { client } = await nodeRedis(store);
  const [[error]] = await Promise.all([once(client, 'error'), peer.close()]);
  expect(String(error)).toContain('Socket closed unexpectedly');
});

/** Two independent stores, so that a test sees which one has run a command. The light client starts on `first`. */
async function twoPeers() {
  const start = async () => closing(await open({ resp: { port: 0 } }));
  const peers = [await start(), await start()] as const;
  const store = closing(await open({ connect: peers.map((peer) => `127.0.0.1:${peer.respAddress?.port}`) }));
  const { client } = await nodeRedis(store);
  await client.set('here', '1');
  const isInOrder = (await peers[0].get('here')) === '1';
  return { store, client, first: peers[isInOrder ? 0 : 1], second: peers[isInOrder ? 1 : 0] };
}

test('node-redis moves to another peer', async () => {
  const { client, first, second } = await twoPeers();
  const popped = client.blPop('jobs', 0);
  await untilBlocked(first);
  await second.rpush('jobs', 'a');
  await first.close();
  expect(await popped).toEqual({ key: 'jobs', element: 'a' });
});

test('SHUTDOWN is not resent to the next peer', async () => {
  const { client, first, second } = await twoPeers();
  const stopped: Store[] = [];
  for (const peer of [first, second]) {
    peer.on('shutdown', () => {
      stopped.push(peer);
      void first.close();
    });
  }
  await expect(client.sendCommand(['SHUTDOWN'])).rejects.toThrow('Socket closed unexpectedly');
  expect(stopped.length).toBe(1);
});

test('XREAD from the end of a stream fails instead of skipping entries', async () => {
  const { client, first } = await twoPeers();
  const read = client.sendCommand(['XREAD', 'BLOCK', '0', 'STREAMS', 'events', '$']).catch(String);
  await untilBlocked(first);
  await first.close();
  expect(await read).toContain('Socket closed unexpectedly');
});

test('WAIT gets no false timeout reply when the peer closes', async () => {
  const { client, first } = await twoPeers();
  const waited = client.sendCommand(['WAIT', '2', '0']).catch(String);
  await untilReceived(first, 'wait');
  await first.close();
  expect(await waited).toContain('Socket closed unexpectedly');
});

test('the next peer does not confirm a WAIT for the writes on the previous one', async () => {
  const { client, first } = await twoPeers();
  await first.close();
  await client.ping();
  await expect(client.sendCommand(['WAIT', '0', '0'])).rejects.toThrow('Socket closed unexpectedly');
  expect(await client.sendCommand(['WAIT', '0', '0'])).toBe(0);
});

test('a write that outlasts close() fails, so that ioredis does not resend it', async () => {
  const dir = temporaryDirectory();
  onTestFinished(dir.remove);
  const peers = { a: await freeAddress(), b: await freeAddress() };
  const start = (name: string, options = {}) => open({ name, peers, dir: `${dir.path}/${name}`, ...options });
  const [a, b] = await Promise.all([start('a', { resp: { port: 0 }, timeoutMs: 60_000 }), start('b')]);
  const store = closing(await open({ connect: `127.0.0.1:${closing(a).respAddress?.port}` }));
  const redis = createRedis(store, { maxRetriesPerRequest: 1 }).on('error', () => {});
  await redis.set('n', 1);
  await b.close();
  const written = redis.incr('n').catch(String);
  await untilReceived(a, 'incr');
  await a.close();
  expect(await written).toContain('may still take effect');
});
