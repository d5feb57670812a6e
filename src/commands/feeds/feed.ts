/** The iterators over messages and changed keys. */

import { isBug } from '../../base/bugs.ts';
import { internalError } from '../../base/errors.ts';
import type { Bulk } from '../variants.ts';

/** A published message. */
export interface Message<B extends Bulk = string> {
  /** The channel the message was published to. */
  readonly channel: B;
  /** The payload. */
  readonly message: B;
  /** The `psubscribe` pattern that matched the channel. */
  readonly pattern?: B;
}

/** A key that was written, deleted or evicted, or that has expired. */
export interface Change<B extends Bulk = string> {
  /** The key, or `null` if all keys may have changed, as after `flushall`. */
  readonly key: B | null;
  /** Pass this as the `after` option to resume after this change. */
  readonly position: string;
}

/** The origin of the items of a {@link Feed}. */
export interface Source<T> {
  /** Waits for items. The result can be empty. Calls do not overlap. */
  read(): Promise<readonly T[]>;
  /** Ends a pending `read`, and releases all resources. Never rejects. */
  close(): void | Promise<void>;
}

/**
 * An async iterator over live items, for use with `for await`. An open feed keeps the process alive. Leaving the loop
 * or closing the store closes the feed.
 */
export class Feed<T> implements AsyncIterableIterator<T>, Disposable {
  readonly #source: Source<T>;
  #items: readonly T[] = [];
  #next = 0;
  #reading: Promise<void> | undefined;
  #failure: { readonly reason: unknown } | undefined;
  #isClosed = false;

  /** @internal */
  constructor(source: Source<T>) {
    this.#source = source;
  }

  /** Waits for the next item. After a rejection, the iterator is closed. */
  async next(): Promise<IteratorResult<T, undefined>> {
    while (!this.#isClosed) {
      const value = this.#items[this.#next];
      if (value !== undefined) {
        this.#next++;
        return { done: false, value };
      }
      this.#reading ??= this.#read();
      await this.#reading;
    }
    if (this.#failure !== undefined) throw this.#failure.reason;
    return { done: true, value: undefined };
  }

  /**
   * Ends the iteration, and discards unread items. Further calls do nothing.
   *
   * @example
   * const news = await store.subscribe('news');
   * setTimeout(() => news.close(), 60_000); // ends the loop after a minute
   * for await (const { message } of news) console.log(message);
   */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#items = [];
    void this.#source.close();
  }

  /** @internal Ends the iteration with an exception. */
  fail(reason: unknown): void {
    if (!this.#isClosed) this.#failure = { reason };
    this.close();
  }

  /** Calls {@link close} when a loop exits early. */
  async return(): Promise<IteratorResult<T, undefined>> {
    this.close();
    return { done: true, value: undefined };
  }

  /** Returns this iterator, for `for await`. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Calls {@link close}, for `using`. */
  [Symbol.dispose](): void {
    this.close();
  }

  async #read(): Promise<void> {
    try {
      this.#items = await this.#source.read();
      this.#next = 0;
    } catch (error) {
      this.fail(isBug(error) ? internalError(error) : error);
    }
    this.#reading = undefined;
  }
}

/** The position of a {@link ChangeFeed}. Its source advances it over keys that do not match. */
export interface Progress {
  position: string | undefined;
}

/** An iterator over changed keys. */
export class ChangeFeed<B extends Bulk = string> extends Feed<Change<B>> {
  readonly #progress: Progress;

  /** @internal */
  constructor(source: Source<Change<B>>, progress: Progress) {
    super(source);
    this.#progress = progress;
  }

  /**
   * The position after all returned changes. While the iterator waits, it advances over keys that do not match.
   */
  get position(): string | undefined {
    return this.#progress.position;
  }

  /** Waits for the next change. After a rejection, the iterator is closed. */
  override async next(): Promise<IteratorResult<Change<B>, undefined>> {
    const result = await super.next();
    if (!result.done) this.#progress.position = result.value.position;
    return result;
  }
}
