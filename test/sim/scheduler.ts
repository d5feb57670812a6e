interface Event {
  readonly at: number;
  readonly order: number;
  run: (() => void) | undefined;
}

function before(a: Event, b: Event): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/** Resolves after all promise callbacks that are due, and those that they cause. */
function promisesSettled(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}

/** Virtual time in milliseconds: a heap of events. Events of the same time run in the order of their scheduling. */
export class Scheduler {
  now = 0;
  events = 0;
  /** Called before each event, when the previous one has run with its promise callbacks. */
  onIdle = (): void => {};
  #order = 0;
  readonly #heap: Event[] = [];

  /** Runs `run` after `delay`. Returns a function that cancels it. */
  after(delay: number, run: () => void): () => void {
    const event: Event = { at: this.now + delay, order: this.#order++, run };
    this.#push(event);
    return () => {
      event.run = undefined;
    };
  }

  /** Runs all events up to `until`, each with the promise callbacks that it causes. Ends early if `stop` returns true. */
  async run(until: number, stop: () => boolean = () => false): Promise<void> {
    // The caller may just have started processes.
    await Promise.resolve().then(promisesSettled);
    for (;;) {
      this.onIdle();
      const next = this.#heap[0];
      if (next === undefined || next.at > until || stop()) break;
      this.#pop();
      if (next.run === undefined) continue;
      this.now = next.at;
      this.events++;
      next.run();
      await promisesSettled();
    }
    if (this.now < until && !stop()) this.now = until;
  }

  #push(event: Event): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const up = (at - 1) >> 1;
      const parent = heap[up] as Event;
      if (!before(event, parent)) break;
      heap[at] = parent;
      at = up;
    }
    heap[at] = event;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      const right = heap[child + 1];
      if (right !== undefined && before(right, heap[child] as Event)) child++;
      const smaller = heap[child] as Event;
      if (!before(smaller, last)) break;
      heap[at] = smaller;
      at = child;
    }
    heap[at] = last;
  }
}
