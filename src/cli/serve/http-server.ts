import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { messageOf } from '../../base/kinds.js';
import { HoldfastError } from '../../errors.js';
import { Health } from '../../health.js';
import { formatAddress } from '../../net/address.js';

const CONNECTIONS_MAX = 256;
/** A connection is closed after this time without traffic. */
const IDLE_MS = 10_000;

/** `--http-port`: the routes for Prometheus and for probes. It listens before the store is open, and until it is closed. */
export class HttpServer {
  /** The option `health` of the store. */
  readonly health = new Health({ metrics: true });
  readonly #server = createServer(this.health.handler);

  /** Resolves to the address. Rejects with `IO` if it cannot be used. */
  async listen(port: number, host: string): Promise<string> {
    this.#server.maxConnections = CONNECTIONS_MAX;
    // A connection that cannot be accepted must not end the peer.
    this.#server.setTimeout(IDLE_MS).on('error', () => {});
    await once(this.#server.listen(port, host), 'listening').catch((cause) => {
      const text = `cannot listen for HTTP on ${formatAddress({ host, port })}: ${messageOf(cause)}`;
      throw new HoldfastError('IO', `${text}; change --http-port or --http-host`, { cause });
    });
    return formatAddress({ host, port: (this.#server.address() as AddressInfo).port });
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }
}
