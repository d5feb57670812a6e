/** A worker of PM2 or `node:cluster`. It counts visits in the store of its machine, as a light client. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { open } from 'holdfast';

// This waits for the store, so the processes can start in any order.
const store = await open({ connect: './holdfast.sock' });

const server = createServer(async (_, response) => {
  try {
    response.end(`${await store.incr('visits')}\n`);
  } catch (error) {
    response.writeHead(503).end(`${error.code}\n`);
  }
});
const stopping = new Promise((resolve) => process.on('SIGINT', resolve).on('SIGTERM', resolve));
await once(server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1'), 'listening');

await stopping;
await once(server.close(), 'close');
await store.close();
// The primary may have sent a connection before it learned that the server is closed. This waits until the primary has
// taken it back for another worker. If this process ended at once, that client would never get a response.
if (cluster.worker?.isConnected()) await once(cluster.worker.disconnect(), 'disconnect');
process.exit();
