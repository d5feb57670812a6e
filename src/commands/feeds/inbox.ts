/** The messages that a connection has received and the application has not read. */

import { limits } from '../../base/limits.ts';
import { Waiters } from '../../base/wait.ts';
import type { Bulk } from '../variants.ts';
import type { Message } from './feed.ts';
import { overflow } from './sources.ts';

/** The approximate memory of an unread message in addition to its bytes. */
const MESSAGE_BYTES = 32;

export class Inbox {
  /** Waking them ends a pending `read`. */
  readonly readers = new Waiters();
  #unread: (() => Message<Bulk>)[] = [];
  #unreadBytes = 0;
  #failure: unknown;

  /** Adds a message of `bytes`. `read` calls `decode`, so that its exception reaches the application. */
  add(bytes: number, decode: () => Message<Bulk>): void {
    if (this.#failure !== undefined) return;
    this.#unread.push(decode);
    if (this.#unreadBytes > limits.respPushBytesMax) this.fail(overflow());
    this.#unreadBytes += bytes + MESSAGE_BYTES;
    this.readers.wake();
  }

  /** Discards all messages, and lets `read` reject. */
  fail(error: unknown): void {
    this.#failure ??= error;
    this.#unread = [];
    this.readers.wake();
  }

  async read(): Promise<Message<Bulk>[]> {
    if (this.#unread.length === 0 && this.#failure === undefined) await this.readers.wait();
    if (this.#failure !== undefined) throw this.#failure;
    this.#unreadBytes = 0;
    return this.#unread.splice(0).map((decode) => decode());
  }
}
