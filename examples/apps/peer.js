/** Startup and shutdown code shared by all examples. */
import { once } from 'node:events';
import { open, optionsFromEnv } from 'holdfast';

const { PORT = '3000' } = process.env;

/** Opens the store. With `HOLDFAST_NAME` and `HOLDFAST_PEERS`, this process is a peer of a cluster. */
export function openStore(options = {}) {
  return open(optionsFromEnv(options));
}

/** Returns the handler of `GET /status`. */
export function status(store) {
  return async (_, response) => response.json(await store.status());
}

/** Listens on `PORT`. Resolves when the process receives SIGINT or SIGTERM. */
export async function listenUntilSignal(server) {
  await once(server.listen(Number(PORT), '127.0.0.1'), 'listening');
  console.log(`http://127.0.0.1:${server.address().port}`);
  await Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')]);
}
