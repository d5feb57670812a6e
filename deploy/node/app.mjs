/** A worker of PM2 or `node:cluster`. It counts visits in a store that all workers share. */
import cluster from 'node:cluster';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { open, optionsFromEnv } from 'holdfast';

// All workers open the same directory. One of them writes the files, and another one takes over when it ends.
const store = await open(optionsFromEnv({ dir: 'data', logger: console }));

const server = createServer(async (_, response) => {
  const [status, text] = await store.incr('visits').then(
    (visits) => [200, visits],
    (error) => [503, error.code],
  );
  // A busy client with keep-alive would otherwise keep a closing server open.
  response.writeHead(status, server.listening ? {} : { connection: 'close' }).end(`${text}\n`);
});
// After a fault, the worker ends with an error, so that it is replaced.
const stopping = new Promise((resolve) => {
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => resolve(0));
  store.on('fault', () => resolve(1));
});
await once(server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1'), 'listening');

process.exitCode = await stopping;
await once(server.close(), 'close');
await store.close();
// The primary may have sent a connection before it learned that the server is closed. This waits until the primary has
// taken it back for another worker. If this process ended at once, that client would never get a response.
if (cluster.worker?.isConnected()) await once(cluster.worker.disconnect(), 'disconnect');
process.exit();
