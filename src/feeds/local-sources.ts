/** Messages and changes from the memory of this process. */
import { HoldfastError } from '../errors.js';
import { native } from '../native/addon.js';
import { type NativeSubscriber, Topic } from '../native/addon-subscriber.js';
import { wakeUpSocket } from '../native/wake-up-socket.js';
import { decodeReplies, decodeReply } from '../resp-codec/reply.js';
import { setImmediate } from '../timers.js';
import {
  endOfPage,
  type MessageSource,
  messageOfPush,
  overflow,
  type PageSource,
  type Sources,
  type Subscribing,
  TOO_MANY_SUBSCRIPTIONS,
} from './sources.js';

/** A native subscriber for a reader that waits with promises. */
export class Reader {
  readonly subscriber: NativeSubscriber;
  readonly #keyspaces: readonly number[];
  #isWoken = false;
  #failure: HoldfastError | undefined;
  #resume = (): void => {};

  constructor(keyspaces: readonly number[]) {
    this.#keyspaces = keyspaces;
    this.subscriber = wakeUpSocket.subscriber(keyspaces, {
      ready: () => this.wake(),
      failed: (error) => this.close(error),
    });
  }

  /** Returns an encoded page of changes. Throws `POSITION_LOST`, or `ERR` for a pattern that is too slow. */
  page(pattern: Buffer, after: string | undefined): Buffer {
    try {
      return this.subscriber.readChanges(pattern, after);
    } catch (error) {
      const { code, message } = error as HoldfastError;
      throw new HoldfastError(code === 'POSITION_LOST' || code === 'ERR' ? code : 'FAULTED', message);
    }
  }

  /** Ends the present or the next wait. */
  wake(): void {
    this.#isWoken = true;
    this.#resume();
  }

  /** Waits for a wake-up. Never resolves at once, so that a fast writer cannot keep the event loop busy. */
  async wait(): Promise<void> {
    await new Promise<void>((resolve) => {
      if (this.#isWoken) setImmediate(resolve);
      else this.#resume = resolve;
    });
    if (this.#failure !== undefined) throw this.#failure;
    // A panic wakes the readers of its keyspace, which would otherwise wait for messages that cannot come.
    for (const id of this.#keyspaces) native.checkNotFaulted(id);
    this.#isWoken = false;
  }

  close(reason = new HoldfastError('CLOSED', 'the feed is closed')): void {
    this.#failure ??= reason;
    wakeUpSocket.close(this.subscriber);
    this.wake();
  }
}

/** Returns the sources of the store with these keyspaces. */
export function localSources(keyspaces: readonly number[]): Sources {
  return {
    messages: (subscribing) => messages(new Reader(keyspaces), subscribing),
    changes: (pattern, bytes) => changes(new Reader(keyspaces), pattern, bytes),
  };
}

function messages(reader: Reader, { topic, names, bytes }: Subscribing): MessageSource {
  const { subscriber } = reader;
  return {
    start: async () => {
      if (names.every((name) => subscriber.subscribe(Topic[topic], name))) return;
      throw new HoldfastError('ERR', TOO_MANY_SUBSCRIPTIONS);
    },
    read: async () => {
      await reader.wait();
      const pushes = subscriber.take(false);
      if (pushes === null) throw overflow();
      if (subscriber.unreadBytes > 0) reader.wake();
      return decodeReplies(pushes, bytes).map(messageOfPush);
    },
    close: () => reader.close(),
  };
}

function changes(reader: Reader, pattern: Buffer, bytes: boolean): PageSource {
  const page = (after?: string) => decodeReply(reader.page(pattern, after), bytes);
  reader.wake();
  return {
    now: () => endOfPage(page()),
    read: (after) => reader.wait().then(() => page(after)),
    close: () => reader.close(),
  };
}
