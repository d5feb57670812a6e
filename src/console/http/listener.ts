/** The port of `serveConsole`. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { messageOf } from '../../base/kinds.js';
import { sleep } from '../../base/timers.js';
import { HoldfastError } from '../../errors.js';
import { type Address, formatAddress } from '../../net/address.js';
import type { SharedPort } from '../shared-port.js';
import type { Router } from './router.js';

const CONNECTIONS_MAX = 256;
/** How often a process checks whether the one that serves the console has exited. */
const STANDBY_MS = 200;

/** An open port, or one that this process will open when another process has closed it. */
export interface Listener {
  readonly port: number;
  /** Never rejects. */
  close(): Promise<void>;
}

/**
 * Serves `router`. Without `exclusive`, the workers of `node:cluster` all receive connections from one port.
 *
 * @throws HoldfastError `IO`
 */
export async function listen(router: Router, address: Address, exclusive: boolean): Promise<Listener> {
  const server = createServer((request, response) => router.handle(request, response));
  server.maxConnections = CONNECTIONS_MAX;
  // A connection that cannot be accepted must not end the process.
  server.on('error', () => {});
  await once(server.listen({ ...address, exclusive }), 'listening').catch(async (cause) => {
    await router.close();
    const reason = `cannot listen for the console on ${formatAddress(address)}: ${messageOf(cause)}`;
    throw new HoldfastError('IO', reason, { cause });
  });
  const close = async (): Promise<void> => {
    const closed = new Promise((resolve) => server.close(resolve));
    server.closeAllConnections();
    await Promise.all([closed, router.close()]);
  };
  return { port: (server.address() as AddressInfo).port, close };
}

/**
 * Listens now if no other process of the directory does, and otherwise as soon as that process has closed the port.
 *
 * @throws HoldfastError `IO` if no other process of the directory listens, and the port still cannot be used.
 */
export async function listenInTurn(
  newRouter: () => Router,
  address: Address,
  shared: SharedPort,
): Promise<Listener> {
  const closing = new AbortController();
  const tryListen = async () => (shared.tryAcquire() ? listen(newRouter(), address, true) : undefined);
  let listener = await tryListen().catch((error) => {
    shared.close();
    throw error;
  });
  const standBy = async (): Promise<void> => {
    while (listener === undefined) {
      await sleep(STANDBY_MS, { signal: closing.signal });
      listener = await tryListen().catch(() => undefined);
    }
  };
  const standing = standBy().catch(() => {});
  const close = async (): Promise<void> => {
    closing.abort();
    await standing;
    await listener?.close();
    shared.close();
  };
  return { port: address.port, close };
}
