/** A PM2 or `node:cluster` worker that counts visits in a store that all workers share. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Server } from 'node:net';
import { open, optionsFromEnv } from 'holdfast';

// HOLDFAST_ variables override these options: HOLDFAST_DIR replaces `dir`.
const store = await open(optionsFromEnv({ dir: 'data', logger: console })).catch((error) => {
  console.error(error);
  process.exit(1); // PM2 would only log the rejection, and not restart this worker
});

const server = createServer(async (_, response) => {
  const [status, text] = await store.incr('visits').then(
    (visits) => [200, visits],
    (error) => [503, error.code],
  );
  // During shutdown, disable keep-alive so that a busy client cannot hold the server open.
  response.writeHead(status, server.listening ? {} : { connection: 'close' }).end(`${text}\n`);
});
let responses = 0;
server.on('request', (_, response) => {
  responses++;
  response.on('close', () => responses--);
});
const stopping = new Promise((resolve) => {
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, resolve);
});
await once(server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1'), 'listening');

await stopping;
// server.close() would also reset new connections whose request has not arrived yet, so only stop
// accepting. Node.js takes a connection that is still sending a long response for idle, too.
setInterval(() => responses === 0 && server.closeIdleConnections(), 1_000).unref();
setTimeout(() => server.closeAllConnections(), 20_000).unref(); // a client may have stopped reading
await once(Server.prototype.close.call(server), 'close');
await store.close();
// The primary (PM2) may have routed one last connection here. Disconnecting lets it pass that
// connection to another worker. Exiting immediately would leave the client hanging.
if (cluster.worker?.isConnected()) await once(cluster.worker.disconnect(), 'disconnect');
process.exit();
