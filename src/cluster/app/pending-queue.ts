/** Above this many empty slots, the remaining items leave the array. */
const HOLES_MAX = 65_536;

/** A map for ascending ids that are mostly removed in order. Backed by an array, so it avoids the hashing of a Map. */
export class PendingQueue<T> {
  size = 0;
  /** The item with the id `#firstId + i` is at index `i`. */
  #items: (T | undefined)[] = [];
  #firstId = 1;
  /** All slots before this index are empty. */
  #head = 0;
  /**
   * The items with ids below `#firstId`. A patient request can outlive any number of later requests, and would otherwise
   * keep all their slots.
   */
  readonly #stragglers = new Map<number, T>();

  /** Adds an item. `id` must be greater than all earlier ids. */
  add(id: number, item: T): void {
    this.#items[id - this.#firstId] = item;
    this.size++;
  }

  get(id: number): T | undefined {
    return id < this.#firstId ? this.#stragglers.get(id) : this.#items[id - this.#firstId];
  }

  /** Removes and returns an item. Returns `undefined` if there is none with this id. */
  take(id: number): T | undefined {
    const item = this.get(id);
    if (item === undefined) return undefined;
    const items = this.#items;
    if (id < this.#firstId) this.#stragglers.delete(id);
    else items[id - this.#firstId] = undefined;
    this.size--;
    if (items.length - this.#head - this.size > HOLES_MAX) this.#moveStragglers();
    while (this.#head < items.length && items[this.#head] === undefined) this.#head++;
    // Compact only when more than half of the array is unused, so that removal is amortized O(1).
    if (2 * this.#head > items.length) {
      this.#items = items.slice(this.#head);
      this.#firstId += this.#head;
      this.#head = 0;
    }
    return item;
  }

  #moveStragglers(): void {
    for (; this.#head < this.#items.length; this.#head++) {
      const item = this.#items[this.#head];
      if (item !== undefined) this.#stragglers.set(this.#firstId + this.#head, item);
    }
  }

  /** Replaces each item whose id is at most `lastId` by the result of `replace`, in order. */
  replaceUpTo(lastId: number, replace: (item: T) => T): void {
    for (const [id, item] of this.#stragglers) if (id <= lastId) this.#stragglers.set(id, replace(item));
    for (let at = this.#head; at <= lastId - this.#firstId; at++) {
      const item = this.#items[at];
      if (item !== undefined) this.#items[at] = replace(item);
    }
  }

  /** Removes and returns all items, in order. */
  takeAll(): T[] {
    const items = [...this.#stragglers.values(), ...this.#items.filter((item) => item !== undefined)];
    this.#stragglers.clear();
    this.#items.fill(undefined);
    this.size = 0;
    return items;
  }
}
