/** Each user starts on a different process, while messages are posted to all processes round-robin. */
import assert from 'node:assert/strict';
import { io } from 'socket.io-client';
import { eventually } from './cluster.js';

export function createUser(cluster, name) {
  const user = { act, sent: new Map(), received: new Map(), reconnects: 0, socket: connect() };
  function connect() {
    const options = { auth: { user: name }, transports: ['websocket'], reconnection: false, forceNew: true };
    return io(cluster.nextUrl(), options)
      .on('message', ({ id, text }, confirm) => {
        user.received.set(id, text);
        confirm(true);
      })
      .on('connect_error', reconnect)
      .on('disconnect', reconnect);
  }
  function reconnect() {
    user.reconnects++;
    user.socket = connect();
  }
  async function act(id) {
    const text = `message ${id} for ${name}`;
    await cluster.request('PUT', `/users/${name}/messages/${id}`, { json: { text } });
    user.sent.set(String(id), text);
  }
  return user;
}

export async function check(_, users) {
  for (const { sent, received, socket } of users) {
    await eventually(() => assert.deepEqual(received, sent));
    socket.off().close();
  }
  assert(users.some(({ reconnects }) => reconnects > 0));
  const messages = users.reduce((sum, { sent }) => sum + sent.size, 0);
  return `all ${messages} messages have arrived, also for the user of the killed process`;
}
