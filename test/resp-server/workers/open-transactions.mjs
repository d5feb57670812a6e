/**
 * Several clients each begin the longest transaction that the heap allows, and keep it open. Prints the last reply to
 * each, then that to a short transaction, and that to another long one after the first clients have gone.
 */
import { connect } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { oldGenerationBytes } from '../../../dist/base/heap.js';
import { open } from '../../../dist/index.js';

const store = await open({ resp: { port: 0 } });
const ARGUMENTS = 100;
const COMMAND = `DEL${' k'.repeat(ARGUMENTS - 1)}\r\n`;
const longest = Math.floor(oldGenerationBytes() / 1024 / ARGUMENTS);
const sockets = [];

/** Queues `count` commands, and resolves to the reply to the last command. */
function begin(count) {
  const socket = connect(store.respAddress).setEncoding('latin1');
  sockets.push(socket);
  // The nested MULTI marks the end of the replies, and leaves the transaction open.
  socket.write(`MULTI\r\n${COMMAND.repeat(count)}MULTI\r\n`);
  let end = '';
  return new Promise((resolve, reject) => {
    socket.on('error', reject).on('data', (text) => {
      end = (end + text).slice(-500);
      if (end.endsWith('nested\r\n')) resolve(end.split('\r\n').at(-3));
    });
  });
}

const long = [];
for (let i = 0; i < 4; i++) long.push(await begin(longest));
const short = await begin(2);
for (const socket of sockets) socket.destroy();
while ((await store.metrics()).clients.connected > 0) await setTimeout(10);
const afterwards = await begin(longest);
await store.close();
console.log(JSON.stringify({ long, short, afterwards }));
