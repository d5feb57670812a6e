/**
 * Lets the commands of several clients reach their store in the order of the calls.
 *
 * ioredis-mock runs a command during its call. So tests call `subscribe` on one new client and `publish` on another one,
 * without an `await`. Real clients would send these commands in the order in which their handshakes end.
 */
import type { Redis } from 'ioredis';
import { setImmediate } from '../../base/timers.ts';

/** The events of ioredis that end a handshake. */
export const HANDSHAKE_ENDS: readonly (string | symbol)[] = ['ready', 'close', 'end'];

const isConnecting = ({ status }: Redis): boolean => status === 'connecting' || status === 'connect';

/** The calls that wait for an earlier call of another client. */
export class CallOrder {
  readonly #waiting: { readonly client: Redis; readonly send: () => void }[] = [];
  /** The client that has written in this turn of the event loop. Its connection passes all these commands together. */
  #writer: Redis | undefined;
  /** The client of the oldest call, while its handshake runs. */
  #awaited: Redis | undefined;

  /** Calls `send` as soon as `client` has connected and the earlier calls of other clients have reached the store. */
  add(client: Redis, send: () => void): void {
    // If there are earlier calls, a handshake or the end of the turn is already awaited.
    if (this.#waiting.push({ client, send }) === 1) this.#sendNext();
  }

  /** Continues with the waiting calls, if they have waited for the handshake of `client`. */
  handshakeEnded(client: Redis): void {
    if (this.#awaited !== client) return;
    this.#awaited = undefined;
    this.#sendNext();
  }

  /** Sends the oldest calls, up to the first one of another client. */
  #sendNext(): void {
    const [first] = this.#waiting;
    if (first === undefined || (this.#writer ?? first.client) !== first.client) return;
    const { client } = first;
    if (isConnecting(client)) {
      this.#awaited = client;
      return;
    }
    const isFirstWrite = this.#writer === undefined;
    this.#writer = client;
    const other = this.#waiting.findIndex((call) => call.client !== client);
    for (const { send } of this.#waiting.splice(0, other === -1 ? this.#waiting.length : other)) send();
    if (!isFirstWrite) return;
    // This runs after the immediate in which the connection passes the commands to the store.
    setImmediate(() => {
      this.#writer = undefined;
      this.#sendNext();
    });
  }
}
