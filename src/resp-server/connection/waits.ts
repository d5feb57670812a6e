/**
 * Blocking commands of light clients. They do not block their connection, so that all calls of a process can share it.
 *
 * `HOLDFAST.BLOCK id command ...` returns `OK` when the wait has begun. When it ends, the connection sends `(id` as a line
 * of its own, and then the reply to the command. `HOLDFAST.UNBLOCK id` ends a wait like a timeout.
 */
import type { Encoded } from '../../native/addon.ts';
import type { Blocked } from './blocked.ts';

/** The waits of a connection. */
export class Waits {
  readonly #requests = new Map<string, Blocked>();
  /** Called when a wait has ended. Both arguments are empty if the client has disconnected. */
  onReply: (head: string, reply: Encoded) => void = () => {};

  /** Number of waits. */
  get size(): number {
    return this.#requests.size;
  }

  has(id: string): boolean {
    return this.#requests.has(id);
  }

  /** Adds a request that was started. */
  add(id: string, request: Blocked): void {
    this.#requests.set(id, request);
    void request.reply.then((reply) => {
      this.#requests.delete(id);
      this.onReply(reply === '' ? '' : `(${id}\r\n`, reply);
    });
  }

  /** Ends a wait like a timeout. Does nothing if it has already ended. */
  unblock(id: string): void {
    this.#requests.get(id)?.unblock('TIMEOUT');
  }

  /** Ends all waits without a reply, because the client has disconnected. */
  cancel(): void {
    for (const request of this.#requests.values()) request.cancel();
  }

  /** Ends all waits with an error reply. */
  stop(error: unknown): void {
    for (const request of this.#requests.values()) request.stop(error);
  }
}
