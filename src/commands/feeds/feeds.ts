import { detached } from '../../base/async-context.ts';
import { copyError, type HoldfastError, storeClosed } from '../../base/errors.ts';
import { keptCopy } from '../../base/kept-bytes.ts';
import { trueOrFalse } from '../../base/option-checks.ts';
import { untilAborted } from '../../base/wait.ts';
import type { Bytes } from '../../native/addon.ts';
import { bytes, type OneOrMore, pushAll } from '../arguments.ts';
import { checkNames, checkSignal } from '../options.ts';
import type { Bulk, Flag } from '../variants.ts';
import { type Change, ChangeFeed, Feed, type Message, type Progress, type Source } from './feed.ts';
import { endOfPage, type PageSource, type Sources, type Subscribing } from './sources.ts';

/** Options for `subscribe` and `psubscribe`. */
export interface FeedOptions<Binary extends Flag = Flag> {
  /** Returns Buffers instead of strings. Default: false. */
  bytes?: Binary;
  /** Aborts the iteration, which rejects with the signal's reason. */
  signal?: AbortSignal | undefined;
}

/** Options for `changes`. */
export interface ChangesOptions<Binary extends Flag = Flag> extends FeedOptions<Binary> {
  /** Resume after this position, which may come from any peer in the cluster. Default: start from now. */
  after?: string | undefined;
}

/** The type of keys and messages for a value of the `bytes` option. */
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
    const names = pushAll([], given, `${topic}s`, bytes).map((name) => keptCopy(Buffer.from(name as Bytes)));
    const start = async () => {
      this.#checkOpen(options);
      const source = this.#sources().messages({ topic, names, bytes: options.bytes ?? false });
      const feed = this.#add(source, options, (own) => new Feed(own as Source<Message<B>>));
      await this.#awaitStart(feed, () => source.start(), options);
      return feed;
    };
    return start();
  }

  changes<B extends Bulk>(given: Bytes, options: ChangesOptions): Promise<ChangeFeed<B>> {
    const pattern = keptCopy(Buffer.from(bytes(given, 'pattern')));
    checkOptions('changes', options, ['after']);
    const progress = { position: options.after };
    if (options.after !== undefined && typeof options.after !== 'string') {
      throw new TypeError("option 'after' must be the position of a change");
    }
    // Nothing may be awaited before `pages.now()`, or a write right after this call would be missed.
    const start = async () => {
      this.#checkOpen(options);
      const pages = this.#sources().changes(pattern, options.bytes ?? false);
      const position = options.after ?? pages.now();
      const source = changesOf<B>(pages, position, progress);
      const feed = this.#add(source, options, (own) => new ChangeFeed(own, progress));
      const started = () => untilAborted(Promise.resolve(position), options.signal);
      progress.position = await this.#awaitStart(feed, started, options);
      return feed;
    };
    return start();
  }

  /** Ends all feeds with the fault error if the store has faulted. */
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

  /** Closes `feed` if `start` fails, or if the store closes or the signal aborts in the meantime. */
  async #awaitStart<T>(feed: Feed<unknown>, start: () => T | Promise<T>, options: FeedOptions): Promise<T> {
    try {
      const result = await start();
      this.#checkOpen(options);
      return result;
    } catch (error) {
      feed.close();
      throw error;
    }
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
        this.#released = detached(() => this.#released.then(() => released));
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

function changesOf<B extends Bulk>(
  pages: PageSource,
  start: string | Promise<string>,
  progress: Progress,
): Source<Change<B>> {
  let next = start;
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
