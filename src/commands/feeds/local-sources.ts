/** Messages and changes from the memory of this process. */

import { rethrowBug } from '../../base/bugs.ts';
import { HoldfastError } from '../../base/errors.ts';
import { nextTurn } from '../../base/timers.ts';
import { Waiters } from '../../base/wait.ts';
import { type NativeSubscriber, native, Topic } from '../../native/addon.ts';
import { wakeUpSocket } from '../../native/wake-up-socket.ts';
import { decodeMessages, decodeReply, errorOfLine } from '../../resp/codec/reply.ts';
import {
  ENTRIES_SKIPPED,
  endOfPage,
  type MessageSource,
  messageOfPush,
  overflow,
  type PageSource,
  type Sources,
  type Subscribing,
  TOO_MANY_SUBSCRIPTIONS,
} from './sources.ts';

/** A native subscriber for a reader that waits with promises. */
export class Reader {
  readonly subscriber: NativeSubscriber;
  readonly #keyspaces: readonly number[];
  #isWoken = false;
  protected failure: HoldfastError | undefined;
  readonly #waiters = new Waiters();

  constructor(keyspaces: readonly number[]) {
    this.#keyspaces = keyspaces;
    this.subscriber = wakeUpSocket.subscriber(keyspaces, {
      ready: () => this.wake(),
      failed: (error) => this.close(error),
    });
  }

  /** Returns an encoded page of changes. Throws `POSITION_LOST`, or `OVERFLOW` for a pattern that is too slow. */
  page(pattern: Buffer, after: string | undefined): Buffer {
    try {
      return this.subscriber.readChanges(pattern, after);
    } catch (error) {
      rethrowBug(error);
      const { code, message } = error as HoldfastError;
      // The addon reports a slow pattern like `KEYS`. A feed ends with the same code as a subscription.
      if (code === 'ERR') throw new HoldfastError('OVERFLOW', message.replace(/^ERR /, ''));
      throw new HoldfastError(code === 'POSITION_LOST' ? code : 'FAULTED', message);
    }
  }

  /** Like {@link page}. Calls must not overlap. With the option `copies`, `PartialModeReader` extends it. */
  async wholePage(pattern: Buffer, after: string | undefined): Promise<Buffer> {
    return this.page(pattern, after);
  }

  /** Ends the present or the next wait. */
  wake(): void {
    this.#isWoken = true;
    this.#waiters.wake();
  }

  /** Waits for a wake-up. Never resolves at once, so that a fast writer cannot keep the event loop busy. */
  async wait(): Promise<void> {
    await (this.#isWoken ? nextTurn() : this.#waiters.wait());
    if (this.failure !== undefined) throw this.failure;
    // A panic wakes the readers of its keyspace, which would otherwise wait for messages that cannot come.
    for (const id of this.#keyspaces) native.checkNotFaulted(id);
    this.#isWoken = false;
  }

  close(reason = new HoldfastError('CLOSED', 'the feed is closed')): void {
    this.failure ??= reason;
    wakeUpSocket.close(this.subscriber);
    this.wake();
  }
}

/** Waits until the other processes count the subscribers of this one. */
type Confirm = () => Promise<void> | undefined;

/** Returns the sources of the store with these keyspaces. */
export function localSources(
  keyspaces: readonly number[],
  changesReader = () => new Reader(keyspaces),
  confirm?: Confirm,
): Sources {
  return {
    messages: (subscribing) => messages(new Reader(keyspaces), subscribing, confirm),
    changes: (pattern, bytes) => changes(changesReader(), pattern, bytes),
  };
}

function messages(reader: Reader, { topic, names, bytes }: Subscribing, confirm?: Confirm): MessageSource {
  const { subscriber } = reader;
  return {
    start: async () => {
      if (names.every((name) => subscriber.subscribe(Topic[topic], name))) return confirm?.();
      throw errorOfLine(TOO_MANY_SUBSCRIPTIONS);
    },
    read: async () => {
      await reader.wait();
      const pushes = subscriber.take(false);
      if (pushes === null)
        throw subscriber.hasSkipped ? new HoldfastError('OVERFLOW', ENTRIES_SKIPPED) : overflow();
      if (subscriber.unreadBytes > 0) reader.wake();
      return decodeMessages(pushes, bytes).map(messageOfPush);
    },
    close: () => reader.close(),
  };
}

function changes(reader: Reader, pattern: Buffer, bytes: boolean): PageSource {
  reader.wake();
  return {
    now: () => endOfPage(decodeReply(reader.page(pattern, undefined), bytes)),
    read: async (after) => {
      await reader.wait();
      return decodeReply(await reader.wholePage(pattern, after), bytes);
    },
    close: () => reader.close(),
  };
}
