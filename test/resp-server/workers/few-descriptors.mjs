/**
 * Runs a store under a low limit of file descriptors, and prints what it and its clients have seen. The clients run in a
 * child process with the same script, so that their sockets do not count for the store.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { connect } from 'node:net';

/** Resolves to the first reply on a new connection, or to an empty text if the server closes it. It stays open. */
function ping(port) {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write('PING\r\n'));
    socket.on('data', (reply) => resolve(String(reply).trim()));
    socket.on('error', () => {}).on('close', () => resolve(''));
    sockets.push(socket);
  });
}

function takeAllDescriptors() {
  const files = [];
  try {
    for (;;) files.push(openSync('/dev/null'));
  } catch {
    return files;
  }
}

async function runStore(dir) {
  const clients = fork(import.meta.filename, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
  const { open } = await import('../../../dist/index.js');
  const { createRedis } = await import('../../../dist/entries/ioredis.js');
  const result = {};
  const on = { clientDropped: ({ message }) => Object.assign(result, { message }) };
  const store = await open({ dir, snapshotLogBytes: 2 ** 20, resp: { port: 0 }, on });
  const askClients = async (count) => {
    clients.send({ port: store.respAddress.port, count });
    return (await once(clients, 'message'))[0];
  };
  [, result.maxclients] = await createRedis(store).config('GET', 'maxclients');

  const all = takeAllDescriptors();
  [result.withoutDescriptors] = await askClients(1);
  all.forEach(closeSync);
  [result.afterwards] = await askClients(1);

  result.replies = [...new Set(await askClients(100))].filter(Boolean).sort();
  const free = takeAllDescriptors();
  free.forEach(closeSync);
  result.freeDescriptors = free.length;
  // These writes need new log files and snapshots.
  for (let i = 0; i < 4; i++) await store.set('k', 'x'.repeat(1e6));
  clients.kill();
  await store.close();
  console.log(JSON.stringify(result));
}

const sockets = [];
if (process.send === undefined) await runStore(process.argv[2]);
else {
  process.on('disconnect', () => process.exit());
  process.on('message', async ({ port, count }) => {
    process.send(await Promise.all(Array.from({ length: count }, () => ping(port))));
  });
}
