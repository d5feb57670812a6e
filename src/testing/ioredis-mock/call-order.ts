/**
 * Lets the commands of several clients reach their store in the order of the calls.
 *
 * ioredis-mock runs a command during its call. So tests call `subscribe` on one new client and `publish` on another one,
 * without an `await`. Real clients would send these commands in the order in which their handshakes end.
 */
import { setImmediate } from '../../timers.js';

/** The part of an ioredis client that decides whether it can write. */
interface Sender {
  readonly status: string;
}

/** The calls that wait for an earlier call of another client. */
export class CallOrder {
  #waiting: { readonly client: Sender; readonly send: () => void }[] = [];
  /** The client that has written in this turn of the event loop. Its connection passes all these commands together. */
  #writer: Sender | undefined;
  #isScheduled = false;

  /** Calls `send` as soon as `client` has connected and the earlier calls of other clients have reached the store. */
  add(client: Sender, send: () => void): void {
    if (this.#waiting.length === 0 && this.#mayWrite(client)) {
      this.#writer = client;
      send();
    } else this.#waiting.push({ client, send });
    this.#schedule();
  }

  #mayWrite(client: Sender): boolean {
    return (this.#writer ?? client) === client && client.status !== 'connecting' && client.status !== 'connect';
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setImmediate(() => {
      const waiting = this.#waiting;
      this.#waiting = [];
      this.#writer = undefined;
      this.#isScheduled = false;
      for (const { client, send } of waiting) this.add(client, send);
    });
  }
}
