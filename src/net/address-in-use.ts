/** Listens on the address of a member, which its previous process may not have closed yet. */
import { createServer, type Server } from 'node:net';
import { HoldfastError } from '../base/errors.ts';
import { codeOf, isError } from '../base/kinds.ts';
import { sleep } from '../base/timers.ts';
import { type Address, formatAddress, parseAddress } from './address.ts';

const RETRY_MS = 10;
const ATTEMPTS_MAX = 300;

/** Rejects with `IO` if `server` cannot listen on `address`. `ifInUse` is the advice for an address that is taken. */
export function listen(server: Server, address: Address, ifInUse?: string): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (error) => {
      const text = `cannot listen on ${formatAddress(address)}: ${error.message}`;
      const advice = ifInUse !== undefined && codeOf(error) === 'EADDRINUSE' ? `. ${ifInUse}` : '';
      reject(new HoldfastError('IO', text + advice, { cause: error }));
    });
    // Exclusive, because the workers of `node:cluster` would otherwise share the port.
    server.listen({ ...address, exclusive: true }, () => {
      server.removeAllListeners('error');
      // Accepting a connection can fail if no file descriptor is free. The peer tries again.
      server.on('error', () => {});
      resolve();
    });
  });
}

/** Rejects with `IO` if this process cannot listen on `address` now. */
export async function checkCanListen(address: string): Promise<void> {
  const server = createServer((socket) => socket.destroy());
  await listen(server, parseAddress(address));
  await new Promise((resolve) => server.close(resolve));
}

/**
 * Calls `start`. If `isPromoted`, calls it again for a while as long as the address is in use. The kernel closes the files of
 * a killed process one after the other, so the lock of its directory can be free before its ports are.
 */
export async function retryWhileInUse<T>(start: () => Promise<T>, isPromoted: boolean): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await start();
    } catch (error) {
      const isInUse = isError(error) && codeOf(error.cause) === 'EADDRINUSE';
      if (!isPromoted || !isInUse || attempt === ATTEMPTS_MAX) throw error;
    }
    await sleep(RETRY_MS);
  }
}
