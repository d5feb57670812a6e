/** Passes the messages of a native subscriber to a connection. */
import type { NativeSubscriber } from '../native/addon-subscriber.js';
import { wakeUpSocket } from '../native/wake-up-socket.js';
import { clearImmediate, setImmediate } from '../timers.js';

/** Receives the content of an {@link Inbox}. */
export interface InboxOwner {
  /** Whether messages are encoded as pushes instead of arrays. */
  asPush(): boolean;
  onMessages(messages: Buffer): void;
  /** Messages are lost, and no further ones will arrive. */
  onLoss(): void;
}

export class Inbox {
  readonly subscriber: NativeSubscriber;
  readonly #owner: InboxOwner;
  #later: NodeJS.Immediate | undefined;

  constructor(keyspaces: readonly number[], owner: InboxOwner) {
    this.#owner = owner;
    this.subscriber = wakeUpSocket.subscriber(keyspaces, { ready: () => this.#pass(), failed: owner.onLoss });
  }

  /** Passes all messages that have arrived. */
  flush(): void {
    for (let left = this.subscriber.unreadBytes; left > 0; ) left -= this.#pass() || left;
  }

  close(): void {
    clearImmediate(this.#later);
    wakeUpSocket.close(this.subscriber);
  }

  /** Passes some messages, and returns their size. The others follow in the next turn of the event loop. */
  #pass(): number {
    const messages = this.subscriber.take(this.#owner.asPush());
    if (messages === null) this.#owner.onLoss();
    else if (messages.length > 0) this.#owner.onMessages(messages);
    clearImmediate(this.#later);
    if (this.subscriber.unreadBytes > 0) this.#later = setImmediate(() => this.flush());
    return messages?.length ?? 0;
  }
}
