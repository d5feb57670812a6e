/**
 * Pushes messages to users over WebSocket. The sender and the user can be connected to different processes.
 * A message stays in the inbox until the user confirms it, so it can arrive twice, with the same id.
 */
import { createServer } from 'node:http';
import { createAdapter } from '@socket.io/redis-adapter';
import express from 'express';
import { createRedis } from 'holdfast/ioredis';
import { Server } from 'socket.io';
import { listenUntilSignal, openStore, status } from './peer.js';

const CONFIRM_MS = 1_000;

const store = await openStore();
const publisher = createRedis(store);
const subscriber = publisher.duplicate();

const app = express().use(express.json());
const server = createServer(app);
const io = new Server(server, { adapter: createAdapter(publisher, subscriber), transports: ['websocket'] });

/** Sends a message to all connections of a user. Returns whether the user has confirmed it. */
async function deliver(user, id, text) {
  const confirmations = await io
    .to(`user:${user}`)
    .timeout(CONFIRM_MS)
    .emitWithAck('message', { id, text })
    .catch((timeout) => timeout.responses);
  if (confirmations.length === 0) return false;
  await store.hdel(`inbox:${user}`, id);
  return true;
}

io.on('connection', async (socket) => {
  const { user } = socket.handshake.auth;
  try {
    // Join before reading the inbox, so every message is either in the inbox or will be sent to the room.
    await socket.join(`user:${user}`);
    const inbox = await store.hgetall(`inbox:${user}`);
    await Promise.all(Object.entries(inbox).map(([id, text]) => deliver(user, id, text)));
  } catch (error) {
    console.error(error);
    socket.conn.close(); // The client connects again.
  }
});

app.get('/status', status(store));

app.put('/users/:user/messages/:id', async ({ params: { user, id }, body: { text } = {} }, response) => {
  if (typeof text !== 'string') return response.status(400).json({ error: 'invalid text' });
  await store.hset(`inbox:${user}`, id, text);
  response.json({ delivered: await deliver(user, id, text) });
});

await listenUntilSignal(server);
await io.close();
await Promise.all([publisher.quit(), subscriber.quit()]);
await store.close();
