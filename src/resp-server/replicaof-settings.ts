import { redisLabel } from '../resp/client/redis-address.ts';
import type { Settings } from './client.ts';

/** The settings for the next `REPLICAOF`. The RESP server and the in-process clients each have their own. */
export class ReplicaOfSettings {
  /** Whether a client has sent `REPLICAOF`, so that `INFO` has to ask the application's thread. */
  isRequested = false;
  readonly #values = new Map([
    ['masterauth', ''],
    ['masteruser', ''],
    ['tls-replication', 'no'],
  ]);

  /** The values for `CONFIG GET`, without the password. */
  get visible(): Settings {
    return new Map([...this.#values, ['masterauth', '']]);
  }

  /** Stores the changes that belong to these settings. */
  change(changes: Settings): void {
    for (const [name, value] of this.#values) this.#values.set(name, changes.get(name) ?? value);
  }

  urlOf(host: string, port: number): string {
    const [password, user, tls] = [...this.#values.values()].map(encodeURIComponent);
    return `${tls === 'yes' ? 'rediss' : 'redis'}://${user}:${password}@${redisLabel({ host, port })}`;
  }
}
