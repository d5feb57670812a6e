/** A keyspace that belongs to this process, without a log. */

import { HoldfastError } from '../base/errors.ts';
import { printAsSummary } from '../commands/api/summary.ts';
import { SyncCommands } from '../commands/api/sync.ts';
import type { OneOrMore } from '../commands/arguments.ts';
import type { ChangeFeed, Feed, Message } from '../commands/feeds/feed.ts';
import { type ChangesOptions, type FeedBulk, type FeedOptions, Feeds } from '../commands/feeds/feeds.ts';
import { localSources } from '../commands/feeds/local-sources.ts';
import { checkNames, checkPath } from '../commands/options.ts';
import type { Flag } from '../commands/variants.ts';
import { checkLoadArguments, type LoadOptions, type LoadResult, mergeFile } from '../engine/load.ts';
import { type Bytes, type NativeStatistics, native } from '../native/addon.ts';
import type { CollectionLimits } from '../native/collection-limits.ts';
import { attachPlain, KeyspaceClock } from '../native/keyspace-clock.ts';
import {
  type ClockOptions,
  type MemoryOptions,
  memoryLimitOf,
  type NotificationOptions,
} from '../options/keyspace.ts';
import { refuseMissingValues } from '../options/missing-values.ts';
import { checkValues, namesFor } from '../options/rows.ts';
import { OPTIONS } from '../options/table.ts';
import { Jobs, type SaveOptions, type SaveResult, saveFile } from '../rdb/index.ts';
import { BlockedClients } from '../requests/blocking/blocked-clients.ts';

/** Options for a {@link Keyspace}. Unknown options throw. */
export interface KeyspaceOptions extends MemoryOptions, NotificationOptions, ClockOptions {
  /** Limits for compact encodings and for scripts. Default: the Redis defaults. */
  limits?: Partial<CollectionLimits> | undefined;
}

/** Statistics of a keyspace. */
export type KeyspaceMemory = NativeStatistics;

/** Constructor argument of {@link Keyspace.attach}: the id of an existing keyspace. */
class Attachment {
  readonly id: number;

  constructor(id: number) {
    this.id = id;
  }
}

/**
 * The Redis data model in process memory, outside the JavaScript heap. Each Redis command is a synchronous, lowercase
 * method. Use {@link call} for commands that have no method, such as `DUMP`. Nothing is persisted, so the data is lost
 * when the process exits.
 *
 * Threads can share a keyspace: pass its {@link id} to a worker thread, and call {@link Keyspace.attach} there.
 * Commands and transactions are atomic across threads.
 *
 * Strings are stored as UTF-8. Bytes that are not valid UTF-8 are returned as replacement characters. {@link bytes}
 * returns them unchanged.
 *
 * @example
 * const keyspace = new Keyspace();
 * keyspace.set('k', 'v', { px: 5000 });
 * keyspace.zadd('scores', { ann: 10, bob: 7 });
 */
export class Keyspace extends SyncCommands<string> implements Disposable {
  /** Identifies the keyspace in all threads of this process. */
  readonly id: number;
  /** The same commands on the same data, with Buffers instead of strings. */
  readonly bytes: SyncCommands<Buffer>;
  readonly #release: () => void;
  readonly #created: boolean;
  readonly #jobs = new Jobs();
  readonly #feeds: Feeds;
  readonly #clock: KeyspaceClock | undefined;
  #closed = false;

  static {
    printAsSummary(Keyspace, (keys) => ({ id: keys.id, state: keys.#closed ? 'closed' : 'open' }));
  }

  /** @throws TypeError or RangeError for an unknown option or an invalid value. */
  constructor(options?: KeyspaceOptions);
  /** @internal */
  constructor(attachment: Attachment);
  constructor(options: KeyspaceOptions | Attachment = {}) {
    const attached = options instanceof Attachment;
    const id = attached ? options.id : create(options);
    const strings = attachPlain(id, false);
    const buffers = attachPlain(id, true);
    const clock = KeyspaceClock.of(id);
    const blockedClients = new BlockedClients(clock);
    super({ handle: strings, bytes: false, refusal: closed, blockedClients });
    this.id = id;
    this.bytes = new SyncCommands({ handle: buffers, bytes: true, refusal: closed, blockedClients });
    this.#created = !attached;
    this.#clock = clock;
    this.#feeds = new Feeds(() => {
      native.checkNotFaulted(id);
      return localSources([id]);
    });
    this.#release = () => {
      blockedClients.refuse(closed());
      strings.release();
      buffers.release();
    };
  }

