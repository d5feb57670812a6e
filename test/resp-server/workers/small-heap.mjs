/** Sends the longest transaction that the heap allows, and a longer one. Prints the end of the replies to each. */

import { connect } from 'node:net';
import { getHeapStatistics } from 'node:v8';
import { open } from '../../../dist/index.js';

const store = await open({ resp: { port: 0 } });

async function endOfReplies(count) {
  const socket = connect(store.respAddress).setEncoding('latin1');
  socket.write(`MULTI\r\n${'PING\r\n'.repeat(count)}EXEC\r\nQUIT\r\n`);
  return (await socket.toArray()).join('').slice(-300);
}

// The server names its limit when it refuses a transaction with an argument for each KiB of the whole heap.
const refusal = await endOfReplies(getHeapStatistics().heap_size_limit / 1024 + 1);
const longest = Number(/limited to (\d+) arguments/.exec(refusal)[1]);
const ends = [await endOfReplies(longest), await endOfReplies(longest + 1)];
await store.close();
console.log(JSON.stringify(ends));
