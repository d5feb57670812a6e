/** `localhost` has two addresses, and a client can use either one. */
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { rethrowBug } from '../../base/bugs.ts';
import { timeoutSignal } from '../../base/timers.ts';
import { isAnyAddress } from '../../net/address.ts';

const IPV4 = '127.0.0.1';
const IPV6 = '::1';
/** A free port refuses a connection at once, unless a firewall drops the packets. */
const CONNECT_WITHIN_MS = 250;

async function accepts(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port }).on('error', () => {});
  try {
    await once(socket, 'connect', { signal: timeoutSignal(CONNECT_WITHIN_MS) });
    return true;
  } catch (error) {
    rethrowBug(error);
    return false;
  } finally {
    socket.destroy();
  }
}

/**
 * Returns whether a server accepts connections at `host`, by default `localhost`. An attempt to listen would not show that: on macOS it
 * succeeds although a container has the same port on all addresses. Some clients would then reach one server, and some
 * the other.
 */
export async function isTaken(port: number, host: string | undefined): Promise<boolean> {
  const hosts = !host || host === IPV4 || isAnyAddress(host) ? [IPV4, IPV6] : [host];
  return port !== 0 && (await Promise.all(hosts.map((one) => accepts(one, port)))).includes(true);
}

/**
 * Passes connections to `[::1]:port` on to `127.0.0.1:port`. Many systems resolve `localhost` to `::1` first, and some
 * clients try no second address. Returns a function that ends all connections.
 */
export async function forwardIpv6(port: number): Promise<() => void> {
  const sockets = new Set<Socket>();
  const options = { allowHalfOpen: true, noDelay: true };
  const pipe = (from: Socket, to: Socket): void => {
    sockets.add(from);
    from.on('error', () => to.destroy()).on('close', () => sockets.delete(from));
    from.pipe(to);
  };
  const server = createServer(options, (client) => {
    const store = connect({ ...options, host: IPV4, port });
    pipe(client, store);
    pipe(store, client);
  });
  // On a system without IPv6, no client needs this address.
  server.on('error', () => {});
  await once(server.listen(port, IPV6), 'listening').catch(rethrowBug);
  return () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
}
