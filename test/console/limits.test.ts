/** The limits on the time and the number of requests. The times are shortened, and no test needs them to be met. */
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { open } from 'holdfast';
import { expect, onTestFinished, test } from 'vitest';
import { Router, type RouterOptions, TIMES } from '../../dist/console/http/router.js';
import { TOKEN_HEADER } from '../../dist/console/protocol.js';
import { Client, eventually, itemsUntil } from './support.ts';

const GET = 'GET /icon.svg HTTP/1.1\r\nHost: localhost\r\n';

function post(route: string, body: string, length = body.length): string {
  const headers = `Host: localhost\r\nContent-Type: application/json\r\n${TOKEN_HEADER}: x`;
  return `POST /api/${route} HTTP/1.1\r\n${headers}\r\nContent-Length: ${length}\r\n\r\n${body}`;
}

async function start(times: Partial<typeof TIMES>, authorize: RouterOptions['authorize'] = () => true) {
  const store = await open();
  const router = new Router(
    store.health,
    { basePath: '', writable: true, authorize },
    { ...TIMES, ...times },
  );
  const responses: ServerResponse[] = [];
  const server = createServer((request, response) => {
    responses.push(response);
    router.handle(request, response);
  });
  onTestFinished(async () => {
    server.close().closeAllConnections();
    await router.close();
    await store.close();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const send = (requests: string) => {
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(requests);
    return socket;
  };
  const clients = async () => (await store.metrics()).clients;
  return { store, responses, send, clients, client: new Client(`http://127.0.0.1:${port}/`) };
}

test('streams end when authorize no longer allows them', async () => {
  let isAdmin = true;
  const { client, clients } = await start({ authorizeEveryMs: 10 }, () => isAdmin);
  const lines = await client.stream('monitor');
  const blocked = client.run('BLPOP jobs 0').catch((error) => error);
  await eventually(clients).toMatchObject({ blocked: 1 });
  isAdmin = false;
  await expect(itemsUntil(lines, () => false)).rejects.toMatchObject({ code: 'UNAUTHORIZED' });
  expect(await blocked).toMatchObject({ status: 401 });
  await eventually(clients).toMatchObject({ connected: 0 });
});

test('a stream of a mounted handler has a time limit', async () => {
  const { client, clients } = await start({ streamMs: 50 });
  const reading = client.stream('monitor').then((lines) => itemsUntil(lines, () => false));
  await expect(reading).rejects.toMatchObject({ code: 'TIMEOUT' });
  await eventually(clients).toMatchObject({ connected: 0 });
});

test('a browser that stops sending its request is disconnected', async () => {
  const { send } = await start({ stallMs: 20 });
  expect(await text(send(post('session', '{', 2)))).toBe('');
});

test('a browser that stops reading a stream is disconnected', { timeout: 60_000 }, async () => {
  const { store, responses, send, clients } = await start({ stallMs: 20 });
  send(post('command', '{"terminal":"t","db":0,"line":"SUBSCRIBE news"}')).pause();
  await eventually(() => responses[0]?.headersSent).toBe(true);
  // A message is sent only after the previous one, so the inbox of the subscription cannot overflow instead.
  const { socket } = responses[0] as ServerResponse;
  while (socket?.destroyed === false) {
    const written = socket.bytesWritten;
    await store.publish('news', '\0'.repeat(65_536));
    await eventually(() => socket.destroyed || socket.bytesWritten > written).toBe(true);
  }
  expect(responses[0]?.writableEnded).toBe(false);
  await eventually(clients).toMatchObject({ connected: 0 });
});

test('pipelined requests are served one at a time, and a flood ends the connection', async () => {
  let served = 0;
  const { responses, send } = await start({ authorizeEveryMs: TIMES.streamMs }, () => ++served > 0);
  const replies = await text(send(`${GET}\r\n${GET}\r\n${GET}Connection: close\r\n\r\n`));
  expect(replies.match(/HTTP\/1.1 200/g)).toHaveLength(3);
  const flood = send(post('state', '{}') + `${GET}\r\n`.repeat(100)).resume();
  await eventually(() => responses.length).toBeGreaterThan(10);
  expect(served).toBe(3 + 1);
  await eventually(() => flood.destroyed).toBe(true);
});
