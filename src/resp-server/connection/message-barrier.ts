/**
 * Delays a command that ends subscriptions until this peer has applied all acknowledged writes.
 *
 * A follower applies a `PUBLISH` after the leader has acknowledged it. If the subscriber sends `UNSUBSCRIBE` in between,
 * it would lose a message that was published while it was subscribed. So the command waits for a read barrier.
 *
 * `SUBSCRIBE` takes effect immediately. Some clients do not wait for its confirmation, and would miss the first messages. `PING`
 * does not wait, because clients take a late reply for a dead connection.
 */
import { logBug } from '../../base/bugs.ts';
import type { Client, ServerContext } from '../client.ts';
import { CATALOG } from '../reference/catalog.ts';
import { passesBarrier } from '../topology/view.ts';

/** The barriers of one client. */
export class MessageBarrier {
  readonly #client: Client;
  readonly #server: ServerContext;
  #isPending = false;
  /** The request that began the last barrier. Input that arrives meanwhile must not make it wait for another one. */
  #request: readonly Buffer[] | undefined;
  /** The time of the last input before the last barrier began. That barrier serves all requests up to this input. */
  #coveredInputAtMs: number | undefined;

  constructor(client: Client, server: ServerContext) {
    this.#client = client;
    this.#server = server;
  }

  /** Returns whether the command `name` has to wait. If so, the connection dispatches it again later. */
  defers(name: string, request: readonly Buffer[]): boolean {
    const { subscriptions, lastCommandAtMs, connection } = this.#client;
    if (subscriptions === undefined || !CATALOG.get(name)?.dispatch.includes('endsSubscriptions'))
      return false;
    if (request === this.#request || this.#coveredInputAtMs === lastCommandAtMs) return this.#isPending;
    this.#coveredInputAtMs = lastCommandAtMs;
    const barrier = passesBarrier(this.#server, 'DBSIZE', { asksLeader: false });
    if (typeof barrier === 'boolean') return false;
    this.#isPending = true;
    this.#request = request;
    // The command also runs after a failed barrier, so that a client can leave a peer without a majority.
    void barrier.catch(logBug).then((hasPassed) => {
      // Otherwise each command that arrived meanwhile would wait for its own barrier to fail, one after the other.
      if (!hasPassed) this.#coveredInputAtMs = this.#client.lastCommandAtMs;
      this.#isPending = false;
      connection.resume();
    });
    return true;
  }
}
