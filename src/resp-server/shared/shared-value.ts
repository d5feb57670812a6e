/** A JSON value that the servers of both threads can read and change, even while the other thread is busy. */
import { HoldfastError } from '../../base/errors.ts';

/** The positions of the integers before the JSON text. */
const LOCK = 0;
const VERSION = 1;
const LENGTH = 2;
const HEADER_BYTES = 12;
/** A thread only holds the lock while it copies the text. After this time, the thread must have failed. */
const LOCK_MS_MAX = 5_000;

/** The memory of a {@link SharedValue}, which can be sent to another thread. */
export interface ValueMemory {
  readonly header: SharedArrayBuffer;
  readonly text: SharedArrayBuffer;
}

/**
 * Returns the memory for a value with a JSON text of at most `bytesMax`. The text grows with the value. The garbage
 * collector does not count shared memory, so full buffers of closed stores would add up to gigabytes.
 */
export function valueMemory(bytesMax: number): ValueMemory {
  return {
    header: new SharedArrayBuffer(HEADER_BYTES),
    text: new SharedArrayBuffer(0, { maxByteLength: bytesMax }),
  };
}

/** The view of one thread. The caller must not change a value that it has read. */
export class SharedValue<T> {
  /** The argument for the constructor on another thread. */
  readonly memory: ValueMemory;
  readonly #header: Int32Array;
  #version = 0;
  #value: T;

  /** All views of `memory` must have the same `initial` value. */
  constructor(memory: ValueMemory, initial: T) {
    this.memory = memory;
    this.#header = new Int32Array(memory.header);
    this.#value = initial;
  }

  /** Returns the present value. It is the same object until the next change. */
  get(): T {
    if (Atomics.load(this.#header, VERSION) === this.#version) return this.#value;
    const text = this.#locked(() => {
      this.#version = Atomics.load(this.#header, VERSION);
      return Buffer.from(this.memory.text, 0, this.#header[LENGTH]).toString();
    });
    this.#value = JSON.parse(text);
    return this.#value;
  }

  /**
   * Replaces the value atomically. `change` runs again if the other thread has changed the value meanwhile.
   *
   * @throws RangeError if the new value does not fit into the memory.
   */
  update(change: (value: T) => T): void {
    const { text: shared } = this.memory;
    for (let isStored = false; !isStored;) {
      const value = change(this.get());
      const text = Buffer.from(JSON.stringify(value));
      if (text.length > shared.maxByteLength) {
        const reason = `the change needs ${text.length} bytes, and the limit is ${shared.maxByteLength}`;
        // A client can cause this, and without a code it would count as a bug.
        throw Object.assign(new RangeError(reason), { code: 'ERR_BUFFER_TOO_LARGE' });
      }
      isStored = this.#locked(() => {
        if (Atomics.load(this.#header, VERSION) !== this.#version) return false;
        if (text.length > shared.byteLength) shared.grow(text.length);
        this.#header[LENGTH] = text.copy(new Uint8Array(shared, 0, text.length));
        this.#version = (Atomics.add(this.#header, VERSION, 1) + 1) | 0;
        this.#value = value;
        return true;
      });
    }
  }

  #locked<R>(work: () => R): R {
    while (Atomics.compareExchange(this.#header, LOCK, 0, 1) !== 0) {
      if (Atomics.wait(this.#header, LOCK, 1, LOCK_MS_MAX) === 'timed-out') {
        throw new HoldfastError('FAULTED', 'the other RESP server thread has stopped');
      }
    }
    try {
      return work();
    } finally {
      Atomics.store(this.#header, LOCK, 0);
      Atomics.notify(this.#header, LOCK);
    }
  }
}
