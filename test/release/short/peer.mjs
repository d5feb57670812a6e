/** A peer of `failover.mjs`. It connects to the port in its argument, and answers each line of JSON with one. */
import { connect } from 'node:net';
import { createInterface } from 'node:readline';
import { open } from 'holdfast';
import { checkDigests } from './digests.mjs';

let store;

async function answer({ method, args }) {
  if (method === 'checkDigests') return checkDigests(store);
  if (method !== 'open') return store[method](...args);
  store = await open(...args);
}

// The peer must not outlive the suite, even if that is killed in the middle of a call.
const socket = connect(Number(process.argv[2]), '127.0.0.1').on('close', () => process.exit());
for await (const line of createInterface(socket)) {
  const reply = await answer(JSON.parse(line)).then(
    (value) => ({ value }),
    (error) => ({ error: error.stack }),
  );
  socket.write(`${JSON.stringify(reply)}\n`);
}