  /**
   * Returns an existing keyspace, created by this or another thread.
   *
   * @throws TypeError if `id` is not an integer.
   * @throws HoldfastError `CLOSED` if the keyspace does not exist, or was closed by its creator. This includes an id
   * from another installed copy of the package, because each copy has its own keyspaces.
   * @example
   * // In a worker thread that was started with `{ workerData: keyspace.id }`:
   * const { workerData } = await import('node:worker_threads');
   * Keyspace.attach(workerData).incr('visits');
   */
  static attach(id: number): Keyspace {
    if (!Number.isSafeInteger(id)) throw new TypeError('id must be the id of a keyspace');
    return new Keyspace(new Attachment(id));
  }

  /**
   * Subscribes to channels. The feed yields the messages that any thread publishes from now on.
   *
   * Redis: `SUBSCRIBE`.
   * @throws HoldfastError `CLOSED`. The iterator rejects with `OVERFLOW` above 32 MiB of unread messages.
   * @example
   * for await (const { message } of await keyspace.subscribe('news')) console.log(message);
   */
  subscribe<Binary extends Flag = false>(
    channels: OneOrMore<Bytes>,
    options: FeedOptions<Binary> = {},
  ): Promise<Feed<Message<FeedBulk<Binary>>>> {
    return this.#feeds.subscribe('channel', channels, options);
  }

  /**
   * Like {@link subscribe}, for the channels that match glob patterns such as `room:*`. Redis: `PSUBSCRIBE`.
   *
   * @example
   * const rooms = await keyspace.psubscribe('room:*');
   * for await (const { channel, message } of rooms) console.log(channel, message);
   */
  psubscribe<Binary extends Flag = false>(
    patterns: OneOrMore<Bytes>,
    options: FeedOptions<Binary> = {},
  ): Promise<Feed<Message<FeedBulk<Binary>>>> {
    return this.#feeds.subscribe('pattern', patterns, options);
  }

  /**
   * Resolves to a feed of changes, made by any thread, to keys that match a glob pattern. After the first call, the
   * keyspace retains the latest 64 MiB of changed key names.
   *
   * @throws HoldfastError The iterator rejects with `POSITION_LOST` if its position is too old. In that case, call
   * `changes` without `after` and re-read the keys.
   * @example
   * for await (const { key } of await keyspace.changes('user:*')) console.log(key ?? 'all keys', 'changed');
   */
  changes<Binary extends Flag = false>(
    pattern: Bytes = '*',
    options: ChangesOptions<Binary> = {},
  ): Promise<ChangeFeed<FeedBulk<Binary>>> {
    return this.#feeds.changes(pattern, options);
  }

  /**
   * Returns statistics: the key count, expired and evicted key counts, and memory usage in bytes. O(1): it adds up 256
   * counters.
   *
   * @throws HoldfastError `CLOSED`, `FAULTED`.
   * @example
   * const { keys, memoryBytes } = keyspace.memory();
   * console.log(`${keys} keys use ${memoryBytes} bytes`);
   */
  memory(): KeyspaceMemory {
    this.#checkOpen();
    return native.statistics(this.id);
  }

  /**
   * Returns a digest of all data as 32 hex digits. Equal data gives equal digests, regardless of insertion order. Reads
   * every key, and is not a point-in-time result if other threads are writing.
   *
   * @throws HoldfastError `CLOSED`, `FAULTED`.
   * @example
   * const before = keyspace.digest();
   * await keyspace.load('dump.rdb');
   * console.log(keyspace.digest() === before ? 'the same data' : 'other data');
   */
  digest(): string {
    this.#checkOpen();
    return native.digest(this.id);
  }

