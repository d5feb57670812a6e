/** `holdfast serve --http-port`: the routes for Prometheus and for probes. */
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { HoldfastError } from '../errors.js';
import { messageOf } from '../kinds.js';
import { formatPrometheus } from '../monitoring/prometheus.js';
import { formatAddress } from '../net/address.js';
import type { Store } from '../store.js';

const CONNECTIONS_MAX = 256;
/** A connection is closed after this time without traffic. */
const IDLE_MS = 10_000;
const HEADERS = { 'content-type': 'text/plain; version=0.0.4; charset=utf-8', allow: 'GET, HEAD' };

type Reply = readonly [status: number, body: string];

/** The server. It listens before the store is open, and until it is closed. */
export class HttpServer {
  /** Set as soon as the store exists. */
  store: Store | undefined;
  isOpen = false;
  readonly #server = createServer(async (request, response) => {
    const [status, body] = await this.#reply(request).catch((error): Reply => [500, `${messageOf(error)}\n`]);
    response.writeHead(status, HEADERS).end(body);
  });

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

  async #reply({ method, url = '' }: IncomingMessage): Promise<Reply> {
    const [path] = url.split('?');
    if (method !== 'GET' && method !== 'HEAD') return [405, 'use GET\n'];
    if (path === '/metrics') return [200, formatPrometheus((await this.store?.metrics()) ?? [])];
    if (path !== '/healthz' && path !== '/readyz') return [404, 'use /metrics, /healthz or /readyz\n'];
    const { fault, hasQuorum } = this.store?.health ?? {};
    if (fault !== undefined) return [503, `faulted: ${fault.code}\n`];
    if (path === '/healthz') return [200, 'ok\n'];
    if (!this.isOpen) return [503, 'opening\n'];
    if (this.store?.isClosed) return [503, 'closing\n'];
    return hasQuorum ? [200, 'ok\n'] : [503, 'no quorum\n'];
  }
}
