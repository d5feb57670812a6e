import { HoldfastError } from '../../base/errors.ts';
import type { RedisConnection } from './redis-connection.ts';

/** The connections of a restore, one for each Redis server. They are opened on demand. */
export class RedisConnections {
  readonly #connectTo: (server: string) => Promise<RedisConnection>;
  readonly #open = new Map<string, Promise<RedisConnection>>();
  #closed = false;

  /** @param connectTo - Opens a connection to `host:port`. */
  constructor(connectTo: (server: string) => Promise<RedisConnection>) {
    this.#connectTo = connectTo;
  }

  /** Returns the connection to a server. Opens a new one if it was closed. */
  async to(server: string): Promise<RedisConnection> {
    for (;;) {
      if (this.#closed) throw new HoldfastError('CLOSED', 'the restore has stopped');
      const there = this.#open.get(server) ?? this.#connect(server);
      const connection = await there;
      if (!connection.isClosed) return connection;
      connection.close();
      if (this.#open.get(server) === there) this.#open.delete(server);
    }
  }

  #connect(server: string): Promise<RedisConnection> {
    const connection = this.#connectTo(server);
    this.#open.set(server, connection);
    // Catch-all: the caller of `to` receives the error.
    connection.catch(() => this.#open.delete(server));
    return connection;
  }

  /** Closes all connections. Can be called several times. */
  async close(): Promise<void> {
    this.#closed = true;
    const connections = [...this.#open.values()];
    this.#open.clear();
    // Catch-all: the caller of `to` receives the error.
    for (const connection of connections) (await connection.catch(() => undefined))?.close();
  }
}