  /**
   * Adds the keys of an RDB file, as `Store.load` does. Existing keys with the same names are replaced, other keys are
   * kept, and expired keys are skipped. The file is checked first: if it is damaged, or contains unsupported keys or
   * keys in databases above 15, nothing changes. To end up with only the file's keys, call `flushall` first.
   *
   * Loading runs on background threads, so concurrent commands may see a partial load. Without `maxMemory`, the new
   * values are staged in memory before they replace the old ones. With it, the file is read twice instead.
   *
   * @throws TypeError synchronously if the path is invalid or an option is unknown.
   * @throws HoldfastError `CORRUPT` with the file, the reason and the offset; `NOT_SUPPORTED` for such databases, and
   * for a key that holdfast cannot store, unless `skipUnsupported` is set; `IO`; `OOM`; `FAULTED`; `CLOSED`, including
   * when the keyspace closes mid-call. An aborted `signal` rejects with its reason.
   * @example
   * await keyspace.load('dump.rdb');
   */
  load(path: string | URL, options: LoadOptions = {}): Promise<LoadResult> {
    const file = checkLoadArguments(path, options);
    if (this.#closed) return Promise.reject(closed());
    this.#clock?.update();
    return this.#jobs.run(options, (watched) => mergeFile(file, this.id, watched));
  }

  /**
   * Saves the keyspace as an RDB file that Redis can load. The file is a point-in-time snapshot taken during the call.
   * Saving runs on background threads while writes continue. The file appears at `path` when it is complete and synced.
   * Saves of the same keyspace run one at a time.
   *
   * @throws TypeError or RangeError synchronously if the path is invalid, or for an unknown option or version.
   * @throws HoldfastError `IO`; `CLOSED`, including when the keyspace closes mid-call; `NOT_SUPPORTED` for a key that
   * the RDB version cannot store. An aborted `signal` rejects with its reason.
   * @example
   * await keyspace.save('dump.rdb', { version: 12 }); // version 12 can store the expiry of hash fields
   */
  save(path: string | URL, options: SaveOptions = {}): Promise<SaveResult> {
    const file = checkPath(path);
    checkNames('save', options, ['onProgress', 'signal', 'version', 'compress']);
    if (this.#closed) return Promise.reject(closed());
    this.#clock?.update();
    return this.#jobs.run(options, (watched) => saveFile([this.id], file, watched));
  }

  /**
   * Closes this handle. Its methods then throw `CLOSED`, and blocked calls reject with the same code. If this handle
   * created the keyspace, no more threads can attach. Handles that are already attached keep working, and the memory is
   * freed when the last one closes. Idempotent.
   *
   * A worker thread closes its keyspaces on exit, but garbage collection does not close them.
   *
   * @example
   * keyspace.close(); // or declare it with `using`
   */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    void this.#jobs.close(closed());
    void this.#feeds.close();
    if (this.#created) {
      this.#clock?.close();
      native.keyspaceClose(this.id);
    }
    this.#release();
  }

  /** Calls {@link close}, for `using`. */
  [Symbol.dispose](): void {
    this.close();
  }

  #checkOpen(): void {
    if (this.#closed) throw closed();
    native.checkNotFaulted(this.id);
    this.#clock?.update();
  }
}

function create(options: KeyspaceOptions): number {
  checkNames('Keyspace', options, namesFor(OPTIONS, 'keyspace'));
  const checked = checkValues(OPTIONS, options, 'keyspace');
  refuseMissingValues(OPTIONS, options);
  const id = native.keyspaceCreate(memoryLimitOf(options, checked), checked.limits);
  native.setKeyspaceEvents(id, checked.notifyKeyspaceEvents);
  if (checked.clock !== undefined) KeyspaceClock.follow(id, checked.clock);
  return id;
}

function closed(): HoldfastError {
  return new HoldfastError('CLOSED', 'the keyspace is closed');
}
