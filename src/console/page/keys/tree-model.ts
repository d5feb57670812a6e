/** The folders that the page has loaded, and the rows that result from them. */
import {
  type Bytes,
  DELIMITER,
  type Failure,
  type Folder,
  type KeyEntry,
  type Subfolder,
  type TreeRequest,
} from '../../protocol.ts';
import { after, hexOf, startsWith } from '../parts/bytes.ts';
import { FailureError, failureOf, OFFLINE, stream } from '../state/api.ts';
import { live } from '../state/connection.ts';
import { Watched } from '../state/watched.ts';

const SMALL_KEYS_MAX = 50_000;
/** A scan of this number of keys is cheap enough to repeat every second. A larger store waits longer in proportion. */
const FOLLOWED_KEYS_MAX = 2_000;

/** The number of keys in the latest sample. It is always 0 for a kind of store that does not report it. */
const keysInStore = (): number => live.value?.samples.at(-1)?.keys ?? 0;

export type Filter = Omit<TreeRequest, 'prefix' | 'cursor'>;

/** A folder with the pages that have arrived. */
export interface Listing {
  readonly prefix: Bytes;
  pages: readonly Folder[];
  /** When the first of `pages` has arrived, by `Date.now()`. */
  loadedAtMs?: number;
  /** From 0 to 1, while a request is waiting or running. */
  progress: number | undefined;
  failure: Failure | undefined;
  /** Aborts that request. */
  control?: AbortController;
}

/** A line of the tree. `rest` stands for the entries of `listing` that have not arrived. */
export type TreeRow = { readonly id: string; readonly depth: number } & (
  | { readonly kind: 'folder'; readonly name: Bytes; readonly folder: Subfolder; readonly isOpen: boolean }
  | { readonly kind: 'key'; readonly name: Bytes; readonly entry: KeyEntry }
  | { readonly kind: 'rest'; readonly listing: Listing }
);

/** `JSON.stringify` is enough as an identity, because the server sends text whenever the bytes are valid UTF-8. */
const idOf = (kind: TreeRow['kind'], bytes: Bytes): string => kind + JSON.stringify(bytes);

export const keyRowId = (key: Bytes): string => idOf('key', key);

/** The tree for one filter. */
export class TreeModel {
  readonly filter: Filter;
  readonly root: Listing;
  readonly rows = new Watched<readonly TreeRow[]>([]);
  /** The open folders by the hex digits of their prefix. A closed folder is forgotten, so it is current when it opens. */
  readonly #open = new Map<string, Listing>();
  /** Each request reads all keys and occupies one of the browser's six connections, so they run one after the other. */
  #queue: Promise<void> = Promise.resolve();
  /** The number of keys in the store that {@link followStore} has last acted on. */
  #keysInStore = keysInStore();

  constructor(filter: Filter) {
    this.filter = filter;
    this.root = this.#add('');
    this.loadMore(this.root);
  }

