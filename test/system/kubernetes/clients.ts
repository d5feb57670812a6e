/** How the load writes to each application, and reads its writes back. */
import { Redis } from 'ioredis';

/** The password of the RESP server. */
export const PASSWORD = 'password-of-the-kubernetes-tests';
const TIMEOUT_MS = 15_000;

/** A pod behind a Service. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export interface Client {
  /** Whether the writes form one sequence. If not, only lost writes can be detected. */
  readonly isOrdered: boolean;
  /** Makes one attempt to store `id`. Resolves to its position in the sequence, which starts at 1. */
  write(endpoint: Endpoint, id: string): Promise<number>;
  /** Returns the stored ids. `sent` are all ids that may exist. */
  read(endpoint: Endpoint, sent: readonly string[]): Promise<string[]>;
}

/** Appends to a list in `holdfast serve`, over one connection for each pod. */
export class ListClient implements Client {
  readonly isOrdered = true;
  readonly #connections = new Map<string, Redis>();

  write(endpoint: Endpoint, id: string): Promise<number> {
    return this.#connectionTo(endpoint).rpush('writes', id);
  }

  read(endpoint: Endpoint): Promise<string[]> {
    return this.#connectionTo(endpoint).lrange('writes', 0, -1);
  }

  #connectionTo({ host, port }: Endpoint): Redis {
    const open = this.#connections.get(host);
    if (open !== undefined && open.status !== 'end') return open;
    // After a reconnect, ioredis would resend writes, which could then take effect twice.
    const options = { retryStrategy: null, enableReadyCheck: false, commandTimeout: TIMEOUT_MS };
    const redis = new Redis({ host, port, password: PASSWORD, ...options }).on('error', () => {});
    this.#connections.set(host, redis);
    return redis;
  }
}

/** Places orders in the example service, as one customer. */
export class OrderClient implements Client {
  readonly isOrdered = false;
  #cookie: Promise<string> | undefined;

  async write(endpoint: Endpoint, id: string): Promise<number> {
    const response = await this.#send(endpoint, 'PUT', id, { items: { tea: 1 } });
    if (!response.ok) throw new Error(`status ${response.status}`);
    return 0;
  }

  async read(endpoint: Endpoint, sent: readonly string[]): Promise<string[]> {
    const found: string[] = [];
    for (const id of sent) {
      const { ok, status } = await this.#send(endpoint, 'GET', id);
      if (ok) found.push(id);
      else if (status !== 404) throw new Error(`reading the order ${id} has failed with status ${status}`);
    }
    return found;
  }

  async #send({ host, port }: Endpoint, method: string, id: string, body?: object): Promise<Response> {
    const origin = `http://${host}:${port}`;
    this.#cookie ??= fetch(`${origin}/session`, { method: 'POST' }).then(
      ({ headers }) => headers.get('set-cookie')?.split(';')[0] ?? '',
    );
    const response = await fetch(`${origin}/orders/${id}`, {
      method,
      headers: { cookie: await this.#cookie, 'content-type': 'application/json' },
      body: body ? JSON.stringify(body) : null,
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    await response.arrayBuffer();
    return response;
  }
}
