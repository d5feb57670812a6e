import { copyError, type HoldfastError, storeClosed } from '../../base/errors.js';
import { trueOrFalse } from '../../base/option-checks.js';
import type { Bytes } from '../../native/addon.js';
import { bytes, type OneOrMore, pushAll } from '../arguments.js';
import { checkNames, checkSignal } from '../options.js';
import type { Bulk, Flag } from '../variants.js';
import { type Change, ChangeFeed, Feed, type Message, type Progress, type Source } from './feed.js';
import { endOfPage, type PageSource, type Sources, type Subscribing } from './sources.js';

/** Options of `subscribe` and `psubscribe`. */
export interface FeedOptions<Binary extends Flag = Flag> {
  /** Returns Buffers instead of strings. Default: false. */
  bytes?: Binary;
  /** Ends the iteration with the reason of the signal. */
  signal?: AbortSignal | undefined;
}

/** Options of `changes`. */
export interface ChangesOptions<Binary extends Flag = Flag> extends FeedOptions<Binary> {
  /** Continues after this position, which can be from any peer of the cluster. Default: the time of the call. */
  after?: string | undefined;
}

/** The type of keys and messages for a value of the option `bytes`. */
export type FeedBulk<Binary extends Flag> = Binary extends true ? Buffer : string;

/** Opens the feeds of a store or keyspace, and ends them with it. */
export class Feeds {
  readonly #sources: () => Sources;
  readonly #open = new Set<Feed<unknown>>();
  #released: Promise<unknown> = Promise.resolve();
  #refusal: HoldfastError | undefined;

  constructor(sources: () => Sources) {
    this.#sources = sources;
  }

  subscribe<B extends Bulk>(
    topic: Subscribing['topic'],
    given: OneOrMore<Bytes>,
    options: FeedOptions,
  ): Promise<Feed<Message<B>>> {
    checkOptions(topic === 'channel' ? 'subscribe' : 'psubscribe', options, []);
    const names = pushAll([], given, `${topic}s`, bytes).map((name) => Buffer.from(name as Bytes));
    const start = async () => {
      this.#checkOpen(options);
      const source = this.#sources().messages({ topic, names, bytes: options.bytes ?? false });
      const feed = this.#add(source, options, (own) => new Feed(own as Source<Message<B>>));
      try {
        await source.start();
        this.#checkOpen(options);
        return feed;
      } catch (error) {
        feed.close();
        throw error;
      }
    };
    return start();
  }

  changes<B extends Bulk>(given: Bytes, options: ChangesOptions): ChangeFeed<B> {
    const pattern = Buffer.from(bytes(given, 'pattern'));
    checkOptions('changes', options, ['after']);
    const progress = { position: options.after };
    if (options.after !== undefined && typeof options.after !== 'string') {
      throw new TypeError("option 'after' must be the position of a change");
    }
    try {
      this.#checkOpen(options);
      const pages = this.#sources().changes(pattern, options.bytes ?? false);
      return this.#add(changesOf<B>(pages, progress), options, (own) => new ChangeFeed(own, progress));
    } catch (error) {
      return new ChangeFeed<B>({ read: () => Promise.reject(error), close: () => {} }, progress);
    }
  }

  /** Ends all feeds with the error of a faulted store. */
  fail(error: HoldfastError): void {
    this.#refusal ??= error;
    for (const feed of this.#open) feed.fail(copyError(error));
  }

  /** Ends all feeds. Resolves when their connections are closed. */
  close(): Promise<unknown> {
    this.#refusal = storeClosed();
    for (const feed of this.#open) feed.close();
    return this.#released;
  }

  #checkOpen({ signal }: FeedOptions): void {
    signal?.throwIfAborted();
    if (this.#refusal !== undefined) throw copyError(this.#refusal);
  }

  #add<T, F extends Feed<unknown>>(
    source: Source<T>,
    { signal }: FeedOptions,
    create: (source: Source<T>) => F,
  ): F {
    const abort = () => feed.fail(signal?.reason);
    const feed = create({
      read: () => source.read(),
      close: () => {
        this.#open.delete(feed);
        signal?.removeEventListener('abort', abort);
        const released = source.close();
        this.#released = this.#released.then(() => released);
      },
    });
    this.#open.add(feed);
    signal?.addEventListener('abort', abort);
    return feed;
  }
}

function checkOptions(method: string, options: FeedOptions, others: readonly string[]): void {
  if (typeof options === 'function')
    throw new TypeError(`${method} takes no listener; use \`for await\` on its result`);
  checkNames(method, options, ['bytes', 'signal', ...others]);
  trueOrFalse(options.bytes ?? false, "option 'bytes'");
  checkSignal(options.signal);
}

function changesOf<B extends Bulk>(pages: PageSource, progress: Progress): Source<Change<B>> {
  let next = progress.position ?? pages.now();
  if (typeof next === 'string') progress.position = next;
  // The first read reports the error.
  else next.catch(() => {});
  return {
    read: async () => {
      progress.position = await next;
      const page = await pages.read(progress.position);
      next = endOfPage(page);
      return (page as B[][])
        .slice(0, -1)
        .map(([position, key = null]) => ({ key, position: String(position) }));
    },
    close: () => pages.close(),
  };
}