  /** When the oldest of the visible folders was loaded. The tree of a large store lacks the keys that were created since. */
  get loadedAtMs(): number {
    const inner = this.rows.value.flatMap(
      (row) => (row.kind === 'folder' && row.isOpen && this.#open.get(hexOf(row.folder.prefix))) || [],
    );
    return Math.min(...[this.root, ...inner].flatMap(({ loadedAtMs }) => loadedAtMs ?? []));
  }

  /** Aborts all requests. */
  close(): void {
    for (const { control } of this.#open.values()) control?.abort();
  }

  toggle(prefix: Bytes): void {
    this.#open.get(hexOf(prefix))?.control?.abort();
    if (!this.#open.delete(hexOf(prefix))) this.#add(prefix);
    this.#publish();
  }

  /** Opens the folders that contain `key`. */
  reveal(key: Bytes): void {
    if (typeof key !== 'string' || this.filter.isFlat) return;
    for (let at = key.indexOf(DELIMITER); at !== -1; at = key.indexOf(DELIMITER, at + 1)) {
      const prefix = key.slice(0, at + 1);
      if (!this.#open.has(hexOf(prefix))) this.#add(prefix);
    }
    this.#publish();
  }

  /** Requests the next page of a folder, unless a request is in flight. */
  loadMore(listing: Listing): void {
    if (listing.progress === undefined)
      this.#enqueue(listing, (signal) => this.#extend(listing, listing.pages, signal));
  }

  /** Loads the open folders again. With `keys`, it loads only those that contain one of them. */
  refresh(...keys: Bytes[]): void {
    for (const listing of this.#open.values()) {
      const isAffected = keys.length === 0 || keys.some((key) => startsWith(key, listing.prefix));
      const isUnused = listing !== this.root && listing.pages.length === 0 && listing.failure === undefined;
      if (!isAffected || (isUnused && listing.progress === undefined)) continue;
      this.#enqueue(listing, async (signal) => {
        let pages = await this.#extend(listing, [], signal);
        while (pages.length < listing.pages.length && pages.at(-1)?.next !== undefined)
          pages = await this.#extend(listing, pages, signal);
        return pages;
      });
    }
  }

  /** Like {@link refresh}, for an occasion on which little may have changed. That is not worth long scans. */
  refreshIfSmall(...keys: Bytes[]): void {
    if ((this.root.pages[0]?.count ?? 0) <= SMALL_KEYS_MAX) this.refresh(...keys);
  }

  /**
   * Refreshes if the number of keys in the store has changed, unless the store was and is too large for that. So the first keys of an application appear
   * without a click, and the tree is empty after `FLUSHALL`. A running request is left alone, because a refresh would abort it.
   */
  followStore(): void {
    const before = this.#keysInStore;
    const now = keysInStore();
    if (before === now || [...this.#open.values()].some(({ progress }) => progress !== undefined)) return;
    const keys = Math.min(before, now);
    const waitMs = keys <= FOLLOWED_KEYS_MAX ? 0 : (1_000 * keys) / FOLLOWED_KEYS_MAX;
    if (keys > SMALL_KEYS_MAX || Date.now() - (this.root.loadedAtMs ?? 0) < waitMs) return;
    this.#keysInStore = now;
    this.refresh();
  }

  #add(prefix: Bytes): Listing {
    const listing = { prefix, pages: [], progress: undefined, failure: undefined };
    this.#open.set(hexOf(prefix), listing);
    return listing;
  }

  /** Replaces an earlier request for the same folder. So requests never pile up, and a refresh ends one that hangs. */
  #enqueue(listing: Listing, load: (signal: AbortSignal) => Promise<readonly Folder[]>): void {
    const control = new AbortController();
    listing.control?.abort();
    Object.assign(listing, { control, progress: 0, failure: undefined });
    this.#publish();
    this.#queue = this.#queue.then(async () => {
      const outcome = await load(control.signal).then(
        (pages) => ({ pages, ...(pages[0] !== listing.pages[0] && { loadedAtMs: Date.now() }) }),
        (error) => ({ failure: failureOf(error) }),
      );
      if (control.signal.aborted) return;
      Object.assign(listing, outcome, { progress: undefined });
      this.#publish();
    });
  }

  /** Returns `pages` with the page that follows them. */
  async #extend(listing: Listing, pages: readonly Folder[], signal: AbortSignal): Promise<readonly Folder[]> {
    const cursor = pages.at(-1)?.next;
    if (pages.length > 0 && cursor === undefined) return pages;
    const request = { ...this.filter, prefix: listing.prefix, ...(cursor !== undefined && { cursor }) };
    for await (const line of stream('tree', request, signal)) {
      if (line.type === 'folder') return [...pages, line];
      listing.progress = line.done;
      this.#publish();
    }
    throw new FailureError(OFFLINE);
  }

  #publish(): void {
    this.rows.value = [...this.#rowsOf(this.root, 0)];
  }

  *#rowsOf(listing: Listing, depth: number): Generator<TreeRow> {
    const { prefix, pages, failure } = listing;
    for (const { folders, keys } of pages) {
      for (const folder of folders) {
        const inner = this.#open.get(hexOf(folder.prefix));
        const name = after(prefix, folder.prefix);
        yield {
          kind: 'folder',
          id: idOf('folder', folder.prefix),
          depth,
          name,
          folder,
          isOpen: inner !== undefined,
        };
        if (inner !== undefined) yield* this.#rowsOf(inner, depth + 1);
      }
      for (const [i, entry] of keys.entries()) {
        // Two names that are too long to be sent can have the same start.
        const id = keyRowId(entry.key) + (entry.keyLength === undefined ? '' : i);
        yield { kind: 'key', id, depth, name: after(prefix, entry.key), entry };
      }
    }
    if (pages.length === 0 || pages.at(-1)?.next !== undefined || failure !== undefined)
      yield { kind: 'rest', id: idOf('rest', prefix) + pages.length, depth, listing };
  }
}
