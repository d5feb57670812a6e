/** Filters and limits what a storage lists, because anyone with write access to the archive chooses the names. */
import { limits } from '../../../base/limits.ts';
import type { Calls } from './calls.ts';
import { isObjectName, type StoredObject } from './storage.ts';

/** The most entries in one listing. A busy shard stores 3.2 million log objects in a year at the default interval. */
export const LISTED_MAX = 4_000_000;

/** Collects the result of one call of `ObjectStorage.list`. */
export class Listing {
  readonly #calls: Calls;
  readonly #folder: string;
  readonly #after: string;
  readonly #entriesMax: number;
  readonly #objects: StoredObject[] = [];
  #entries = 0;

  constructor(calls: Calls, folder: string, after: string, entriesMax: number) {
    this.#calls = calls;
    this.#folder = folder;
    this.#after = after;
    this.#entriesMax = entriesMax;
  }

  /**
   * Counts entries that the storage has returned, whether or not they are objects.
   *
   * @throws HoldfastError `ARCHIVE` if there are too many.
   */
  count(entries: number): void {
    this.#entries += entries;
    if (this.#entries <= this.#entriesMax) return;
    const reason = `it has more than ${this.#entriesMax} entries. Move the files that are not backups elsewhere, or use another archive with a longer backup.intervalMs or a shorter backup.retentionMs`;
    throw this.#calls.error('ARCHIVE', `list ${this.#folder}`, reason);
  }

  /** Whether an object with this name belongs in the result. */
  includes(name: string): boolean {
    return name.startsWith(this.#folder) && name > this.#after && isObjectName(name);
  }

  /** Whether the subfolder `name`, given without a trailing slash, can contain objects that belong in the result. */
  includesFolder(name: string): boolean {
    return isObjectName(name) && (`${name}/` > this.#after || this.#after.startsWith(`${name}/`));
  }

  /** Adds an object if it belongs in the result. */
  add(name: string, bytes: number, storedAtMs: number): void {
    if (!this.includes(name)) return;
    this.#objects.push({ name, bytes, storedAtMs: Math.min(Math.max(storedAtMs, 0), limits.dateMsMax) });
  }

  /** Returns the objects in the order of their names. Storages with real folders list `a/b` before `a-b`. */
  sorted(): StoredObject[] {
    return this.#objects.sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}
