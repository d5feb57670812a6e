/** Sends the longest transaction that the heap allows, and a longer one. Prints the end of the replies to each. */
import { connect } from 'node:net';
import { getHeapStatistics } from 'node:v8';
import { open } from '../../../dist/index.js';

const store = await open({ resp: { port: 0 } });
const longest = Math.floor(getHeapStatistics().heap_size_limit / 1024);
const ends = [];
for (const count of [longest, longest + 1]) {
  const socket = connect(store.respAddress).setEncoding('latin1');
  socket.write(`MULTI\r\n${'PING\r\n'.repeat(count)}EXEC\r\nQUIT\r\n`);
  ends.push((await socket.toArray()).join('').slice(-300));
}
await store.close();
console.log(JSON.stringify(ends));
